"""Reads the evidence of one experiment: what each route suffered, what came back, and what is suspect. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from statistics import median, mode
from typing import NamedTuple

from chaos.audit.model import Layout, Link
from chaos.audit.series import SILENT, Experiment
from loadgen.custom.ports import host_and_port
from loadgen.custom.recorder import UNANSWERED
from loadgen.custom.urls import routes_of
from reports.audit.result import Cell, Writes
from reports.phrases import latency, shortened, whole_percent

TAIL_S = 3.0
AMPLIFIED = 2.0


class Request(NamedTuple):
    sent_s: float
    took_s: float
    error: str | None


@dataclass
class Observation:
    """The evidence of one game day. Times are seconds since it began."""

    run: str = ""
    trouble: str = ""
    """Why it proves nothing."""
    injected_s: float = 0.0
    healing_s: float = 0.0
    healthy_s: float = 0.0
    """When the last service became healthy."""
    ended_s: float = 0.0
    requests: dict[str, list[Request]] = field(default_factory=dict)
    down: dict[str, str] = field(default_factory=dict)
    """Why services were unhealthy at the end."""
    rates: Mapping[Link, float] = field(default_factory=dict)
    """Packets with requests per second, during the fault."""
    writes: Writes | None = None
    busy_host: bool = False

    @property
    def waited_s(self) -> float:
        return self.ended_s - self.healing_s


class Suspect(NamedTuple):
    """A finding that has been seen once. ``affected`` are routes or services."""

    id: str
    what: str
    affected: tuple[str, ...]

    @property
    def kind(self) -> str:
        return self.id.partition(":")[0]

    @property
    def lasting(self) -> bool:
        return self.kind in ("down", "recovery", "overload")


def slow_above_s(usual_s: float) -> float:
    return max(5 * usual_s, usual_s + 0.25)


def usual_latencies(baseline: Observation) -> dict[str, float]:
    """The median latency of each route that had no error."""
    routes = baseline.requests.items()
    return {route: median(it.took_s for it in each) for route, each in routes if not any(it.error for it in each)}


def _is_entry(experiment: Experiment, layout: Layout, route: str = "") -> bool:
    """Whether the fault stops the very service that the route, or any route, is sent to."""
    traffic, urls = layout.traffic, routes_of(list(layout.traffic.urls))
    sent_to = [urls[route]] if route in urls else filter(None, [*traffic.urls, traffic.host])
    ports = [host_and_port(url)[1] for url in sent_to] or list(traffic.ports)
    return not experiment.caller and any(
        name == experiment.service for port, (name, _) in traffic.ports.items() if port in ports
    )


def can_hang(experiment: Experiment, layout: Layout, route: str = "") -> bool:
    return experiment.fault in SILENT and not _is_entry(experiment, layout, route)


def is_cache_outage(experiment: Experiment, layout: Layout) -> bool:
    store = layout.services[experiment.service].store if experiment.service else None
    return bool(store and store.cache) and experiment.fault not in ("slow", "disk-full")


class Analysis:
    def __init__(self, experiment: Experiment, layout: Layout, seen: Observation, timeout_s: float) -> None:
        self.experiment, self.seen = experiment, seen
        self._layout, self._timeout_s = layout, timeout_s
        self._routes = {} if experiment.writes else {it: seen.requests.get(it, []) for it in layout.usual_s}
        self.cells = {route: self._cell(route) for route in self._routes}
        self.suspects = [] if seen.trouble else [*self._losses(), *self._aftermath(), *self._during()]
        self.trouble = seen.trouble or self._missing_evidence()

    def _missing_evidence(self) -> str:
        if self.suspects:
            return ""
        if self.experiment.writes:
            return "" if self.seen.writes else "the acknowledged writes could not be checked"
        if self._routes and all(cell.effect == "unknown" for cell in self.cells.values()):
            return "no request was sent during the fault"
        if self._routes and not any(map(self._tail, self._routes)):
            return "no request was sent after the fault"
        return "routes stayed slow afterwards, but the host was busy" if self._overloaded() else ""

    def _cell(self, route: str) -> Cell:
        seen, usual_s = self.seen, self._layout.usual_s[route]
        # Those in flight at the injection count if they got stuck: a locustfile's users then send no more.
        during = [
            it
            for it in self._routes[route]
            if it.sent_s < seen.healing_s
            and (it.sent_s >= seen.injected_s or it.sent_s + it.took_s > seen.injected_s + 1)
        ]
        if not during:
            return Cell("unknown", "no requests")
        if can_hang(self.experiment, self._layout, route):
            # The first that is delayed decides. Later ones may only be queueing behind calls that do time out.
            delayed = next((it for it in during if it.took_s > max(1.0, slow_above_s(usual_s))), None)
            if delayed and min(delayed.took_s, seen.healing_s - delayed.sent_s) >= self._timeout_s:
                return Cell("hangs", "hangs", len(during))
        if errors := [it.error for it in during if it.error]:
            share = whole_percent(len(errors) / len(during))
            return Cell("errors", f"{share} errors", len(during), len(errors), mode(errors))
        if (more_s := median(it.took_s for it in during) - usual_s) > max(usual_s, 0.1):
            return Cell("slower", f"+{latency(1000 * more_s)}", len(during))
        return Cell("unaffected", "ok", len(during))

    def _tail(self, route: str) -> list[Request]:
        """The requests that were sent, or still unanswered, in the last seconds."""
        since_s = max(self.seen.healing_s, self.seen.ended_s - TAIL_S)
        return [it for it in self._routes[route] if it.sent_s >= since_s or it.sent_s + it.took_s >= self.seen.ended_s]

    def _failing(self) -> dict[str, str]:
        errors = {route: [it.error for it in self._tail(route) if it.error] for route in self._routes}
        return {route: mode(each) for route, each in errors.items() if len(each) > len(self._tail(route)) / 10}

    def _overloaded(self) -> list[str]:
        tails = {route: median(it.took_s for it in tail) for route in self._routes if (tail := self._tail(route))}
        return [route for route, took_s in tails.items() if took_s > slow_above_s(self._layout.usual_s[route])]

    def _losses(self) -> Iterator[Suspect]:
        name, writes = self.experiment.service, self.seen.writes
        if writes and writes.lost and (store := self._layout.services[name].store) and not store.cache:
            yield Suspect(f"loss:{name}", f"When {self.experiment.title}, {writes.summary}.", (name,))

    def _aftermath(self) -> Iterator[Suspect]:
        cause = self.experiment.service or "all"
        later = f"After {self.experiment.title}, {{}} {self.seen.waited_s:.0f} s later"
        if down := self.seen.down:
            # The others are unhealthy because of those that are not running, or because of the one that was hit.
            dead = [name for name, why in down.items() if "not running" in why]
            for name in [cause] if cause in dead else dead or [cause if cause in down else min(down)]:
                what = f"{later.format(f'{name} is still down')}: {down[name]}."
                yield Suspect(f"down:{name}" + f":after:{cause}" * (name != cause), what, (name,))
        elif failing := self._failing():
            what = later.format(f"requests for {shortened(list(failing))} still fail")
            yield Suspect(f"recovery:{cause}", f"{what} ({mode(failing.values())}).", tuple(failing))
        elif (slow := self._overloaded()) and not self.seen.busy_host:
            what = later.format(f"requests for {shortened(slow)} still take over five times as long")
            yield Suspect(f"overload:{cause}", f"{what}.", tuple(slow))

    def _during(self) -> Iterator[Suspect]:
        name, title = self.experiment.service, self.experiment.title
        if hanging := [route for route, cell in self.cells.items() if cell.effect == "hangs"]:
            what = f"requests for {shortened(hanging)} hang: no timeout ends them within {self._timeout_s:g} s."
            yield Suspect(f"hang:{name}", f"While {title}, {what}", tuple(hanging))
        failing = {route: cell.error for route, cell in self.cells.items() if cell.errors > cell.requests / 10}
        if failing and is_cache_outage(self.experiment, self._layout):
            what = (
                f"requests for {shortened(list(failing))} fail ({mode(failing.values())}), although it is only a cache"
            )
            yield Suspect(f"cache:{name}", f"When {title}, {what}.", tuple(failing))

    def unanswered(self) -> list[str]:
        """The routes whose requests went unanswered, although the first that the fault delayed did not."""
        routes = (route for route in self._routes if can_hang(self.experiment, self._layout, route))
        return [route for route in routes if self.cells[route].error == UNANSWERED]

    def recovery_s(self) -> float | None:
        """From the end of the fault until all services were healthy and no request failed; None if that never came."""
        if self.trouble or any(it.lasting for it in self.suspects):
            return None
        failed_s = (it.sent_s for each in self._routes.values() for it in each if it.error)
        return round(max(self.seen.healing_s, self.seen.healthy_s, *failed_s) - self.seen.healing_s, 1)

    def retries(self) -> Iterator[str]:
        """Under other faults, packets are not sent at all, or TCP repeats them by itself."""
        for (caller, name), rate in self.seen.rates.items() if self.experiment.fault in ("pause", "reset") else ():
            usual = self._layout.links.get((caller, name), 0.0)
            if (factor := rate / max(usual, 2.0)) >= AMPLIFIED:
                sends = f"{caller} sends {name} at least {factor:.1f} times as much"
                yield f"While {self.experiment.title}, {sends} ({rate:.0f} packets a second, usually {usual:.0f})."
