"""The interface through which commands use a system that Blackstart deploys itself, as it does its own database.

Commands turn to it when they are given no target file. Without it, everything else still works.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from blackstart._shared.by_name import ByName
from blackstart.errors import InputError
from blackstart.plugins import shipped

if TYPE_CHECKING:
    from blackstart._shared.documents.check import DocumentKind
    from canaries.monitor.canary_run import MonitorTarget
    from chaos.engine.environment import AdHocTarget, Environment, Undone

REINSTALL = "Install Blackstart again."
GIVE_TARGETS = "For a system of your own, add --targets FILE."


class ListedFault(NamedTuple):
    """An active fault, as shown by ``fault list``."""

    id: str
    cluster: str
    kind: str
    name: str
    targets: list[str]
    expires_in_s: float

    @classmethod
    def in_journal(cls, directory: Path) -> list[ListedFault]:
        """The active faults of the nodes whose state is in a directory."""
        from chaos.nemesis.journal import Journal
        from reports.rundir.clock import boot_s

        now = boot_s()
        return [
            cls(entry.id, entry.cluster, entry.kind, entry.name, list(entry.targets), entry.expires_boot_s - now)
            for entry in Journal(directory).entries()
        ]


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The result of one of ``blackstart doctor``'s checks of a prerequisite on this machine.

    ``needed`` is False for optional prerequisites; ``fix`` is a command.
    """

    what: str
    good: bool
    found: str
    needed: bool = True
    fix: str = ""
    package: str = ""


class SeededBug(NamedTuple):
    """A deliberate defect that a check must detect: its name, what it breaks, and where nodes load it from."""

    name: str
    breaks: str
    path: Path
    """The directory from which nodes load it."""


class Replay(NamedTuple):
    """The options of ``blackstart run`` that apply to a saved scenario."""

    runtime: str | None
    seed: int | None
    plant: str | None
    out: Path
    dry: bool
    as_json: bool


class Exploration(NamedTuple):
    """The options of ``blackstart explore``."""

    seeds: int | None
    start: int | None
    mutants: int | None
    soak: bool
    plant: str | None
    wanted: list[str]
    plants: bool
    shrink: str | None
    replay: Path | None
    out: Path
    jobs: int
    keep_going: bool
    as_json: bool


class Deployer(ABC):
    """Base class of plug-ins that deploy a system on nodes of their own, which form a *cluster*.

    It is a shipped entry of the group ``blackstart.systems``.

    Where a cluster's id is optional, the default is the one that the user has started.
    """

    @abstractmethod
    def environment(self, runtime: str | None, cluster: str | None, flags: Mapping[str, str]) -> Environment:
        """A running cluster, or new ones on a runtime. ``flags`` say where a remote runtime puts them."""

    @abstractmethod
    def scenario(self, name: str) -> Callable[[Replay], int] | None:
        """A function that plays a scenario from ``explore`` and returns the exit code; None if ``name`` is none."""

    @abstractmethod
    def seeded_bug(self, name: str) -> SeededBug:
        """A seeded bug that a game day can show. Raises :class:`InputError`."""

    @abstractmethod
    def explore(self, options: Exploration) -> int:
        """Search for bugs, and return the exit code."""

    @abstractmethod
    def ad_hoc_target(self, cluster: str | None, *, force: bool) -> AdHocTarget:
        """A cluster that the user may change. Raises :class:`InputError`."""

    @abstractmethod
    def active_faults(self, cluster: str | None) -> list[ListedFault]:
        """The faults of a cluster, or of all on this machine."""

    @abstractmethod
    def revert_unjournaled(self, cluster: str) -> list[Undone]:
        """Revert the faults that a cluster keeps in its own memory."""

    @abstractmethod
    def self_test(self, kinds: Sequence[str], runtime: str | None, flags: Mapping[str, str], *, as_json: bool) -> int:
        """Prove on a temporary cluster that faults are reverted when their controller dies. Returns the exit code."""

    @abstractmethod
    def monitor_target(self, cluster: str | None, *, force: bool) -> MonitorTarget:
        """A cluster for standalone canaries. Raises :class:`InputError` if the user may not write to it."""

    @abstractmethod
    def diagnose_runtimes(self) -> Iterable[Diagnosis]:
        """Try each runtime on this machine."""

    @abstractmethod
    def clusters(self) -> Mapping[str, str]:
        """The runtime of each cluster on this machine, by id."""

    @abstractmethod
    def topology_format(self) -> tuple[DocumentKind[Any], Path]:
        """The format of the files that describe clusters, and an example."""


def installed_deployer() -> Deployer | None:
    deployers: ByName[type[Deployer]] = ByName(shipped("system"))
    for deployer_type in deployers.values():
        return deployer_type()
    return None


def deployer(instead: str) -> Deployer:
    """The installed deployer. Raises :class:`InputError` that says what to do ``instead`` if there is none."""
    found = installed_deployer()
    if found is None:
        raise InputError("this needs Blackstart's own database, which is not installed", hint=instead)
    return found
