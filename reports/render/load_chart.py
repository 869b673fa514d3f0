"""Builds the lanes of the report's section on the load, and the figures that the timelines' tooltip shows.

They add to the general timeline, which has the faults, the throughput, the alarms and the leaders.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

import msgspec
from markupsafe import Markup

from blackstart._shared.phrases import capitalised, whole_percent
from reports.judges import canaries
from reports.judges.lost_writes import lost_in
from reports.judges.pressure import SHARE_MAX
from reports.render import charts, lanes
from reports.render.charts import Axis, Bin
from reports.render.lanes import Bar, Key, Lane, Level, Shape, Timeline
from reports.render.layout import html
from reports.render.run import ReportedRun
from reports.rundir import Event
from reports.rundir.events import events_of, is_a
from reports.rundir.host import HostSample
from reports.rundir.vocabulary.database import RedundancyEvent
from reports.rundir.vocabulary.game_days import LeaderEvent, PhaseEvent

KEYS = {
    "series-0": "median",
    "series-1": "99th percentile",
    "s-full": "all succeeded",
    "s-high": "99 % or more",
    "s-mid": "90 % or more",
    "s-low": "half or more",
    "s-dead": "less than half",
    "s-none": "nothing was sent, which is not the same as zero",
    "cpu-other": "other processes and steal time",
    "cpu-unattributed": "unattributed",
    "cpu-own": "this run",
    "replicated": "all partitions have three durable replicas",
    "s-below": "some have fewer",
    "election": "a new leader",
}
"""What each kind of mark means. The legend has those that are drawn."""


def load_chart(run: ReportedRun) -> Markup:
    zones = _zones(run)
    columns = _columns(run, zones)
    timeline = _timeline(run, zones, columns)
    for column in columns:  # the tooltip prints these keys
        column.zones = {_load_label(run, az): share for az, share in column.zones.items()}
    return html("sections/load-chart", run=run, drawing=timeline, columns=msgspec.to_builtins(columns))


def _timeline(run: ReportedRun, zones: Sequence[str], columns: Sequence[Bin]) -> Timeline:
    axis, events = run.axis, run.evidence.events
    rows = [
        *_phases(axis, events),
        *_latency(axis, columns),
        *_host(axis, run.evidence.host),
        *_success_rates(run, zones, columns),
        *_canaries(run, zones, columns),
        *_redundancy(axis, events),
    ]
    drawn = {bar.kind for lane in rows for bar in lane.bars}
    drawn.update(shape.kind.removeprefix("series ") for lane in rows for shape in lane.shapes)
    keys = [Key(kind, text) for kind, text in KEYS.items() if kind in drawn]
    shades = [lanes.bar(axis, "shade", fault.injected_s or 0.0, fault.healed_s) for fault in run.injected]
    return Timeline(rows, lanes.ticks(axis), shades, keys, title="The load and the canaries", axis=axis)


def _load_label(run: ReportedRun, az: str) -> str:
    if run.has_routes:
        return "all routes"
    return run.zone_label(az)


def _zones(run: ReportedRun) -> list[str]:
    zones = {operation.az for operation in run.evidence.load}
    if run.traits.has_own_clients:
        zones.update(node.az for node in run.plan.nodes if node.az)
    else:
        # Most of its services get no requests from the load, so their rows would be empty.
        zones.update(probe.endpoint_az for probe in run.evidence.probes)
    return sorted(zones)


def _columns(run: ReportedRun, zones: Sequence[str]) -> list[Bin]:
    begin_s, end_s = int(run.axis.begin_s), int(run.axis.end_s)
    columns = charts.bins(run.seconds, begin_s, end_s, zones, _losses(run))
    width_s = columns[1].begin_s - columns[0].begin_s  # the axis has room for several
    probed = canaries.strip(run.evidence.probes, run.evidence.run.start_boot_s, begin_s, width_s, len(columns))
    for column, shares in zip(columns, probed, strict=True):
        column.canaries = shares
    return columns


def _losses(run: ReportedRun) -> list[tuple[float, int]]:
    losses = []
    for check in run.verdict.checks:
        is_about_losses = check.found and check.found == lost_in(check)
        if is_about_losses and check.result != "unknown":
            losses += check.found_at
    return losses


def _phases(axis: Axis, events: Sequence[Event]) -> Iterator[Lane]:
    begins_s: dict[str, float] = {}
    bars = []
    for event in events_of(PhaseEvent, events):
        name = str(event.get("phase"))
        if event.get("state") == "begin":
            begins_s[name] = event["t"]
        elif name in begins_s:
            bars.append(lanes.bar(axis, "phase", begins_s.pop(name), event["t"], name))
    bars += [lanes.bar(axis, "phase", begin_s, None, name) for name, begin_s in begins_s.items()]
    if visible := [bar for bar in bars if bar.width]:
        yield Lane("Phases", bars=visible)


def _latency(axis: Axis, columns: Sequence[Bin]) -> Iterator[Lane]:
    width_s = columns[1].begin_s - columns[0].begin_s
    answered = [column for column in columns if column.p50 and column.p99]
    if not answered:
        return
    medians = [(column.begin_s + width_s / 2, column.p50 or 0.0) for column in answered]
    slowest = [(column.begin_s + width_s / 2, column.p99 or 0.0) for column in answered]
    shapes, scale = lanes.lines(axis, [medians, slowest], logarithmic=True, step_s=width_s)
    yield Lane("Latency", "tall", shapes=shapes, note="counted from the intended send time", levels=scale.levels("ms"))


def _host(axis: Axis, samples: Sequence[HostSample]) -> Iterator[Lane]:
    """The host's CPU use, stacked, with the share that can affect the verdict at the bottom."""
    if not samples:
        return
    # Each layer is drawn from the bottom, over the taller one before it.
    layers = {
        "cpu-own": [sample.other + sample.steal + sample.unattributed + sample.own for sample in samples],
        "cpu-unattributed": [sample.other + sample.steal + sample.unattributed for sample in samples],
        "cpu-other": [sample.other + sample.steal for sample in samples],
    }
    shapes = []
    for kind, shares in layers.items():
        path = f"M{100 * axis.share(samples[0].begin_s):.2f} 100"
        for sample, share in zip(samples, shares, strict=True):
            path += f"V{100 * (1 - min(share, 1.0)):.1f}H{100 * axis.share(sample.end_s):.2f}"
        shapes.append(Shape(kind, f"{path}V100z"))
    note = f"the line is the limit for other work, {whole_percent(SHARE_MAX)}"
    yield Lane("CPU of the host", "plot host", shapes=shapes, note=note, levels=[Level(100 * SHARE_MAX, "")])


def _success_rates(run: ReportedRun, zones: Sequence[str], columns: Sequence[Bin]) -> Iterator[Lane]:
    if not any(column.has_load for column in columns):
        return
    for az in zones:
        name = f"Clients in zone {az}"
        if not run.traits.has_own_clients:
            name = capitalised(f"{run.noun}s to {_load_label(run, az)}")
        yield Lane(name, bars=_strip(run.axis, [(column.begin_s, column.zones.get(az)) for column in columns]))


def _canaries(run: ReportedRun, zones: Sequence[str], columns: Sequence[Bin]) -> Iterator[Lane]:
    if not any(column.canaries for column in columns):
        return
    for az in zones:
        endpoint = run.zone_label(az)
        if run.traits.gateway:
            endpoint = f"{run.traits.gateway} {az}"
        shares = [(column.begin_s, column.canaries.get(az)) for column in columns]
        yield Lane(f"Canaries through {endpoint}", bars=_strip(run.axis, shares))


def _strip(axis: Axis, shares: Sequence[tuple[float, float | None]]) -> list[Bar]:
    """One bar for each run of columns whose success rates have the same colour."""
    runs = groupby(shares, key=lambda column: charts.share_class(column[1]))
    begins = [(next(columns)[0], kind) for kind, columns in runs]
    ends_s = [*(begin_s for begin_s, _ in begins[1:]), axis.end_s]
    return [lanes.bar(axis, kind, begin_s, end_s) for (begin_s, kind), end_s in zip(begins, ends_s, strict=True)]


def _redundancy(axis: Axis, events: Sequence[Event]) -> Iterator[Lane]:
    states = events_of(RedundancyEvent, events)
    bars = []
    for state, until_s in zip(states, [*(later["t"] for later in states[1:]), axis.end_s], strict=False):
        kind, tip = "replicated", KEYS["replicated"]
        if not state.get("full"):
            below, groups = state.get("below", "?"), state.get("groups", "?")
            kind, tip = "s-below", f"{below} of {groups} partitions have fewer than three replicas"
        bar = lanes.bar(axis, kind, state["t"], until_s)
        if bar.width:
            bars.append(bar._replace(tip=tip))
    for event in events:
        if is_a(event, LeaderEvent) and event.get("node") and axis.begin_s <= event["t"] <= axis.end_s:
            bars.append(lanes.bar(axis, "election", event["t"], event["t"])._replace(tip=f"{event['node']} leads"))
    if states:
        yield Lane("Redundancy", bars=bars)
    elif bars:
        yield Lane("New leaders", bars=bars, note="redundancy was not observed")
