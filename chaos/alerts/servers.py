"""Reads rules and alerts from the user's Prometheus, and how they are handled from the user's Alertmanager."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, Generic, Literal, NamedTuple, TypeVar

import msgspec

from blackstart._shared.documents.problems import suggest
from blackstart._shared.web.tls_settings import tls_of
from blackstart.errors import InputError
from canaries.metrics.promql import milliseconds
from canaries.model.counts import UnreadableSource
from canaries.sources.api import Access, Api, plain
from chaos.alerts.settings import Server
from chaos.engine.probes.asking import ProbeTarget
from chaos.playbook.questions import ADDRESS
from reports.judges.alerts.selector import NAME, selector_of
from reports.judges.alerts.timeline import Rule
from reports.rundir.verdict import Reality
from reports.rundir.vocabulary.alarms import AlertmanagerState, AlertState

LIMIT_S: Final = 4.0
POINTS_MAX: Final = 1000
STATES: Final[dict[str, AlertState | Literal[""]]] = {
    "pending": "pending",
    "firing": "firing",
    "alerting": "firing",
    "recovering": "firing",
    "inactive": "",
    "normal": "",
}
"""Those of Prometheus and of Grafana, which may add a reason, as in ``Normal (NoData)``."""
STAND_INS: Final = {"nodata": "DatasourceNoData", "error": "DatasourceError"}
"""In these states, Grafana fires an alert of another name in the place of the rule's own."""
T = TypeVar("T")


class Unreadable(Exception):
    """Raised if Prometheus or Alertmanager cannot be read. The message names the server, and holds no secret."""


class Alert(NamedTuple):
    """One alert of a Prometheus rule, identified by its name and labels."""

    name: str
    labels: tuple[tuple[str, str], ...]


class State(NamedTuple):
    """The state of one alert in Prometheus and, while it is firing, in Alertmanager. A monitor's alarm has both."""

    prometheus: AlertState
    alertmanager: AlertmanagerState = ""
    monitor: Reality = ""


class _Answer(msgspec.Struct, Generic[T]):
    data: T


class _Alert(msgspec.Struct):
    labels: dict[str, str]
    state: str


class _Alerts(msgspec.Struct):
    alerts: list[_Alert]


class _Rule(msgspec.Struct, rename="camel"):
    type: str
    name: str
    query: str = ""
    duration: float = 0.0
    labels: dict[str, str] = {}
    last_error: str = ""


class _Group(msgspec.Struct):
    rules: list[_Rule]
    interval: float = 0.0


class _Groups(msgspec.Struct):
    groups: list[_Group]


class _Status(msgspec.Struct, rename="camel"):
    silenced_by: list[str] | None = None
    inhibited_by: list[str] | None = None


class _Received(msgspec.Struct):
    labels: dict[str, str]
    status: _Status


class Servers:
    """A read-only client of the user's Prometheus and Alertmanager.

    Each request raises :class:`Unreadable`. ``reach`` says how to get to a node.
    """

    def __init__(self, prometheus: Server, alertmanager: Server | None, reach: Callable[[str], ProbeTarget]) -> None:
        self.has_alertmanager = alertmanager is not None
        self._servers = {"Prometheus": prometheus, "Alertmanager": alertmanager}
        self._reach = reach

    def _get(self, who: str, path: str, kind: type[T], **parameters: str) -> T:
        server = self._servers[who]
        assert server is not None
        target = self._reach(server.node) if server.node else ProbeTarget()
        if server.node and not target.address:
            raise Unreadable(f"{who} is off")
        url = server.url.replace(ADDRESS, target.address)
        access = Access(server.tenant, tls_of(server.tls), server.use_proxy)
        api = Api(url, server.authorization_file, LIMIT_S, target.connect, access)
        try:
            return msgspec.json.decode(api.get(path, parameters), type=kind)
        except UnreadableSource as error:
            raise Unreadable(f"{who} {error}") from None
        except msgspec.DecodeError:
            raise Unreadable(f"{who} gives no valid answer at {path}; is its URL right?") from None

    def rules(self) -> tuple[list[Rule], dict[str, str]]:
        """The alerting rules, and why the last evaluation of some has failed."""
        rules, errors = [], {}
        for group in self._get("Prometheus", "/api/v1/rules", _Answer[_Groups], type="alert").data.groups:
            for rule in (rule for rule in group.rules if rule.type == "alerting"):
                query = " ".join(rule.query.split())
                rules.append(Rule(plain(rule.name), rule.labels, query, rule.duration, group.interval))
                if rule.last_error:
                    errors[plain(rule.name)] = plain(rule.last_error)
        return rules, errors

    def alerts(self) -> dict[Alert, AlertState]:
        """Whether each active alert is ``pending`` or ``firing``."""
        active: dict[Alert, AlertState] = {}
        for alert in self._get("Prometheus", "/api/v1/alerts", _Answer[_Alerts]).data.alerts:
            state = alert.state.partition(" (")[0].lower()
            if state in STAND_INS:
                names = {NAME: STAND_INS[state], "rulename": alert.labels.get(NAME, "")}
                active[_alert_of(alert.labels | names)] = "firing"
            elif state not in STATES:
                raise Unreadable(f"Prometheus has an alert in the unknown state '{plain(alert.state)}'")
            elif known := STATES[state]:
                active[_alert_of(alert.labels)] = known
        return active

    def received(self) -> dict[str, list[tuple[dict[str, str], AlertmanagerState]]]:
        """By name, the labels of Alertmanager's alerts, each with ``active``, ``silenced`` or ``inhibited``."""
        by_name: dict[str, list[tuple[dict[str, str], AlertmanagerState]]] = {}
        for alert in self._get("Alertmanager", "/api/v2/alerts", list[_Received]) if self.has_alertmanager else ():
            state: AlertmanagerState = "active"
            if alert.status.silenced_by:
                state = "silenced"
            elif alert.status.inhibited_by:
                state = "inhibited"
            name, labels = _alert_of(alert.labels)
            by_name.setdefault(name, []).append((dict(labels), state))
        return by_name

    def states(self) -> dict[Alert, State]:
        alerts, received = self.alerts(), self.received()
        return {one: State(it, _fate_of(one, received) if it == "firing" else "") for one, it in alerts.items()}

    def periods_with_series(self, selector: str, length_s: float) -> list[list[float]]:
        """When a selector had series in the last ``length_s``, in seconds from the start of that time."""
        # Its clock may differ from ours.
        now, _ = self._get("Prometheus", "/api/v1/query", _Answer[dict[str, Any]], query="time()").data["result"]
        step_s = math.ceil(length_s / POINTS_MAX)
        times = {"start": f"{now - length_s:.3f}", "end": f"{now:.3f}", "step": str(step_s)}
        query = f"count({selector})"
        data = self._get("Prometheus", "/api/v1/query_range", _Answer[dict[str, Any]], query=query, **times).data
        periods: list[list[float]] = []
        for moment, _ in (point for series in data["result"] for point in series["values"]):
            at_s = round(moment - (now - length_s), 1)
            if periods and at_s - periods[-1][1] < step_s / 2:
                periods[-1][1] = at_s + step_s
            else:
                periods.append([at_s, at_s + step_s])
        return periods

    def scrape_interval_s(self) -> float:
        """The longest of all targets; 0 without any."""
        targets = self._get("Prometheus", "/api/v1/targets", _Answer[dict[str, Any]], state="active").data
        intervals = (target.get("scrapeInterval", "1m") for target in targets["activeTargets"])
        return max(map(milliseconds, intervals), default=0) / 1000


def _fate_of(
    alert: Alert, received: Mapping[str, Sequence[tuple[Mapping[str, str], AlertmanagerState]]]
) -> AlertmanagerState:
    """Its state in Alertmanager, if that has it. On the way, labels may have been added or dropped."""
    best = -1
    fate: AlertmanagerState = ""
    for labels, state in received.get(alert.name, ()):
        shared = [labels[label] == value for label, value in alert.labels if label in labels]
        if all(shared) and len(shared) > best:
            best, fate = len(shared), state
    return fate


def _alert_of(labels: Mapping[str, str]) -> Alert:
    others = sorted((plain(label), plain(value)) for label, value in labels.items() if label != NAME)
    return Alert(plain(labels.get(NAME, "")), tuple(others))


def refuse_unknown(names: Sequence[str], rules: Sequence[Rule]) -> None:
    """Raise :class:`InputError` for a playbook's name that selects no rule's alerts."""
    whose = " or ".join(sorted({"Prometheus" if rule.query else "the monitor" for rule in rules})) or "Prometheus"
    for name in names:
        selector = selector_of(name)
        if any(selector.may_match(rule.name, rule.labels) for rule in rules):
            continue
        known = sorted({rule.name for rule in rules})
        if selector.name and selector.name not in known:
            raise InputError(f"{whose} has no alerting rule {selector.name}{suggest(selector.name, known)}")
        raise InputError(f"no alerting rule of {whose} can give {name}: their own labels differ")
