"""The standard series of experiments for a project. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from itertools import permutations
from typing import NamedTuple

from blackstart.errors import InputError
from chaos.audit.model import Layout, Service, Store, Traffic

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
}
SILENT = ("pause", "cut")
"""The faults under which a call without a timeout waits for as long as they last."""


class Experiment(NamedTuple):
    """One fault. With ``writes``, the load is the data store's client, and otherwise the routes."""

    fault: str
    service: str = ""
    caller: str = ""
    writes: bool = False
    longer_s: float = 0.0
    """How much longer than usual a silent fault lasts, for a hang that begins late."""

    @property
    def name(self) -> str:
        return ":".join(filter(None, (self.fault, self.caller, self.service, self._suffix)))

    @property
    def _suffix(self) -> str:
        return "writes" if self.writes else ""

    @property
    def title(self) -> str:
        return TITLES[self.fault].format(service=self.service, caller=self.caller)

    def matches(self, pattern: str) -> bool:
        """Whether a pattern of ``--only`` selects this experiment."""
        names = (self.name, self.fault, self.service, self._suffix)
        return any(fnmatchcase(name.lower(), pattern.lower()) for name in names)


def series(layout: Layout) -> Iterator[Experiment]:
    """All experiments for a project, in the order in which they are played."""
    for name in layout.services:
        for fault in ("crash", "pause", "restart"):
            yield Experiment(fault, name)
    for (caller, name), rate in sorted(layout.links.items()):
        yield Experiment("slow", name, caller)
        yield Experiment("cut", name, caller)
        if rate >= 1:  # an idle connection meets no reset
            yield Experiment("reset", name, caller)
        if (caller, name) in layout.write_links:
            yield Experiment("response-lost", name, caller)
    has_several_services = len(layout.services) > 1
    stores = _stores_with_disks(layout)
    for name, store in stores.items():
        # For a store that is alone and has a client, the experiments on writes show all that these would.
        if has_several_services or store.settings is None:
            yield Experiment("power-off", name)
            yield Experiment("disk-full", name)
    if has_several_services:
        yield Experiment("restart-all")
    # Last, because they watch only the store, and may leave the other services in any state.
    for name, store in stores.items():
        if store.settings is None:
            continue
        if not (store.cache and has_several_services):
            yield Experiment("disk-full", name, writes=True)
        yield Experiment("power-off", name, writes=True)


def _stores_with_disks(layout: Layout) -> dict[str, Store]:
    return {name: service.store for name, service in layout.services.items() if service.store and service.store.data}


def chosen(experiments: Sequence[Experiment], only: Sequence[str]) -> list[Experiment]:
    """Apply ``--only``. Raises :class:`InputError` for a pattern that matches nothing."""
    if not only:
        return list(experiments)
    for pattern in only:
        if not any(experiment.matches(pattern) for experiment in experiments):
            hint = "Give a fault, a service or an experiment, such as pause, db or cut:web:db; --dry-run lists them."
            raise InputError(f"--only {pattern} matches no experiment", hint=hint)
    return [experiment for experiment in experiments if any(map(experiment.matches, only))]


def conceivable(services: Sequence[str]) -> list[Experiment]:
    """The experiments that discovery could lead to, so that a mistake in ``--only`` is found before it."""
    any_store = Service(store=Store("", cache=False, data="/", settings={}))
    all_links = dict.fromkeys(permutations(services, 2), 1.0)
    return list(series(Layout(dict.fromkeys(services, any_store), Traffic(), all_links, write_links=set(all_links))))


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
