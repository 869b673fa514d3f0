"""Lists an audit's standard experiments for a Compose project, and selects those that ``--only`` names. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from itertools import compress, permutations
from typing import NamedTuple

from blackstart.errors import InputError
from chaos.audit.model.layout import Layout, Service, Store, SurgePlan, Traffic, Volume, role_of
from chaos.audit.model.rehearsals import NONE, Rehearsals

TITLES = {
    "baseline": "no fault",
    "crash": "{service} crashes",
    "pause": "{service} is paused",
    "restart": "{service} is restarted",
    "slow": "the link from {caller} to {service} is slow",
    "cut": "the link from {caller} to {service} is cut",
    "reset": "connections from {caller} to {service} are reset",
    "response-lost": "responses from {service} to {caller} are lost",
    "power-off": "{service} loses power",
    "disk-full": "the disk of {service} is full",
    "restart-all": "all services restart in reverse order",
    "recreate": "the containers are recreated",
    "restore": "all data is destroyed and a backup restored",
    "upgrade": "the project is upgraded and rolled back",
    "surge": "the load surges",
    "surge-control": "the load of the surge is held without it",
}
ORDER = (
    "restore", "upgrade", "recreate", "lost writes", "crash", "pause", "restart-all", "power-off", "response-lost",
    "disk-full", "cut", "restart", "reset", "pause of a caller", "slow", "alerts", "surge",
)  # fmt: skip
OF_THE_DISK = ("power-off", "disk-full")
SILENT = ("pause", "cut")
"""The faults under which a call without a timeout waits for as long as they last."""
UNREACHABLE = ("pause", "slow", "cut", "reset", "response-lost")
"""The faults under which a service keeps all that it has, and only does not answer as it should."""
LOST_PERCENT = 30
"""Not all responses are lost, or no transaction would get as far as its commit."""
LOST_COMMITS_PERCENT = 50
ROUND_TRIPS_MAX = 4
"""A write that takes more would seldom get as far as its commit."""
WITH_COMMITS = ("postgres", "mysql")
"""The stores whose commits ``response-lost`` can tell from their other responses."""


class Experiment(NamedTuple):
    """One fault that an audit injects, with its target and the load that it is played under.

    With ``writes``, the load is only the data store's client, or else only the journeys.
    """

    fault: str
    service: str = ""
    caller: str = ""
    writes: bool = False
    longer_s: float = 0.0
    """How much longer than usual the fault lasts, for a hang that begins late or for writes that it slows down."""
    volume: str = ""
    """The path of the disk that it strikes, unless that is the service's first."""
    restarts: bool = False
    """Whether the service is restarted after the fault, which shows files that were left half written."""
    alerts: bool = False
    """Whether it lasts until the project's own alerts can have seen it, and only grades these."""
    slow_disk: bool = False
    """Whether the disk becomes slow before the power fails. A store that acknowledges writes before it has synced them
    then has many of them, and a safe one only waits."""
    lost_percent: int = LOST_PERCENT
    """Of the responses, for ``response-lost``."""
    at_commits: bool = False
    """Whether only responses that confirm a commit are lost."""
    surge: SurgePlan | None = None

    @property
    def name(self) -> str:
        return ":".join(filter(None, (self.fault, self.caller, self.service, self.volume, self._suffix)))

    @property
    def _suffix(self) -> str:
        if self.restarts:
            return "and-restart"
        if self.alerts:
            return "alerts"
        return "writes" if self.writes else ""

    @property
    def title(self) -> str:
        title = TITLES[self.fault].format(service=self.service, caller=self.caller)
        if self.volume:
            title += f" ({self.volume})"
        if self.slow_disk:
            title += " while its disk is slow"
        if self.restarts:
            title += " and it is then restarted"
        return title

    def on_all_responses(self) -> Experiment:
        return self._replace(at_commits=False, lost_percent=LOST_PERCENT)

    def matches(self, pattern: str) -> bool:
        """Whether a pattern of ``--only`` selects this experiment."""
        names = (self.name, self.fault, self.service, self._suffix)
        return any(fnmatchcase(name.lower(), pattern.lower()) for name in names)

    def disk(self, layout: Layout) -> Volume | None:
        """The volume that it strikes, if it is a fault of the disk."""
        if self.fault not in OF_THE_DISK:
            return None
        disks = layout.services[self.service].disks()
        return next((disk for disk in disks if self.volume in ("", disk.path)), None)

    def looks_for_lost_data(self, layout: Layout) -> bool:
        """Whether it is one that counts what a store or volume loses. A cache may lose its data."""
        store = layout.store_of(self.service)
        may_lose_data = store is not None and not store.keeps_data
        return self.is_test_of_journeys(layout) or (self.fault == "power-off" and self.writes and not may_lose_data)

    def is_test_of_journeys(self, layout: Layout) -> bool:
        """Whether it is the power cut that tests the journeys' data in a volume.

        That is the one with the journeys as the only load; but where that has a store's client, it is the plain one.
        """
        disk = self.disk(layout)
        if self.fault != "power-off" or disk is None or (self.service, disk.path) not in layout.journeys_data:
            return False
        return self.writes != self._replace(writes=True).uses_client(layout)

    def uses_client(self, layout: Layout) -> bool:
        """Whether its load is a store's client."""
        return self.writes and not self.volume and layout.has_client(self.service)


BASELINE = Experiment("baseline")
RECREATE = Experiment("recreate")
RESTORE_EXPERIMENT, UPGRADE_EXPERIMENT = Experiment("restore"), Experiment("upgrade")
SURGE_EXPERIMENT, SURGE_CONTROL = Experiment("surge"), Experiment("surge-control")
REHEARSALS = (RESTORE_EXPERIMENT, UPGRADE_EXPERIMENT, SURGE_EXPERIMENT)
"""In the order of the fields of :class:`~chaos.audit.model.rehearsals.Rehearsals`."""


def series(layout: Layout) -> list[Experiment]:
    """All experiments for a project, those first that most often find something that matters."""
    experiments = [RECREATE, *_on_disks(layout), *_on_links(layout), *_on_alerts(layout)]
    experiments += compress(REHEARSALS, layout.rehearsals)
    for name in layout.services:
        experiments += [Experiment(fault, name) for fault in ("crash", "pause", "restart")]
    if len(layout.services) > 1:
        experiments.append(Experiment("restart-all"))
    return sorted(experiments, key=lambda experiment: _rank(experiment, layout))


def _on_links(layout: Layout) -> Iterator[Experiment]:
    for (caller, name), rate in sorted(layout.links.items()):
        yield Experiment("slow", name, caller)
        yield Experiment("cut", name, caller)
        if rate >= 1:  # an idle connection meets no reset
            yield Experiment("reset", name, caller)
        if (caller, name) in layout.write_links:
            yield _lost_responses(caller, name, layout)


def _lost_responses(caller: str, name: str, layout: Layout) -> Experiment:
    experiment, store = Experiment("response-lost", name, caller), layout.store_of(name)
    if store is not None and store.kind in WITH_COMMITS and layout.round_trips.get((caller, name), 0) > ROUND_TRIPS_MAX:
        return experiment._replace(at_commits=True, lost_percent=LOST_COMMITS_PERCENT)
    return experiment


def _on_alerts(layout: Layout) -> Iterator[Experiment]:
    """A service that is dead, and one that hangs, for each that the load reaches."""
    if layout.monitoring is None:
        return
    reached = layout.reached()
    watching = {server["node"] for server in layout.monitoring.servers.values()}
    for name in layout.services:
        if name in reached and role_of(name) not in watching:
            yield from (Experiment(fault, name, alerts=True) for fault in ("crash", "pause"))


def _on_disks(layout: Layout) -> Iterator[Experiment]:
    is_alone = len(layout.services) == 1
    for name, service in layout.services.items():
        for number, disk in enumerate(service.disks()):
            power_off = Experiment("power-off", name, volume=disk.path if number else "")
            disk_full = power_off._replace(fault="disk-full")
            has_client = not number and layout.has_client(name)
            # For a store that is alone and has a client, the experiments on writes show all that these would.
            if not (has_client and is_alone):
                yield from (power_off, disk_full)
            may_lose_data = service.store is not None and not service.store.keeps_data
            if has_client:
                yield power_off._replace(writes=True)
                if is_alone or not may_lose_data:
                    yield disk_full._replace(writes=True)
            elif disk.has_data and not may_lose_data:
                yield disk_full._replace(restarts=True)
                if layout.traffic.journeys:
                    yield power_off._replace(writes=True)
                if layout.traffic.journeys and service.store is None:
                    yield disk_full._replace(writes=True)


def _rank(experiment: Experiment, layout: Layout) -> tuple[int, bool]:
    """Lost data goes first. Of faults that tend to show the same flaw, one goes early and the others late."""
    is_called = any(name == experiment.service for _, name in layout.links)
    store = layout.store_of(experiment.service)
    kind = experiment.fault
    if experiment.alerts:
        kind = "alerts"
    elif experiment.looks_for_lost_data(layout):
        kind = "lost writes"
    elif kind == "pause" and not is_called:
        kind = "pause of a caller"
    return ORDER.index(kind), store is None


def selected(experiments: Sequence[Experiment], only: Sequence[str], layout: Layout) -> list[Experiment]:
    """Apply ``--only``."""
    if not only:
        return list(experiments)
    wanted = [experiment for experiment in experiments if any(map(experiment.matches, only))]
    # That data survives a power cut would mislead, if the next 'down' loses all of it.
    needs_recreate = any(one.fault == "power-off" and one.service in layout.undeclared for one in wanted)
    if needs_recreate and RECREATE not in wanted:
        return [RECREATE, *wanted]
    return wanted


def impossible(rehearsals: Rehearsals, traffic: Traffic, *, is_found: bool) -> dict[Experiment, str]:
    """The rehearsals that cannot be played under a load, each with why. Until the load ``is_found`` on a running copy,
    it may get further routes and journeys."""
    reasons = {}
    may_get_routes = not (is_found or traffic.locustfile)
    if not (traffic.urls or may_get_routes):
        reasons[SURGE_EXPERIMENT] = "the load has no URL of its own to GET; give one with --url"
    may_get_journeys = not is_found and traffic.generates and not traffic.journeys
    if not (traffic.creating_journeys() or may_get_journeys):
        why = "it needs a --journey whose writes create something"
        reasons |= dict.fromkeys([RESTORE_EXPERIMENT, UPGRADE_EXPERIMENT], why)
    return {one: reasons[one] for one in compress(REHEARSALS, rehearsals) if one in reasons}


def unmatched(experiments: Sequence[Experiment], only: Sequence[str]) -> list[str]:
    """The patterns of ``--only`` that match nothing."""
    return [pattern for pattern in only if not any(experiment.matches(pattern) for experiment in experiments)]


def refuse_unmatched(experiments: Sequence[Experiment], only: Sequence[str]) -> None:
    """Raise :class:`InputError` for a pattern of ``--only`` that matches nothing."""
    if patterns := unmatched(experiments, only):
        hint = "Give a fault, a service or an experiment, such as pause, db or cut:web:db; --dry-run lists them."
        raise InputError(f"--only {patterns[0]} matches no experiment", hint=hint)


def refuse_inconceivable(services: Sequence[str], only: Sequence[str], rehearsals: Rehearsals = NONE) -> None:
    """Like :func:`refuse_unmatched`, for all experiments that discovery could lead to, and so before it."""
    for experiment, flag, is_wanted in zip(REHEARSALS, ("--backup", "--from", "--surge"), rehearsals, strict=True):
        if experiment.name in only and not is_wanted and experiment.name not in services:
            raise InputError(f"--only {experiment.name} needs {flag}")
    any_store = Service(store=Store("", cache=False, data="/", settings={}))
    all_links = dict.fromkeys(permutations(services, 2), 1.0)
    experiments = series(Layout(dict.fromkeys(services, any_store), Traffic(), all_links, write_links=set(all_links)))
    experiments += compress(REHEARSALS, rehearsals)
    experiments += [Experiment(fault, name) for name in services for fault in OF_THE_DISK]
    experiments += [Experiment("disk-full", name, restarts=True) for name in services]
    experiments += [Experiment(fault, name, alerts=True) for name in services for fault in ("crash", "pause")]
    refuse_unmatched(experiments, [pattern for pattern in only if "/" not in pattern])  # an image can declare volumes


def tiers(layout: Layout) -> list[list[str]]:
    """The services in up to three groups, callers first."""
    callers = {caller for caller, _ in layout.links}
    called = {name for _, name in layout.links}
    # A store is there to be called, also if the load did not reach it.
    called.update(filter(layout.store_of, layout.services))
    front = layout.services.keys() - called
    middle = called & callers
    back = called - callers
    return [sorted(tier) for tier in (front, middle, back) if tier]
