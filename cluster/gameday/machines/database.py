"""The capability of machines that run Blackstart's own database."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import Any

from blackstart.change import Change
from blackstart.machine import Machine

PAGES, LOG, OBJECTS = "pages/", "log/", "objects/"
"""The folders in a node's data directory."""

Call = Callable[[str, str, Any, float], Any]
"""``call(node, method, params, timeout_s)``. The exceptions that it raises may have a ``code``."""


class Database(Machine):
    """Base class of machines that run the built-in database, whose control protocol and file formats are known."""

    external = False

    @abstractmethod
    def control(self) -> AbstractContextManager[Call]:
        """A connection to the nodes' control ports."""

    @abstractmethod
    def region_of(self, node: str) -> str: ...

    def keep_down(self, nodes: Sequence[str], *, remount: bool) -> Change:
        """Do nothing to keep killed nodes down: only a fault's undo restarts them, so real crashes stay visible."""
        return Change()
