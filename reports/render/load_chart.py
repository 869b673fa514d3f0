"""Builds the report's detailed chart of a run's load over time, and the figures that its tooltip shows."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

import msgspec
from markupsafe import Markup

from reports import canaries, wording
from reports.checkers.application_writes import NAME as JOURNEY
from reports.render import charts
from reports.render.charts import Bin, LabelledSpan
from reports.render.layout import html
from reports.render.run import ReportedRun
from reports.rundir import Event


def load_chart(run: ReportedRun) -> Markup:
    evidence, zones = run.evidence, _zones(run)
    labels = {az: "all routes" if run.has_routes else run.zone_label(az) for az in zones}
    columns = _columns(run, zones)
    drawing = charts.timeline(
        columns,
        run.axis,
        _faults(run),
        _phases(evidence.events, run.axis.end_s),
        _redundancy(evidence.events, evidence.seconds),
        [event["t"] for event in evidence.events if event.get("event") == "leader" and event.get("node")],
        zones,
        _alarms(run),
        host=evidence.host,
        labels=labels if run.plan.foreign else None,
    )
    for column in columns:  # the tooltip prints these keys
        column.zones = {labels[az]: share for az, share in column.zones.items()}
    return html(
        "sections/load-chart",
        run=run,
        drawing=Markup(drawing),
        columns=msgspec.to_builtins(columns),
        has_losses=any(column.lost for column in columns),
    )


def _zones(run: ReportedRun) -> list[str]:
    zones = {operation.az for operation in run.evidence.load}
    if run.plan.foreign:
        # Most of its services get no requests from the load, so their rows would be empty.
        zones.update(probe.endpoint_az for probe in run.evidence.probes)
    else:
        zones.update(node.az for node in run.plan.nodes if node.az)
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
        is_about_losses = check.name == "durability"
        if check.name == JOURNEY:
            is_about_losses = check.found == check.counts.get("lost", 0) + check.counts.get("never-finished", 0)
        if is_about_losses and check.result != "unknown":
            losses += check.found_at
    return losses


def _faults(run: ReportedRun) -> list[LabelledSpan]:
    spans = []
    for fault in run.injected:
        label = f"{fault.name} ({fault.kind}, {wording.place_in(run.plan, fault.targets)})"
        end_s = fault.healed_s or run.evidence.seconds
        spans.append(LabelledSpan(label, fault.injected_s or 0.0, end_s, fault.kind, lasting=fault.healed_s is None))
    return spans


def _alarms(run: ReportedRun) -> list[LabelledSpan]:
    end_s = run.evidence.seconds
    return [LabelledSpan(alarm.name, alarm.fired_s, alarm.cleared_s or end_s, "alarm") for alarm in run.verdict.alarms]


def _phases(events: Sequence[Event], end_s: float) -> list[LabelledSpan]:
    begins_s: dict[str, float] = {}
    spans = []
    for event in events:
        if event.get("event") != "phase":
            continue
        name = str(event.get("phase"))
        if event.get("state") == "begin":
            begins_s[name] = event["t"]
        elif name in begins_s:
            spans.append(LabelledSpan(name, begins_s.pop(name), event["t"]))
    spans += [LabelledSpan(name, begin_s, end_s) for name, begin_s in begins_s.items()]
    return sorted(spans, key=lambda span: span.begin_s)


def _redundancy(events: Sequence[Event], end_s: float) -> list[LabelledSpan]:
    states = [event for event in events if event.get("event") == "redundancy"]
    spans = []
    for state, following in pairwise([*states, {"t": end_s}]):
        label, css = "all partitions have three replicas", "s-full"
        if not state.get("full"):
            below, groups = state.get("below", "?"), state.get("groups", "?")
            label, css = f"{below} of {groups} partitions have fewer than three replicas", "s-below"
        spans.append(LabelledSpan(label, state["t"], following["t"], css))
    return spans
