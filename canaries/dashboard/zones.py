"""Chooses the zones or endpoints that get a card on the dashboard, and adds their details to the cards. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from msgspec import to_builtins

from blackstart._shared.phrases import ago
from canaries.dashboard.recent import Lately
from canaries.dashboard.state import PageState
from canaries.model.counts import CANARIES, Labels
from reports.judges.metrics import percentile
from reports.render.picture.shares import milliseconds, shown, tone_of
from reports.render.picture.zones import ZoneCard

CARDS_MAX: Final = 24


def zone(state: PageState, card: ZoneCard, lately: Lately, now_s: float, *, watched: bool) -> dict[str, Any]:
    """Data of a zone's card in the picture, with what the page adds about its endpoint."""
    az, says = card.az, list(card.says)
    if watched and az in state.read_only:
        says.append("reads only: not allowed to write")
    return {
        **to_builtins(card),
        "says": says,
        "url": state.urls.get(az, ""),
        "about": about(state, az),
        "steps": steps(state, az, lately) if watched else [],
        "certificate": certificate(state, az, now_s),
    }


def most_troubled(state: PageState, zones: Sequence[str], lately: Lately) -> list[str]:
    """All zones or endpoints; of too many for a page, those with an alarm, and then the least available."""
    if len(zones) <= CARDS_MAX:
        return list(zones)
    alarmed = {alarm.az for alarm in state.firing()}
    return sorted(zones, key=lambda az: (az not in alarmed, lately.window.of_zone(az) or 0.0))[:CARDS_MAX]


def steps(state: PageState, name: str, lately: Lately) -> list[dict[str, str]]:
    """A row for each step of a journey or a client."""
    labels = state.services.steps.get(name, {})
    rows = []
    for op, label in labels.items() if len(labels) > 1 else ():
        counts = [second.steps[name, op] for second in lately.seconds if (name, op) in second.steps]
        times = [ms for count in counts for ms in count.times_ms]
        share = len(times) / sum(count.sent for count in counts) if counts else None
        median = milliseconds(percentile(times, 0.5))
        rows.append({"name": op, "label": label, "share": shown(share), "tone": tone_of(share), "p50": median})
    return rows


def certificate(state: PageState, name: str, now_s: float) -> str:
    """How long an endpoint's certificate is still valid; empty without one."""
    if name not in state.services.certificates or state.zero_wall is None:
        return ""
    return ago(max(0.0, state.services.certificates[name] - state.zero_wall - now_s))


def about(state: PageState, name: str) -> list[str]:
    """Display labels for an endpoint's service and zone, as configured in the watch file."""
    known = (labels for reading in state.readings if reading.source == CANARIES for labels in reading.counts)
    labels = next((labels for labels in known if labels.endpoint == name), Labels())
    return [f"{what} {value}" for what, value in (("service", labels.service), ("zone", labels.az)) if value]
