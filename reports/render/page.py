"""Renders a run's ``report.html``: one self-contained file that opens offline, for reviews and on-call debugging."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import msgspec
from jinja2 import Environment, FileSystemLoader, StrictUndefined
from markupsafe import Markup

from reports import canaries, metrics, wording
from reports.checkers.evidence import WORDS
from reports.checkers.registry import checks
from reports.figures import recovery_step
from reports.judge import Evidence
from reports.phrases import counted, latency, percent, seconds, span
from reports.render import again, alerts, anomaly, chain, charts, ledger, logs
from reports.render.charts import Axis, LabelledSpan
from reports.render.review import review
from reports.rundir import CheckResult, Event, FaultRecord, Finding, NodeInfo, Plan, Verdict

EVENTS_MAX = 400
"""Rows of the event log in the page; the file beside it has all."""

ROUTES_MAX = 20
"""Rows of the availability table: a locustfile with ids in its URLs has thousands of routes."""

TEMPLATES = Path(__file__).parent / "templates"


VERDICT_WORDS = {
    "passed": "Passed",
    "failed": "Failed",
    "aborted": "Aborted",
    "interrupted": "Interrupted",
    "invalid": "Invalid",
}


@dataclass(frozen=True, slots=True)
class Tile:
    """A headline metric in the report: its label, value, a note for comparison, and a tone (good, bad, plain)."""

    label: str
    figure: str
    note: str = ""
    tone: str = "plain"


@cache
def environment() -> Environment:
    """The Jinja environment for report pages; cached, because compiling templates takes longer than rendering."""
    environment = Environment(
        loader=FileSystemLoader(TEMPLATES),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters["seconds"] = _seconds
    environment.filters["percent"] = percent
    environment.filters["latency"] = latency
    environment.filters["span"] = span
    environment.globals["counted"] = counted
    environment.filters["wrappable"] = _wrappable
    return environment


def render(evidence: Evidence, verdict: Verdict) -> str:
    plan = evidence.plan
    skipped = [c for c in verdict.checks if c.result == "skipped" and (c.name in plan.checks or not plan.foreign)]
    verdict = verdict.for_display()
    each = metrics.timeline(evidence.load, evidence.skipped, evidence.start_ns)
    drawing, columns, axis = _drawing(evidence, verdict, each)
    # The chains are drawn. They are also matched by prefix, because older verdicts word them differently.
    drawn = (*wording.chains(verdict), *(f"{recovery.fault} → " for recovery in verdict.recovery))
    return (
        environment()
        .get_template("report.html.j2")
        .render(
            plan=plan,
            verdict=verdict,
            word=VERDICT_WORDS[verdict.verdict],
            headline=(verdict.why or [""])[0],
            reasons=[why for why in verdict.why[1:] if not why.startswith(drawn)],
            tiles=_tiles(verdict, plan),
            chains=chain.pictures(verdict, plan, evidence.system),
            review=review(evidence, verdict, each),
            alert_pictures=alerts.pictures(verdict),
            alerts_before=alerts.before(verdict.alerts.before if verdict.alerts else []),
            drawing=Markup(drawing),
            columns=columns,
            host_sampled=bool(evidence.host),
            system_sections=evidence.system.sections(verdict, axis),
            ranges=evidence.system.key_ranges(),
            ledger=ledger.rows(verdict.damage),
            ledger_figure=Markup(ledger.figure(verdict.damage, evidence.seconds)),
            checks=[_check(check) for check in verdict.checks if check.result != "skipped"],
            models=[model for check in verdict.checks for model in check.models],
            anomalies=[anomaly.picture(found) for check in verdict.checks if check.models for found in check.findings],
            logs=logs.excerpts(evidence, verdict),
            skipped=skipped,
            routes=wording.has_routes(verdict),
            zone_label=lambda az: _zone_label(az, plan),
            availability=_availability(evidence, verdict),
            words=WORDS,
            places=_places(plan, verdict.faults),
            fault_place={fault.name: wording.place_in(plan, fault.targets) for fault in verdict.faults},
            sections=[(it["title"], it["lines"]) for it in evidence.events if it["event"] == "section"],
            shared=plan.shared,
            not_tested=plan.not_tested,
            events=_event_rows(evidence.events),
            events_total=len(evidence.events),
            play_again=again.play_again(evidence.run, plan),
            judge_again=again.judge_again(evidence.run),
            problems=[str(p) for p in evidence.history.problems] + evidence.event_problems,
            style=style("report.css", "chain.css"),
            script=Markup((TEMPLATES / "report.js").read_text()),
        )
    )


def style(*files: str) -> Markup:
    """Concatenate ``base.css`` and the given style sheets, for inlining in a page."""
    return Markup("".join((TEMPLATES / name).read_text() for name in ("base.css", *files)))


def _zone_label(az: str, plan: Plan) -> str:
    return az if plan.foreign and az not in wording.declared_zones(plan.nodes) else f"zone {az}"


def _availability(evidence: Evidence, verdict: Verdict) -> list[tuple[str, float]]:
    """Rows of the availability table: by route, worst first, or else by zone, operation and endpoint."""
    if wording.has_routes(verdict):
        sent = Counter(request.key for request in evidence.load)
        good = Counter(request.key for request in evidence.load if metrics.is_good(request))
        routes = sorted(sent, key=lambda route: (good[route] / sent[route], route))
        rows = [(route, good[route] / sent[route]) for route in routes[:ROUTES_MAX]]
        if rest := routes[ROUTES_MAX:]:
            rows.append((counted(len(rest), "other route"), sum(good[r] for r in rest) / sum(sent[r] for r in rest)))
        return rows
    shares, routers = verdict.availability, {}
    if evidence.plan.foreign:
        declared = wording.declared_zones(evidence.plan.nodes)
        rows = [(f"through zone {az}", share) for az, share in shares.by_az.items() if az in declared]
    else:
        routers = {probe.endpoint: f"the router of zone {probe.endpoint_az}" for probe in evidence.probes}
        rows = [(f"clients in zone {az}", share) for az, share in shares.by_az.items()]
    rows += [(WORDS.get(name, name), share) for name, share in shares.by_operation.items()]
    return rows + sorted((f"through {routers.get(url, url)}", share) for url, share in shares.by_endpoint.items())


def _seconds(value: float | None) -> str:
    return "–" if value is None else seconds(value)


def _wrappable(text: str) -> Markup:
    """Escape text as HTML and insert ``<wbr>`` after punctuation, so that long identifiers can wrap."""
    return Markup("").join(
        Markup.escape(part) + Markup("<wbr>") if part in "-_/#.:" else part
        for part in re.split(r"([-_/#.:])", text)
        if part
    )


def _drawing(
    evidence: Evidence, verdict: Verdict, each: Sequence[metrics.Second]
) -> tuple[str, list[dict[str, Any]], Axis]:
    plan = evidence.plan
    # Most services of an external system get no requests from the load, so their rows would be empty.
    served = {p.endpoint_az for p in evidence.probes} if plan.foreign else {node.az for node in plan.nodes if node.az}
    zones = sorted(served | {o.az for o in evidence.load})
    labels = {az: "all routes" if wording.has_routes(verdict) else _zone_label(az, plan) for az in zones}
    first = next((n for n, second in enumerate(each) if second.sent or second.skipped), 0)
    begin, end = max(0, first - 2), max(len(each) + 2, first + 10)
    if not each and not evidence.probes:
        end = max(end, math.ceil(evidence.seconds))  # a run that came to nothing: its phases are what there is to see
    injected = [fault.injected_s for fault in verdict.faults if fault.injected_s is not None]
    if injected:
        begin = min(begin, max(0, int(min(injected)) - 2))
    restored = [f.healed_s for f in verdict.faults if f.healed_s is not None]
    end = max([end, *(int(moment) + 3 for moment in restored)])
    axis = Axis(begin, end)
    columns = charts.bins(each, begin, end, zones)
    width = columns[1].begin_s - columns[0].begin_s if len(columns) > 1 else end - begin
    seen = canaries.strip(evidence.probes, evidence.run.start_boot_s, begin, width, len(columns))
    for column, shares in zip(columns, seen, strict=True):
        column.canaries = shares
    drawing = charts.timeline(
        columns,
        axis,
        _fault_windows(verdict.faults, plan, evidence.seconds),
        _phases(evidence, axis.end_s),
        _redundancy(evidence.events, evidence.seconds),
        _leader_changes(evidence.events),
        zones,
        _alarms(verdict, evidence.seconds),
        host=evidence.host,
        labels=labels if plan.foreign else None,
    )
    for column in columns:  # the tooltip prints these keys
        column.zones = {labels[az]: share for az, share in column.zones.items()}
    return drawing, [msgspec.to_builtins(column) for column in columns], axis


def _fault_windows(faults: Sequence[FaultRecord], plan: Plan, end_s: float) -> list[LabelledSpan]:
    return [
        LabelledSpan(
            f"{fault.name} ({fault.kind}, {wording.place_in(plan, fault.targets)})",
            fault.injected_s,
            end_s if fault.healed_s is None else fault.healed_s,
            fault.kind,
            lasting=fault.healed_s is None,
        )
        for fault in faults
        if fault.injected_s is not None
    ]


def _alarms(verdict: Verdict, end_s: float) -> list[LabelledSpan]:
    return [
        LabelledSpan(alarm.name, alarm.fired_s, end_s if alarm.cleared_s is None else alarm.cleared_s, "alarm")
        for alarm in verdict.alarms
    ]


def _phases(evidence: Evidence, end_s: float) -> list[LabelledSpan]:
    began: dict[str, float] = {}
    windows = []
    for event in evidence.events:
        if event.get("event") == "phase":
            name = str(event.get("phase"))
            if event.get("state") == "begin":
                began[name] = event["t"]
            elif name in began:
                windows.append(LabelledSpan(name, began.pop(name), event["t"]))
    windows.extend(LabelledSpan(name, since, end_s) for name, since in began.items())
    return sorted(windows, key=lambda w: w.begin_s)


def _redundancy(events: Sequence[Event], end_s: float) -> list[LabelledSpan]:
    states = [e for e in events if e.get("event") == "redundancy"]
    ends = [*(e["t"] for e in states[1:]), end_s][: len(states)]
    return [
        LabelledSpan(
            "all partitions have three replicas"
            if e.get("full")
            else f"{e.get('below', '?')} of {e.get('groups', '?')} partitions have fewer than three replicas",
            e["t"],
            until,
            "s-full" if e.get("full") else "s-below",
        )
        for e, until in zip(states, ends, strict=True)
    ]


def _leader_changes(events: Sequence[Event]) -> list[float]:
    return [e["t"] for e in events if e.get("event") == "leader" and e.get("node")]


def _tiles(verdict: Verdict, plan: Plan) -> list[Tile]:
    load, noun = verdict.load, "requests" if wording.has_routes(verdict) else "operations"
    durability = next((c for c in verdict.checks if c.name == "durability"), None)
    tiles = []
    regions = next((c for c in verdict.checks if c.name == "regions" and c.result in ("ok", "failed")), None)
    if regions is not None:
        after = f"after {regions.looked_at:,} acknowledged writes"
        tiles.append(Tile("Items wrong in a region", f"{regions.found:,}", after, "bad" if regions.found else "good"))
    elif durability is not None:
        known = durability.result in ("ok", "failed")
        tone = {"ok": "good", "failed": "bad"}.get(durability.result, "plain")
        cost = f"; {latency(1000 * durability.lost_s)} of writes" if durability.lost_s else ""
        tiles.append(
            Tile(
                "Acknowledged writes lost",
                f"{durability.found:,}" if known else "?",
                f"of {durability.looked_at:,}{cost}" if known else "not known",
                tone,
            )
        )
    if verdict.availability.overall is not None:
        tiles.append(Tile(f"Successful {noun}", percent(verdict.availability.overall), wording.failures(verdict)))
    tiles += _recovery_tiles(verdict, plan)
    if load.per_second is not None:
        tiles.append(
            Tile(
                f"Successful {noun} per second",
                f"{load.per_second:,.0f}",
                f"{load.offered_per_second or 0:,.0f} offered, {load.skipped:,} not sent",
            )
        )
    if load.p99_ms is not None:
        tiles.append(Tile("99th percentile latency", latency(load.p99_ms), f"median {latency(load.p50_ms or 0)}"))
    return tiles


def _recovery_tiles(verdict: Verdict, plan: Plan) -> Iterator[Tile]:
    label = "Longest time without writes"
    if stopped := [r.writes_stopped_s for r in verdict.recovery if r.writes_stopped_s is not None]:
        yield Tile(label, seconds(max(stopped)), "in any part of the key space")
    elif not plan.foreign:
        yield Tile(label, "–", recovery_step("writes", "never stopped", verdict).text)
    if not plan.foreign:
        label, (after_s, text) = "Redundancy back after", recovery_step("copies", "never lost", verdict)
        yield Tile(label, text, "from injection") if after_s and after_s < math.inf else Tile(label, "–", text)


def _title_and_meaning(name: str) -> tuple[str, str]:
    if name in checks():
        return checks()[name].title, checks()[name].meaning
    if name == "recovered":  # it is made during the run, and so is in no registry
        return (
            "The system recovered",
            "Every node runs and passes its health check, if it has one, "
            "and each role with a leader probe has a leader.",
        )
    if "." in name:  # a plug-in
        return name, ""
    return name.replace("_", " ").capitalize(), ""


def _check(check: CheckResult) -> dict[str, Any]:
    title, meaning = _title_and_meaning(check.name)
    if check.name == "durability" and check.result == "ok" and check.found:
        title, meaning = "Losses stayed within the promised window", ""
    return {"it": check, "title": title, "meaning": meaning, "findings": [_finding(f) for f in check.findings]}


_SHOWN_FIRST = ("operation", "op", "key", "value", "observed", "outcome", "invoked_s", "ended_s")


def _finding(found: Finding) -> dict[str, Any]:
    """A finding as a sentence, its facts, and the facts of related operations."""
    if "operations" in found and "anomaly" in found:  # it is drawn in a section of its own
        return {"what": f"{found['anomaly']}: {found['what']}", "facts": []}
    related = found.get("related") or []
    return {"what": found.get("what", ""), "facts": [_facts(found), *(_facts(other) for other in related)]}


def _facts(found: Finding) -> list[tuple[str, str]]:
    names = [name for name in _SHOWN_FIRST if name in found]
    names += [name for name in found if name not in names and name not in ("what", "related", "writer")]
    return [(name.removesuffix("_s").replace("_", " "), _fact(name, found[name])) for name in names]


def _fact(name: str, value: Any) -> str:
    if name.endswith("_s"):
        return "never" if value is None else f"{value:.3f} s"
    if value is None:
        return "no item" if name == "observed" else "–"
    return ", ".join(map(str, value)) if isinstance(value, list) else str(value)


def _places(plan: Plan, faults: Sequence[FaultRecord]) -> list[dict[str, Any]]:
    """Group the nodes by zone and rack for the report's topology view, marking the targets of faults."""
    hit = {target for fault in faults if fault.injected_s is not None for target in fault.targets}
    zones: dict[str, dict[str, list[NodeInfo]]] = {}
    declared = wording.declared_zones(plan.nodes)
    for node in plan.nodes:
        az = node.az if node.az in declared else ""
        zones.setdefault(az, {}).setdefault(node.rack or ("" if plan.foreign else "outside"), []).append(node)
    return [
        {
            "az": az,
            "racks": [
                {"name": rack, "nodes": [{"it": n, "hit": n.name in hit} for n in nodes]}
                for rack, nodes in sorted(racks.items())
            ],
        }
        for az, racks in sorted(zones.items())
    ]


_QUIET = {"t", "boot", "wall", "event"}


def _event_rows(events: Sequence[Event]) -> list[dict[str, str]]:
    """Build the rows of the report's event log, without load, status and heat events; a long log loses its middle."""
    rows = []
    for event in events:
        if event.get("event") in ("load", "status", "heat"):
            continue
        fields = {name: value for name, value in event.items() if name not in _QUIET}
        text = "  ".join(f"{name}={_short(value)}" for name, value in fields.items())
        rows.append({"t": f"{event['t']:.2f}", "event": str(event.get("event", "?")), "text": text})
    if len(rows) > EVENTS_MAX:
        rows = rows[: EVENTS_MAX // 2] + rows[-EVENTS_MAX // 2 :]
    return rows


def _short(value: Any) -> str:
    text = ",".join(map(str, value)) if isinstance(value, list) else str(value)
    return text if len(text) <= 160 else text[:157] + "..."
