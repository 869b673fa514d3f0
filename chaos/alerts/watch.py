"""Polls the user's alerts and the monitor's alarms during a game day, and writes each change to its timeline."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, suppress
from typing import Final, Protocol

import msgspec

from blackstart._shared.background import in_background
from chaos.alerts.promql import selectors_in
from chaos.alerts.servers import Alert, Servers, State, Unreadable, refuse_unknown
from reports.judges.alerts.selector import selector_of
from reports.judges.alerts.timeline import Rule
from reports.rundir.events import Emit
from reports.rundir.vocabulary.alarms import AlertEvent

POLL_S: Final = 0.5
GAP_S: Final = 5.0
"""Without an answer for longer, an alert may have come and gone unseen."""
SELECTORS_MAX: Final = 100
"""So many are looked up at the end, to say why rules were silent."""


class AlertSource(Protocol):
    """A Prometheus, or the system's monitor. Both methods raise ``Unreadable``."""

    def rules(self) -> tuple[list[Rule], dict[str, str]]:
        """The alerting rules, and why some cannot be evaluated."""
        ...

    def states(self) -> dict[Alert, State]:
        """Those of the alerts that are active."""
        ...


class AlertWatch:
    """Polls the user's alerts during a game day, and writes each change to the timeline.

    ``named`` are the playbook's alerts, ``pages`` selects those that page, and ``now`` is the run's clock.
    With ``has_all``, the game day has no canaries of its own, so that every name is one of these.

    Raises ``Unreadable`` or ``InputError``.
    """

    def __init__(
        self,
        servers: Servers | None,
        named: Sequence[str],
        now: Callable[[], float],
        emit: Emit,
        pages: str = "",
        monitor: AlertSource | None = None,
        *,
        has_all: bool = False,
    ) -> None:
        self._sources: list[AlertSource] = [source for source in (servers, monitor) if source is not None]
        self._rules = [rule for source in self._sources for rule in source.rules()[0]]
        self._has_all = has_all
        refuse_unknown(named, self._rules)
        if pages and selector_of(pages).name:  # labels that no rule has are a result: nobody is paged
            refuse_unknown([pages], self._rules)
        if servers is not None:
            servers.received()
        self._servers = servers
        self._named = named
        self._pages = pages
        self._now = now
        self._emit = emit
        self._active: dict[Alert, State] = {}
        self._fired: frozenset[Alert] = frozenset()
        self._read_s = -math.inf
        self._trouble = ""
        self._is_blind = False
        self._polling: ExitStack | None = None

    def start(self) -> None:
        rules = msgspec.to_builtins(self._rules)
        alertmanager = self._servers is not None and self._servers.has_alertmanager
        self._emit(
            "alerts", state="begin", rules=rules, alertmanager=alertmanager, pages=self._pages, has_all=self._has_all
        )
        self._read_s = self._now()
        self._look()
        self._polling = ExitStack()
        self._polling.enter_context(in_background(self._poll, "alerts"))

    def is_firing(self, name: str) -> bool | None:
        """Whether an alert of this name and labels is firing; None if that is not known."""
        if self._now() - self._read_s > GAP_S:
            return None
        return _selects(name, [alert for alert, state in self._active.items() if state.prometheus == "firing"])

    def has_fired(self, name: str) -> bool:
        return _selects(name, self._fired)

    def stop(self) -> None:
        """End the watch, and look up what the rules had to go by; idempotent."""
        if self._polling is None:
            return
        self._polling.close()
        self._polling = None
        self._look()
        self._note_gap()
        errors: dict[str, str] = {}
        series: dict[str, dict[str, list[list[float]]]] = {}
        if not self._trouble:
            with suppress(Unreadable):
                errors = {name: why for source in self._sources for name, why in source.rules()[1].items()}
                if self._servers is not None:
                    self._look_up_series(self._servers, series)
        self._emit("alerts", state="end", errors=errors, series=series)

    def _poll(self, closing: threading.Event) -> None:
        while not closing.wait(POLL_S):
            self._look()

    def _look(self) -> None:
        try:
            active = {alert: state for source in self._sources for alert, state in source.states().items()}
        except Unreadable as error:
            self._trouble = str(error)
            self._note_blindness()
            return
        self._note_gap()
        self._is_blind = False
        self._read_s, self._trouble = self._now(), ""
        for alert in sorted(active.keys() | self._active.keys()):
            if active.get(alert) != self._active.get(alert):
                self._record(alert, active.get(alert, State("inactive")))
        # Replaced, not changed, since other threads read them.
        self._active = active
        self._fired |= {alert for alert, state in active.items() if state.prometheus == "firing"}

    def _note_blindness(self) -> None:
        """For the live page, which must not wait for the gap's end."""
        if not self._is_blind and self._now() - self._read_s > GAP_S:
            self._is_blind = True
            self._emit("alerts", state="unreadable")

    def _note_gap(self) -> None:
        if (silent_s := self._now() - self._read_s) > GAP_S:
            why = self._trouble or "they were not asked for in time"
            self._emit("alerts", state="gap", seconds=round(silent_s, 3), why=why)

    def _record(self, alert: Alert, state: State) -> None:
        labels = dict(alert.labels)
        waits_s = []
        for rule in self._rules:  # several may share a name, as a warning and a page do
            fixed = {label: value for label, value in rule.labels.items() if "{{" not in value}
            if rule.name == alert.name and fixed.items() <= labels.items():
                waits_s.append(rule.for_s)
        for_s = min(waits_s, default=0.0)
        event = AlertEvent(
            name=alert.name, labels=labels, for_s=for_s, state=state.prometheus, alertmanager=state.alertmanager
        )
        if state.monitor:
            event["monitor"] = state.monitor
        self._emit("alert", **event)

    def _look_up_series(self, servers: Servers, series: dict[str, dict[str, list[list[float]]]]) -> None:
        """Add when the selectors of each rule had series, first of those that the playbook names."""
        known: dict[str, list[list[float]]] = {}
        selectors = [selector_of(name) for name in self._named]
        for rule in sorted(self._rules, key=lambda rule: not any(one.may_match(rule.name, {}) for one in selectors)):
            for selector in selectors_in(rule.query):
                if selector not in known and len(known) >= SELECTORS_MAX:
                    return
                if selector not in known:
                    known[selector] = servers.periods_with_series(selector, self._now())
                series.setdefault(rule.name, {})[selector] = known[selector]


def _selects(name: str, alerts: Iterable[Alert]) -> bool:
    return any(selector_of(name).matches(alert.name, dict(alert.labels)) for alert in alerts)
