"""Checks that canaries recorded their results accurately. One that hides errors makes every alarm worthless.

The records are compared with four independent facts:

- *a router without power cannot answer*: a good answer through it, while its zone was confirmed down, was made up;
- *a zone without power has no path*: so was any good answer of its canary, where the fault says that it cut that off;
- *turns*: a canary goes from endpoint to endpoint; one that it has left out, while it went on with the others, is one
  whose failures it does not record;
- *the load*: where all that the load sent through an endpoint failed, seconds before and seconds after a canary's turn
  there, the canary cannot have had good answers only.

The result is ``unknown`` where a record is incomplete or was changed: it has a long gap, differs from the totals that
its canary reported, or has rounds that no canary makes.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import cycle, pairwise
from operator import attrgetter
from typing import NamedTuple, get_args

from blackstart._shared.phrases import counted
from reports.judges.checkers.evidence import Check, History, result_with
from reports.judges.metrics import is_good, load_operations
from reports.rundir import CheckResult, Event, Finding, Plan, Probe, RunDir, read_events, read_probes
from reports.rundir.events import events_of, is_a
from reports.rundir.probes import ProbeOp
from reports.rundir.vocabulary.alarms import CanariesEvent, CanaryEvent, WindowEvent
from reports.rundir.vocabulary.game_days import FaultEvent

NAME = "canaries"
MARGIN_S = 0.3
"""Margin around an injection or revert, in which requests in flight may succeed."""
TURNS_MISSED_MAX = 3
"""Turns of one endpoint that a starved machine may cost a canary which goes on elsewhere."""
BESIDE_S = 2.5
"""A canary's turn is compared with the load's operations sent within this time of it."""
APART_S = 1.0
"""At least :data:`LOAD_MIN` operations must be this far before the turn, and as many after."""
LOAD_MIN, PROBES_MIN = 5, 4
STALL_S = 15.0
"""For so long, beyond one window and its grace, a starved canary may record nothing."""
ROUTER, POWER_OFF = "router", "power-off"


class DarkSpan(NamedTuple):
    """A period (run seconds) in which all routers of a zone were off; with ``cut_off``, its canary was isolated too."""

    zone: str
    fault: str
    begin_s: float
    end_s: float
    cut_off: bool = False


def check_run(run: RunDir, history: History) -> CheckResult:
    plan, probes = run.read_plan(), read_probes(run.canaries)[0]
    if plan.extra.get("canaries") and not probes:
        return CheckResult(name=NAME, result="unknown", why="the planned canaries recorded no probe")
    return check(probes, read_events(run.events)[0], plan, history, run.start_boot_s)


def check(
    probes: Sequence[Probe], events: Sequence[Event], plan: Plan, history: History, start_boot_s: float
) -> CheckResult:
    """Check the canaries' records against the faults, their schedule and the load."""
    of_canaries = events_of(CanariesEvent, events)
    if not of_canaries and not probes:
        return CheckResult(name=NAME, result="skipped", why="this run had no canaries")
    recording = {probe.az for probe in probes}
    zones = sorted(recording)
    if of_canaries and of_canaries[0].get("zones"):
        zones = list(map(str, of_canaries[0]["zones"]))
    dark = dark_times(events, plan)
    several = of_canaries[0].get("regions", {}).values() if of_canaries else ()
    regions = [(own, [probe for probe in probes if probe.az in own]) for own in several] or [(zones, list(probes))]
    findings = [
        *made_up(probes, dark, start_boot_s),
        *(finding for own, of_own in regions for finding in left_out(of_own, own, start_boot_s)),
        *contradicted(probes, history, start_boot_s),
    ]
    if findings:
        why = f"{counted(len(findings), 'finding')}: canary records contradict other evidence"
        return result_with(NAME, "failed", why, len(probes), findings)
    if silent := [zone for zone in zones if zone not in recording]:
        return result_with(NAME, "unknown", f"the canary of zone {', '.join(silent)} recorded nothing", len(probes))
    if not probes:
        return result_with(NAME, "unknown", "there is no probe on record", 0)
    if damage := next(damaged(probes, events), ""):
        return result_with(NAME, "unknown", damage, len(probes))
    facts = "their schedule and the load; no router lost power"
    if dark:
        facts = f"{counted(len(dark), 'router outage')}, their schedule and the load"
    why = f"{counted(len(probes), 'probe')} of {counted(len(zones), 'canary', 'canaries')} agree with {facts}"
    return result_with(NAME, "ok", why, len(probes))


def damaged(probes: Sequence[Probe], events: Sequence[Event]) -> Iterator[str]:
    """Signs that a canary's record has missing or extra probes."""
    by_state = {event.get("state"): event for event in events_of(CanariesEvent, events)}
    game_day = bool(events_of(WindowEvent, events))
    for az, own in sorted(_by_canary(probes).items()):
        record = f"the record of the canary of zone {az}"
        distinct = {(probe.key, probe.op, probe.boot) for probe in own}
        if len(distinct) < len(own):
            yield f"{record} has a probe twice"
        good = sum(probe.good for probe in own)
        for totals in events_of(CanaryEvent, events):
            if totals.get("az") == az and (totals["sent"], totals["good"]) != (len(own), good):
                yield f"{record} has {good} good probes of {len(own)}; it reported {totals['good']} of {totals['sent']}"
        if game_day and (key := _irregular_key(own)):
            yield f"{record} lacks a probe of the key {key}, or has them out of order"
        if "begin" in by_state and "end" in by_state:
            begin = by_state["begin"]
            gap_s = _longest_gap_s(own, begin["boot"], by_state["end"]["boot"])
            if gap_s > begin["window_s"] + begin["grace_s"] + STALL_S:
                yield f"{record} has no probe for {gap_s:.0f} s"


def _by_canary(probes: Iterable[Probe]) -> dict[str, list[Probe]]:
    """The probes of each zone's canary, in sending order."""
    by_zone: dict[str, list[Probe]] = {}
    for probe in sorted(probes, key=attrgetter("boot")):
        by_zone.setdefault(probe.az, []).append(probe)
    return by_zone


def _longest_gap_s(probes: Sequence[Probe], begin_boot: float, end_boot: float) -> float:
    times = [probe.boot for probe in probes if begin_boot < probe.boot < end_boot]
    return max(later - earlier for earlier, later in pairwise([begin_boot, *times, end_boot]))


def _irregular_key(probes: Sequence[Probe]) -> str:
    """Find a key whose probes break the fixed cycle of operations that game-day canaries repeat; empty if none."""
    used = {probe.op for probe in probes}
    steps = [op for op in get_args(ProbeOp) if op in used]
    due: defaultdict[str, Iterator[str]] = defaultdict(lambda: cycle(steps))
    for probe in probes:
        if probe.op != next(due[probe.key]):
            return probe.key
    return ""


def dark_times(events: Iterable[Event], plan: Plan) -> list[DarkSpan]:
    """Periods in which a zone had no powered router: from a confirmed injection until its revert began."""
    routers: dict[str, set[str]] = {}
    for node in plan.nodes:
        if node.role == ROUTER:
            routers.setdefault(node.az, set()).add(node.name)
    spans = []
    for injected, end_s in _confirmed_power_offs(events):
        targets = set(map(str, injected.get("targets") or ()))
        cut_off = set(map(str, injected.get("no_path") or ()))
        for zone, of_zone in routers.items():
            if of_zone <= targets:
                spans.append(DarkSpan(zone, str(injected.get("name")), injected["t"], end_s, zone in cut_off))
    return sorted(spans, key=attrgetter("begin_s", "zone"))


def _confirmed_power_offs(events: Iterable[Event]) -> Iterator[tuple[FaultEvent, float]]:
    """The event of each one's injection, and the time at which its revert began."""
    injected: dict[str, FaultEvent] = {}
    confirmed: set[str] = set()
    last_s = 0.0
    for event in events:
        last_s = max(last_s, event["t"])
        if not is_a(event, FaultEvent) or event.get("fault_kind") != POWER_OFF:
            continue
        name = str(event.get("name"))
        state = event.get("state")
        if state == "injected":
            injected[name] = event
        elif state == "confirmed" and name in injected:
            confirmed.add(name)
        elif state in ("healing", "healed") and name in injected:
            injection = injected.pop(name)
            if name in confirmed:
                confirmed.remove(name)
                yield injection, event["t"]
    for name, injection in injected.items():  # these were never reverted
        if name in confirmed:
            yield injection, last_s


def made_up(probes: Iterable[Probe], dark: Sequence[DarkSpan], start_boot_s: float) -> list[Finding]:
    """Report probes recorded as successful although the router was powered off or the canary was isolated. Each finding
    has a canary's first such probe and their count."""
    impossible: defaultdict[tuple[str, DarkSpan], list[Probe]] = defaultdict(list)
    for probe in probes:
        if not probe.good:
            continue
        sent_s = probe.boot - start_boot_s
        answered_s = sent_s + probe.ms / 1000
        for span in dark:
            had_no_path = span.zone == probe.endpoint_az or (span.cut_off and span.zone == probe.az)
            if had_no_path and span.begin_s + MARGIN_S <= sent_s and answered_s <= span.end_s - MARGIN_S:
                impossible[probe.az, span].append(probe)
    findings = []
    for (az, span), own in impossible.items():
        what = (
            f"the canary of zone {az} recorded {counted(len(own), 'good answer')} {_where(az, span)} "
            f"from {span.begin_s:.1f} s to {span.end_s:.1f} s"
        )
        findings.append({"what": what, "az": az, "fault": span.fault, **_facts(own[0], start_boot_s)})
    return findings


def _where(az: str, span: DarkSpan) -> str:
    if span.cut_off and span.zone == az:
        return "while its zone had no power and no path to any router,"
    return f"through the router of zone {span.zone}, which had no power"


def left_out(probes: Iterable[Probe], zones: Sequence[str], start_boot_s: float) -> list[Finding]:
    """Report endpoints that a canary skipped for several turns while it kept probing the others."""
    findings: list[Finding] = []
    puts = (probe for probe in probes if probe.op == "put")  # each begins a round
    for az, rounds in sorted(_by_canary(puts).items()):
        endpoints = sorted({probe.endpoint_az for probe in rounds} | set(zones))
        for endpoint in endpoints:
            visits = [number for number, probe in enumerate(rounds) if probe.endpoint_az == endpoint]
            bounds = [-1, *visits, len(rounds)]
            gap, before = max((later - earlier - 1, earlier) for earlier, later in pairwise(bounds))
            turns_allowed = TURNS_MISSED_MAX
            if before == bounds[-2]:
                # Rounds that were in flight when the canary ended are not on record, and look like a turn left out.
                turns_allowed += 1
            if gap <= turns_allowed * len(endpoints):
                continue
            begin_s = rounds[max(before, 0)].boot - start_boot_s
            what = (
                f"the canary of zone {az} did not record a single round through the router of zone "
                f"{endpoint} after {begin_s:.1f} s, while it recorded {gap} through the others"
            )
            findings.append({"what": what, "az": az, "endpoint_az": endpoint, "invoked_s": round(begin_s, 3)})
    return findings


def contradicted(probes: Iterable[Probe], history: History, start_boot_s: float) -> list[Finding]:
    """Report series of successful canary probes through an endpoint at which all load requests from the same zone
    failed before, during and after the series."""
    tried: dict[tuple[str, str], list[tuple[float, bool]]] = {}
    for operation in load_operations(history.operations):
        invoked_s = (operation.invoked_ns - history.start_ns) / 1e9
        tried.setdefault((operation.az, operation.endpoint), []).append((invoked_s, is_good(operation)))
    for sent in tried.values():
        sent.sort()
    findings: list[Finding] = []
    for turn in turns(probes):
        first, last = turn[0].boot - start_boot_s, turn[-1].boot - start_boot_s
        sent = tried.get((turn[0].az, turn[0].endpoint), [])
        beside = sent[bisect_left(sent, (first - BESIDE_S, False)) : bisect_left(sent, (last + BESIDE_S, False))]
        # What failed at one side of the turn only may have met a fault that was over, or not yet in, when the canary
        # came. One or two are no side: the load leaves an endpoint that fails, and tries it when others have trouble.
        before = bisect_left(beside, (first - APART_S, False))
        after = len(beside) - bisect_left(beside, (last + APART_S, False))
        if min(before, after) < LOAD_MIN or any(good for _, good in beside):
            continue
        if len(turn) >= PROBES_MIN and all(probe.good for probe in turn):
            findings.append(
                {
                    "what": f"at {first:.1f} s all {len(turn)} probes of zone {turn[0].az}'s canary through the router "
                    f"of zone {turn[0].endpoint_az} are recorded as good, while all {len(beside)} operations of the "
                    f"load around that time failed, from {beside[0][0]:.1f} s to {beside[-1][0]:.1f} s",
                    "az": turn[0].az,
                    "endpoint_az": turn[0].endpoint_az,
                    "invoked_s": round(first, 3),
                }
            )
    return findings


def turns(probes: Iterable[Probe]) -> list[list[Probe]]:
    """Group each canary's consecutive probes through the same endpoint."""
    found: list[list[Probe]] = []
    own: dict[str, list[Probe]] = {}
    for probe in sorted(probes, key=attrgetter("boot")):
        turn = own.get(probe.az)
        if turn is None or turn[0].endpoint != probe.endpoint:
            turn = own[probe.az] = []
            found.append(turn)
        turn.append(probe)
    return found


def _facts(probe: Probe, start_boot_s: float) -> Finding:
    return {
        "op": probe.op,
        "key": probe.key,
        "outcome": probe.outcome,
        "endpoint_az": probe.endpoint_az,
        "invoked_s": round(probe.boot - start_boot_s, 3),
        "ended_s": round(probe.boot - start_boot_s + probe.ms / 1000, 3),
    }


CHECK = Check(
    check_run,
    title="Canary results are consistent",
    meaning=(
        "Their records are checked against the faults (a router without power cannot answer), against their own "
        "schedule (no endpoint is left out) and against the load."
    ),
    failure="canary results contradict the other evidence",
)
