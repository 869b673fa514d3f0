"""Builds the dashboard's panels of routes, services and alerts for a game day on a user's own system. Pure."""

from __future__ import annotations

from typing import Any, Final

from blackstart._shared.phrases import counted, span
from canaries.dashboard.own_state import ActiveAlert, OwnSystem, RouteHistory
from canaries.dashboard.state import PageState
from canaries.dashboard.zones import CARDS_MAX
from reports.judges.alerts.grading import MUTED
from reports.judges.harm.work import is_work
from reports.judges.metrics import SLOW_S
from reports.render.picture.shares import milliseconds, shown, tone_of
from reports.rundir import NodeInfo

LATELY_S: Final = 5
DELAY_S: Final = 2
"""A second's statistics are written when it has ended, and read a little later."""
TIMES_BEST: Final = 5
"""A route is slow if it takes so much longer than in its quickest second."""
QUIET_NAMED_MAX: Final = 8


def own_system(state: PageState, now_s: float, *, is_live: bool) -> dict[str, Any] | None:
    """None for our own database, and for canaries that are left running."""
    if not state.is_of_own_system:
        return None
    end_s = now_s if is_live else max(state.seconds, default=0) + DELAY_S
    cards = route_cards(state.own, end_s)
    worst = sorted(cards, key=lambda card: card["tone"] == "good")[:CARDS_MAX]
    return {
        "routes": [card for card in cards if card in worst],
        "more_routes": len(cards) - len(worst),
        "lately": span(LATELY_S) + ("" if is_live else " of the load"),
        "services": [] if state.is_secret else _services(state),
        "alerts": _alerts(state.own, now_s),
    }


def route_cards(own: OwnSystem, end_s: float) -> list[dict[str, Any]]:
    return [_card(name, history, end_s) for name, history in sorted(own.routes.items())]


def _card(name: str, history: RouteHistory, end_s: float) -> dict[str, Any]:
    counts = [count for at_s, count in history.seconds if at_s > end_s - LATELY_S - DELAY_S]
    good, bad = sum(count.good for count in counts), sum(count.bad for count in counts)
    share = good / (good + bad) if counts else None
    mean_ms = sum(count.good_ms for count in counts) / good if good else None
    is_slow = mean_ms is not None and mean_ms > max(1000 * SLOW_S, TIMES_BEST * history.best_ms)
    waiting = _waiting(history, end_s)
    return {
        "name": name,
        "share": shown(share),
        "tone": "warn" if (is_slow or waiting) and not bad else tone_of(share),
        "is_work": is_work(name),
        "waiting": waiting,
        "failed": bad,
        "latency": milliseconds(mean_ms) if good else "",
        "is_slow": is_slow,
        "error": next((count.error for count in reversed(counts) if count.error), ""),
    }


def _waiting(history: RouteHistory, end_s: float) -> str:
    if history.backlog is None:
        return ""
    at_s, backlog = history.backlog
    if at_s <= end_s - 2 * DELAY_S or not backlog.is_unusual(history.usual_wait_s):
        return ""
    # Overdue writes are not read again, so workers that catch up may have done some of them.
    return f"up to {counted(backlog.writes, 'write waits', 'writes wait')}, for up to {span(backlog.waited_s)}"


def _services(state: PageState) -> list[dict[str, Any]]:
    roles: dict[str, list[dict[str, str]]] = {}
    for node in state.nodes:
        roles.setdefault(node.role, []).append(_node(state, node))
    return [{"name": role, "nodes": nodes} for role, nodes in roles.items()]


def _node(state: PageState, node: NodeInfo) -> dict[str, str]:
    mark, words = "unasked", []
    if node.name in state.up:
        mark = "on" if state.up[node.name] else "cut"
    if mark == "cut":
        words.append(state.troubles.get(node.name, "unhealthy"))
    if node.name in state.leaders.values():
        words.append("leads")
    words += [f"fault: {fault.kind}" for fault in state.active_faults() if node.name in fault.targets]
    zone = f"zone {node.az}" if node.az not in ("", node.name) else ""
    return {"name": node.name, "mark": mark, "words": "; ".join(words), "zone": zone}


def _alerts(own: OwnSystem, now_s: float) -> dict[str, Any] | None:
    if own.watched is None:
        return None
    active = sorted(own.alerts.values(), key=lambda alert: (alert.state != "firing", alert.name))[:CARDS_MAX]
    quiet = sorted({rule.name for rule in own.watched.rules} - {alert.name for alert in own.alerts.values()})
    return {
        "active": [_alert(own, alert, now_s) for alert in active],
        "more_active": len(own.alerts) - len(active),
        "quiet": quiet[:QUIET_NAMED_MAX],
        "more_quiet": len(quiet[QUIET_NAMED_MAX:]),
        "is_blind": own.is_blind,
        "is_watching": own.is_watching,
    }


def _alert(own: OwnSystem, alert: ActiveAlert, now_s: float) -> dict[str, str]:
    assert own.watched is not None
    muted = alert.alertmanager if own.watched.is_paging(alert.name, alert.labels) else "not-paging"
    notes = [f"for {span(now_s - alert.since_s)}"] if own.is_watching else ["when last seen"]
    if muted in MUTED:
        notes.append(f"it {MUTED[muted]}")
    is_loud = alert.state == "firing" and muted not in MUTED
    return {
        "name": alert.name,
        "state": alert.state,
        "tone": "failed" if is_loud else "unknown",
        "labels": ", ".join(f"{label}={value}" for label, value in alert.labels.items()),
        "note": "; ".join(notes),
    }
