"""The interface of a system under test: how it is set up on its nodes, checked for health, and torn down.

A target file selects a plug-in with ``system: NAME``. Without one, a game day takes the nodes as they run.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import ClassVar, NamedTuple

from blackstart.machine import Machine, MachineNode


class Chart(NamedTuple):
    """A line chart for the report, which draws it below the faults."""

    title: str
    series: Mapping[str, Sequence[tuple[float, float]]]
    """By the name of each line, its points: a time as from ``time.time()``, and a value."""
    unit: str = ""
    across: str = ""
    """What the horizontal axis shows, if not time. Each point then begins with that figure, and no faults are drawn."""
    logarithmic: bool = False
    """Whether the vertical axis counts in powers of ten. It leaves out values that are not positive."""


class Summary(NamedTuple):
    """The headline and first chart that a system plug-in gives to a game day's report."""

    headline: str = ""
    """Shown only if the run has passed."""
    chart: Chart | None = None
    """The first chart. In a failed run it follows the timeline of the violation."""


class System(ABC):
    """Base class of plug-ins that set up, health-check and tear down a system under test. One instance serves one game
    day. ``blackstart plan`` and ``blackstart fault`` never set it up."""

    name: ClassVar[str]
    """A plug-in's name has the form ``vendor.system``."""
    checkers: ClassVar[Sequence[str]] = ()
    """The names of checker plug-ins that every game day on this system must pass."""
    machine: Machine
    """Where the nodes run. A plug-in is given the machine of the target file before any method is called."""

    @property
    def nodes(self) -> Mapping[str, MachineNode]:
        return self.machine.nodes

    @abstractmethod
    def set_up(self) -> None:
        """Install and start the system. A run that was killed may have left nodes and data behind."""

    @abstractmethod
    def health(self, node: str) -> str:
        """Why a running node cannot serve; the empty string if it can. An exception counts as unhealthy.

        Called about twice a second, from one thread per node. Use timeouts: faults make nodes hang. While a call
        takes longer than 10 s, the node counts as unhealthy.
        """

    def report(self) -> Mapping[str, Sequence[str]]:
        """Further sections of the report, as lines of plain text by title. Called after the load has ended."""
        return {}

    def summary(self) -> Summary:
        """The report's headline and first chart, unless the playbook has its own. Called after :meth:`report`."""
        return Summary()

    @abstractmethod
    def tear_down(self) -> None:
        """Remove what :meth:`set_up` created, even if that failed halfway."""
