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
        return ":".join(filter(None, (self.fault, self.caller, self.service, "writes" * self.writes)))

    @property
    def title(self) -> str:
        return TITLES[self.fault].format(service=self.service, caller=self.caller)

    def matches(self, pattern: str) -> bool:
        return any(
            fnmatchcase(it.lower(), pattern.lower())
            for it in (self.name, self.fault, self.service, "writes" * self.writes)
        )


def series(layout: Layout) -> Iterator[Experiment]:
    for name in layout.services:
        yield from (Experiment(fault, name) for fault in ("crash", "pause", "restart"))
    for (caller, name), rate in sorted(layout.links.items()):
        # An idle connection meets no reset.
        yield from (
            Experiment(fault, name, caller) for fault in ("slow", "cut", "reset") if rate >= 1 or fault != "reset"
        )
    stores = {name: it.store for name, it in layout.services.items() if it.store and it.store.data}
    for name, store in stores.items():
        if len(layout.services) > 1 or store.settings is None:
            yield from (Experiment(fault, name) for fault in ("power-off", "disk-full"))
    if len(layout.services) > 1:
        yield Experiment("restart-all")
    # Last, because they watch only the store, and may leave the other services in any state.
    for name, store in stores.items():
        if store.settings is not None:
            faults = ["power-off"] if store.cache and len(layout.services) > 1 else ["disk-full", "power-off"]
            yield from (Experiment(fault, name, writes=True) for fault in faults)


def chosen(experiments: Sequence[Experiment], only: Sequence[str]) -> list[Experiment]:
    """Apply ``--only``. Raises :class:`InputError` for a pattern that matches nothing."""
    for pattern in only:
        if not any(it.matches(pattern) for it in experiments):
            hint = "Give a fault, a service or an experiment, such as pause, db or cut:web:db; --dry-run lists them."
            raise InputError(f"--only {pattern} matches no experiment", hint=hint)
    return [it for it in experiments if not only or any(map(it.matches, only))]


def conceivable(services: Sequence[str]) -> list[Experiment]:
    """The experiments that discovery could lead to, so that a mistake in ``--only`` is found before it."""
    anything = dict.fromkeys(services, Service(store=Store("", False, "/", {})))
    return list(series(Layout(anything, Traffic(), dict.fromkeys(permutations(services, 2), 1.0))))


def tiers(layout: Layout) -> list[list[str]]:
    """The services in up to three groups, callers first."""
    callers, called = {a for a, _ in layout.links}, {b for _, b in layout.links}
    called |= {name for name, it in layout.services.items() if it.store}
    groups = (layout.services.keys() - called, called & callers, called - callers)
    return [sorted(group) for group in groups if group]
