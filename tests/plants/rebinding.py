"""Lets a seeded bug replace a module's name for one node. Patching the module would reach later simulations too."""

from __future__ import annotations

from collections.abc import Callable
from types import FunctionType
from typing import Any


def rebound(function: Callable[..., Any], **names: object) -> Any:
    """Copy a function so that it sees ``names`` in place of its module's. Raises if it does not use one of them."""
    if unused := names.keys() - set(function.__code__.co_names):
        raise LookupError(f"{function.__qualname__} does not use {sorted(unused)}")
    scope = function.__globals__ | names
    return FunctionType(function.__code__, scope, None, function.__defaults__, function.__closure__)
