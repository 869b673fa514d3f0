"""Polls the user's alerts during a game day, and writes each change to its timeline."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack, suppress
from typing import Final, NamedTuple

import msgspec

from blackstart._shared.background import in_background
from chaos.alerts.promql import selectors_in
from chaos.alerts.servers import Alert, Servers, Unreadable, refuse_unknown
from reports.alerts.selector import selector_of
from reports.rundir.events import Emit

POLL_S: Final = 0.5
GAP_S: Final = 5.0
"""Without an answer for longer, an alert may have come and gone unseen."""
SELECTORS_MAX: Final = 100
"""So many are looked up at the end, to say why rules were silent."""


class State(NamedTuple):
    """The state of one alert in Prometheus and, while it is firing, in Alertmanager."""

    prometheus: str
    alertmanager: str = ""


class AlertWatch:
    """Polls the user's alerts during a game day, and writes each change to the timeline.

    ``named`` are the playbook's alerts, ``pages`` selects those that page, and ``now`` is the run's clock.

    Raises ``Unreadable`` or ``InputError``.
    """

    def __init__(
        self, servers: Servers, named: Sequence[str], now: Callable[[], float], emit: Emit, pages: str = ""
    ) -> None:
        self._rules, _ = servers.rules()
        refuse_unknown(named, self._rules)
        if pages and selector_of(pages).name:  # labels that no rule has are a result: nobody is paged
            refuse_unknown([pages], self._rules)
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
        self._emit("alerts", state="begin", rules=rules, alertmanager=self._servers.has_alertmanager, pages=self._pages)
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
                _, errors = self._servers.rules()
                self._look_up_series(series)
        self._emit("alerts", state="end", errors=errors, series=series)

    def _poll(self, closing: threading.Event) -> None:
        while not closing.wait(POLL_S):
            self._look()

    def _look(self) -> None:
        try:
            alerts, received = self._servers.alerts(), self._servers.received()
        except Unreadable as error:
            self._trouble = str(error)
            self._note_blindness()
            return
        self._note_gap()
        self._is_blind = False
        self._read_s, self._trouble = self._now(), ""
        active = {}
        for alert, state in alerts.items():
            active[alert] = State(state, _fate_of(alert, received) if state == "firing" else "")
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
            why = self._trouble or "Prometheus was not asked in time"
            self._emit("alerts", state="gap", seconds=round(silent_s, 3), why=why)

    def _record(self, alert: Alert, state: State) -> None:
        labels = dict(alert.labels)
        waits_s = []
        for rule in self._rules:  # several may share a name, as a warning and a page do
            fixed = {label: value for label, value in rule.labels.items() if "{{" not in value}
            if rule.name == alert.name and fixed.items() <= labels.items():
                waits_s.append(rule.for_s)
        states = {"state": state.prometheus, "alertmanager": state.alertmanager}
        self._emit("alert", name=alert.name, labels=labels, for_s=min(waits_s, default=0.0), **states)

    def _look_up_series(self, series: dict[str, dict[str, list[list[float]]]]) -> None:
        """Add when the selectors of each rule had series, first of those that the playbook names."""
        known: dict[str, list[list[float]]] = {}
        selectors = [selector_of(name) for name in self._named]
        for rule in sorted(self._rules, key=lambda rule: not any(one.may_match(rule.name, {}) for one in selectors)):
            for selector in selectors_in(rule.query):
                if selector not in known and len(known) >= SELECTORS_MAX:
                    return
                if selector not in known:
                    known[selector] = self._servers.periods_with_series(selector, self._now())
                series.setdefault(rule.name, {})[selector] = known[selector]


def _selects(name: str, alerts: Iterable[Alert]) -> bool:
    return any(selector_of(name).matches(alert.name, dict(alert.labels)) for alert in alerts)


def _fate_of(alert: Alert, received: Mapping[str, Sequence[tuple[Mapping[str, str], str]]]) -> str:
    """Its state in Alertmanager, if that has it. On the way, labels may have been added or dropped."""
    best, fate = -1, ""
    for labels, state in received.get(alert.name, ()):
        shared = [labels[label] == value for label, value in alert.labels if label in labels]
        if all(shared) and len(shared) > best:
            best, fate = len(shared), state
    return fate
