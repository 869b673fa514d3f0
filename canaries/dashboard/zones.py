"""Builds the dashboard's card for each zone or endpoint, with the status of its nodes. Pure."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, Final

from canaries.alarms.availability import Window
from canaries.dashboard.recent import Lately
from canaries.dashboard.state import PageState
from canaries.dashboard.words import (
    milliseconds,
    shown,
    tone_of,
)
from canaries.sources.counts import CANARIES, Labels
from reports.metrics import percentile
from reports.phrases import ago, span
from reports.render.picture.state import DARK
from reports.rundir import NodeInfo

CARDS_MAX: Final = 24
UNANSWERED_S: Final = 5.0
"""A router is silent once it leaves a probe unanswered so long after its last answer, however long windows are."""
STRUCK: Final = {
    "power-off": "dark",
    "disk-lost": "dark",
    "pause": "frozen",
    "hang": "frozen",
    "partition": "cut off",
    "disk-full": "full",
    "bit-rot": "damaged",
    "drain": "drained",
}
"""Node label for each fault, most severe first; only the most severe is shown."""


def zone(state: PageState, az: str, lately: Lately, now_s: float, *, watched: bool) -> dict[str, Any]:
    """Data of a zone's dashboard card: its availability (only if ``watched``), alarm, racks and nodes."""
    window, judged = lately.window, watched and not state.canaries_ended
    times = sorted(ms for second in lately.seconds for ms in second.probe_ms.get(az, ()))
    error_s, error = state.errors.get(az, (-math.inf, ""))
    share, own = window.of_zone(az), window.of_canary(az)
    alarm = next((alarm for alarm in state.firing() if alarm.az == az), None) if judged else None
    nodes = [node for node in state.nodes if node.az == az]
    racks: dict[str, list[dict[str, Any]]] = {}
    for node in nodes:
        racks.setdefault(node.rack or "no rack", []).append(node_row(state, node, window, watched=judged))
    hit = [fault for fault in state.active_faults() if any(node.name in fault.targets for node in nodes)]
    says = [f"{fault.name}, for {span(now_s - (fault.injected_s or now_s))}" for fault in hit[:2]]
    if not says and alarm is not None and alarm.since_s is not None:
        says = [f"alarm for {span(now_s - alarm.since_s)}"]
    if az in state.read_only:
        says.append("reads only: not allowed to write")
    return {
        "az": az,
        "share": shown(share) if watched else "–",
        "last": shown(share),
        "tone": "none" if not watched else "bad" if alarm else tone_of(share),
        "alarm": alarm is not None,
        "says": says if watched else [],
        "canary": shown(own),
        "url": state.urls.get(az, ""),
        "about": about(state, az),
        "steps": steps(state, az, lately) if watched else [],
        "certificate": certificate(state, az, now_s),
        "latency": [milliseconds(percentile(times, share)) for share in (0.5, 0.99)] if times else [],
        "error": error if error_s >= window.begin_s else "",
        "racks": [{"name": name, "nodes": rack} for name, rack in sorted(racks.items())],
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


def node_row(state: PageState, node: NodeInfo, window: Window, *, watched: bool) -> dict[str, Any]:
    """Data of a node's dashboard row: role, status label, colour-independent mark, groups led and release."""
    word, mark = condition(state, node, window)
    if not word and node.name in state.drained:
        word = "drained"
    if not watched and mark == "on":
        mark = "unasked"
    leads = state.leads().get(node.name, 0) if watched else 0
    runs = state.deployed.runs
    release = runs[node.name] if runs.get(node.name) == state.deployed.release and len({*runs.values()}) > 1 else ""
    return {"name": node.name, "role": node.role, "word": word, "mark": mark, "leads": leads, "release": release}


def condition(state: PageState, node: NodeInfo, window: Window) -> tuple[str, str]:
    """A node's status label and mark for the dashboard. The mark is ``on`` only if the node is known to answer."""
    order = list(STRUCK)
    hit = [fault for fault in state.active_faults() if node.name in fault.targets]
    fault = min(hit, key=lambda one: order.index(one.kind) if one.kind in order else len(order), default=None)
    if fault is not None:
        return STRUCK.get(fault.kind, fault.kind), "dark" if fault.kind == DARK else "cut"
    if node.name in state.deployed.restarting:
        return "restarting", "cut"
    if node.name in state.died:
        return "ended", "dark"
    return {True: ("", "on"), False: ("silent", "cut"), None: ("", "unasked")}[answers(state, node, window)]


def answers(state: PageState, node: NodeInfo, window: Window) -> bool | None:
    """Whether a node responds to status polls or canary probes; None if nothing monitors it."""
    if node.name in state.up:
        return state.up[node.name]
    peers = [peer for peer in state.nodes if peer.role == node.role]
    # Only changes are told: of a node that was dead from the start, nothing but that its peers came up.
    if any(peer.name in state.first_up for peer in peers):
        return False
    only_router = node.role == "router" and [peer for peer in peers if peer.az == node.az] == [node]
    if not only_router or window.of_zone(node.az) is None:
        return None
    failed_s, _ = state.errors.get(node.az, (-math.inf, ""))
    return failed_s < state.answered_s.get(node.az, -math.inf) + UNANSWERED_S


def ailing(state: PageState, window: Window) -> list[str]:
    """Nodes that are known not to work."""
    return [node.name for node in state.nodes if condition(state, node, window)[0]]
