"""Tracks, for the dashboard, what the routes of a user's own system answer and which of its alerts are active. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from loadgen.stats import RouteCount
from reports.judges.alerts.timeline import Rule, Watched
from reports.judges.harm.work import Backlog
from reports.rundir.vocabulary.alarms import AlertEvent, AlertsEvent

ROUTES_MAX: Final = 200
SECONDS_KEPT: Final = 30
USUAL_S: Final = 5


class RouteHistory:
    """One route's request counts in the last seconds. ``best_ms`` is the mean latency of its quickest second."""

    def __init__(self, began_s: float) -> None:
        self._began_s = began_s
        self.seconds: list[tuple[float, RouteCount]] = []
        self.best_ms = float("inf")
        self.backlog: tuple[float, Backlog] | None = None
        """The latest, with its time."""
        self.usual_wait_s = 0.0
        """The longest of its work in its first seconds."""

    def add(self, t: float, count: RouteCount) -> None:
        self.seconds = [(at_s, earlier) for at_s, earlier in self.seconds if at_s > t - SECONDS_KEPT]
        self.seconds.append((t, count))
        if count.good:
            self.best_ms = min(self.best_ms, count.good_ms / count.good)

    def add_backlog(self, t: float, backlog: Backlog) -> None:
        self.backlog = t, backlog
        if t < self._began_s + USUAL_S:
            self.usual_wait_s = max(self.usual_wait_s, backlog.waited_s)


class ActiveAlert(NamedTuple):
    """One of the user's Prometheus alerts that is pending or firing."""

    name: str
    labels: Mapping[str, str]
    state: str
    """``pending`` or ``firing``."""
    since_s: float
    alertmanager: str


class OwnSystem:
    """The live page's state of the routes and alerts of a user's own system.

    Each ``take`` method raises ``KeyError``, ``TypeError`` or ``ValueError`` for what it cannot read.
    """

    def __init__(self) -> None:
        self.routes: dict[str, RouteHistory] = {}
        self.left_out: list[str] = []
        """The routes that a drill does not judge, since they have failed before its fault."""
        self.watched: Watched | None = None
        """None unless a Prometheus is watched."""
        self.is_watching = False
        self.is_blind = False
        """Whether Prometheus does not answer now."""
        self.alerts: dict[tuple[object, ...], ActiveAlert] = {}

    def take_routes(self, t: float, routes: Mapping[str, Any]) -> None:
        for name, count in msgspec.convert(routes, dict[str, RouteCount], str_keys=True).items():
            if name in self.left_out:
                continue
            if name in self.routes or len(self.routes) < ROUTES_MAX:
                self.routes.setdefault(name, RouteHistory(t)).add(t, count)

    def take_backlogs(self, t: float, backlogs: Mapping[str, Any]) -> None:
        for name, backlog in msgspec.convert(backlogs, dict[str, Backlog]).items():
            if name in self.routes:
                self.routes[name].add_backlog(t, backlog)

    def leave_out(self, routes: Iterable[str]) -> None:
        for name in map(str, routes):
            self.left_out.append(name)
            self.routes.pop(name, None)

    def take_watch(self, event: AlertsEvent) -> None:
        state = event["state"]
        if state == "begin":
            rules = msgspec.convert(event["rules"], list[Rule])
            self.watched = Watched(rules, bool(event["alertmanager"]), str(event.get("pages", "")))
        self.is_watching = state != "end"
        self.is_blind = state == "unreadable"

    def take_alert(self, t: float, event: AlertEvent) -> None:
        name, state = str(event["name"]), str(event["state"])
        labels = msgspec.convert(event["labels"], dict[str, str])
        key = (name, *sorted(labels.items()))
        before = self.alerts.pop(key, None)
        if state != "inactive":
            since_s = before.since_s if before is not None and before.state == state else t
            self.alerts[key] = ActiveAlert(name, labels, state, since_s, str(event["alertmanager"]))

    def firing(self) -> list[ActiveAlert]:
        return [alert for alert in self.alerts.values() if alert.state == "firing" and self.is_watching]
