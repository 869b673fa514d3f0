"""The interface of a machine whose nodes an orchestrator restarts and moves by itself, as Kubernetes does."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from typing import NamedTuple

from reports.rundir.events import Emit


class Location(NamedTuple):
    """Where a node runs."""

    az: str
    rack: str


class Orchestrated(ABC):
    """What a game day asks of a machine whose nodes an orchestrator restarts and moves by itself."""

    @abstractmethod
    def witnessed(self, emit: Emit, redact: Callable[[str], str]) -> AbstractContextManager[object]:
        """Within the block, write to the timeline what the orchestrator does, as in :mod:`reports.judges.healing`."""

    @abstractmethod
    def follow(self, node: str) -> Callable[[], str]:
        """A function that tells why the orchestrator has ended the process that a node has now.

        It returns nothing while the process runs, and if the orchestrator names neither a probe nor an eviction.
        """

    @abstractmethod
    def expect_end(self, nodes: Iterable[str]) -> None:
        """A fault is about to end the processes of these nodes."""

    @abstractmethod
    def why_down(self, node: str) -> str:
        """What the orchestrator says of a node that does not run; empty if nothing."""

    @abstractmethod
    def locate(self) -> Mapping[str, Location]:
        """Look up where each node is now, in order to choose a fault's targets."""

    @property
    @abstractmethod
    def may_restart_callers(self) -> bool:
        """Whether the user has named something that may be restarted before the last reads."""

    @abstractmethod
    def restart_callers(self, check: Callable[[], None]) -> None:
        """Restart that. ``check`` raises if the run is to stop. Raises ``RuntimeFailed``."""
