"""Probes that span a method, so that seeded bugs and invariants need not know its name or whether it is private.

A probe at a single point is :meth:`cluster.world.World.probe`.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache, partial
from typing import Any, TypeVar

Step = Callable[..., Any]
_Method = TypeVar("_Method", bound=Step)


def probe(name: str) -> Callable[[_Method], _Method]:
    """Name a method as a protocol step. It is not wrapped, so this costs nothing until it is intercepted."""

    def mark(method: _Method) -> _Method:
        vars(method)["probe"] = name
        return method

    return mark


def intercept(subject: object, name: str, around: Step) -> None:
    """Run ``around(proceed, *arguments)`` at one object's probe, where ``proceed`` is the step as it was.

    Raises :class:`LookupError` if the object has no such probe.
    """
    owner: type = type(subject)
    method = _method_of(owner, name)
    setattr(subject, method, partial(around, getattr(subject, method)))


@cache
def _method_of(owner: type, name: str) -> str:
    for base in owner.__mro__:
        for attribute, value in vars(base).items():
            if getattr(value, "probe", None) == name:
                return attribute
    raise LookupError(f"{owner.__name__} has no probe '{name}'")
