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
    """Its nodes answer the database's control protocol, and their files have a known format."""

    external = False

    @abstractmethod
    def control(self) -> AbstractContextManager[Call]:
        """A connection to the nodes' control ports."""

    @abstractmethod
    def region_of(self, node: str) -> str: ...

    def keep_down(self, nodes: Sequence[str], *, remount: bool) -> Change:
        """Only a fault's own undo starts these nodes: any other exit is a bug that must stay visible."""
        return Change()
