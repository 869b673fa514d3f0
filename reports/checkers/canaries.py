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
from collections.abc import Iterable, Iterator, Sequence
from itertools import cycle, pairwise
from typing import NamedTuple, get_args

from reports.checkers.evidence import FINDINGS_MAX, Check, History
from reports.metrics import is_good, load_operations
from reports.phrases import counted
from reports.rundir import CheckResult, Event, Finding, Plan, Probe, RunDir, read_events, read_probes
from reports.rundir.probes import ProbeOp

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
    watching = next((event for event in events if event.get("event") == "canaries"), None)
    if watching is None and not probes:
        return CheckResult(name=NAME, result="skipped", why="this run had no canaries")
    zones = [str(zone) for zone in (watching or {}).get("zones", [])] or sorted({probe.az for probe in probes})
    silent = [zone for zone in zones if not any(probe.az == zone for probe in probes)]
    dark = dark_times(events, plan)
    findings = [
        *made_up(probes, dark, start_boot_s),
        *left_out(probes, zones, start_boot_s),
        *contradicted(probes, history, start_boot_s),
    ]
    if findings:
        result, why = "failed", f"{counted(len(findings), 'finding')}: canary records contradict other evidence"
    elif silent:
        result, why = "unknown", f"the canary of zone {', '.join(silent)} recorded nothing"
    elif not probes:
        result, why = "unknown", "there is no probe on record"
    elif damage := next(damaged(probes, events), ""):
        result, why = "unknown", damage
    else:
        result = "ok"
        why = f"{counted(len(probes), 'probe')} of {counted(len(zones), 'canary', 'canaries')} agree with " + (
            f"{counted(len(dark), 'router outage')}, their schedule and the load"
            if dark
            else "their schedule and the load; no router lost power"
        )
    return CheckResult(
        name=NAME,
        result=result,  # type: ignore[arg-type]
        looked_at=len(probes),
        findings=findings[:FINDINGS_MAX],
        found=len(findings),
        why=why,
    )


def damaged(probes: Sequence[Probe], events: Sequence[Event]) -> Iterator[str]:
    """Signs that a canary's record has missing or extra probes."""
    said = {event.get("state"): event for event in events if event.get("event") == "canaries"}
    game_day = any(event.get("event") == "window" for event in events)
    for az in sorted({probe.az for probe in probes}):
        own = sorted((probe for probe in probes if probe.az == az), key=lambda probe: probe.boot)
        record, good = f"the record of the canary of zone {az}", sum(probe.good for probe in own)
        if len({(probe.key, probe.op, probe.boot) for probe in own}) < len(own):
            yield f"{record} has a probe twice"
        for totals in (event for event in events if event.get("event") == "canary" and event.get("az") == az):
            if (totals["sent"], totals["good"]) != (len(own), good):
                yield f"{record} has {good} good probes of {len(own)}; it reported {totals['good']} of {totals['sent']}"
        if game_day and (key := _irregular_key(own)):
            yield f"{record} lacks a probe of the key {key}, or has them out of order"
        if "begin" in said and "end" in said:
            begin, end = said["begin"], said["end"]["boot"]
            times = [begin["boot"], *(probe.boot for probe in own if begin["boot"] < probe.boot < end), end]
            gap_s = max(later - earlier for earlier, later in pairwise(times))
            if gap_s > begin["window_s"] + begin["grace_s"] + STALL_S:
                yield f"{record} has no probe for {gap_s:.0f} s"


def _irregular_key(probes: Sequence[Probe]) -> str:
    """Find a key whose probes break the fixed cycle of operations that game-day canaries repeat; empty if none."""
    used = {probe.op for probe in probes}
    steps = [op for op in get_args(ProbeOp) if op in used]
    due: dict[str, Iterator[str]] = {}
    return next((probe.key for probe in probes if next(due.setdefault(probe.key, cycle(steps))) != probe.op), "")


def dark_times(events: Iterable[Event], plan: Plan) -> list[DarkSpan]:
    """Periods in which a zone had no powered router: from a confirmed injection until its revert began."""
    routers: dict[str, set[str]] = {}
    for node in plan.nodes:
        if node.role == ROUTER:
            routers.setdefault(node.az, set()).add(node.name)
    began: dict[str, tuple[float, list[str], list[str]]] = {}
    confirmed: set[str] = set()
    found: list[DarkSpan] = []
    last = 0.0
    for event in events:
        last = max(last, event["t"])
        if event.get("event") != "fault" or event.get("fault_kind") != POWER_OFF:
            continue
        name, state = str(event.get("name")), event.get("state")
        if state == "injected":
            targets, no_path = ([str(it) for it in event.get(what) or []] for what in ("targets", "no_path"))
            began[name] = (event["t"], targets, no_path)
        elif state == "confirmed" and name in began:
            confirmed.add(name)
        elif state in ("healing", "healed") and name in began:
            found += _dark(name, *began.pop(name), event["t"], routers) if name in confirmed else []
            confirmed.discard(name)
    for name, one in began.items():
        found += _dark(name, *one, last, routers) if name in confirmed else []
    return sorted(found, key=lambda dark: (dark.begin_s, dark.zone))


def _dark(
    name: str, begin: float, targets: Sequence[str], no_path: Sequence[str], end: float, routers: dict[str, set[str]]
) -> list[DarkSpan]:
    return [
        DarkSpan(az, name, begin, end, az in no_path)
        for az, there in sorted(routers.items())
        if there and there <= set(targets)
    ]


def made_up(probes: Iterable[Probe], dark: Sequence[DarkSpan], start_boot_s: float) -> list[Finding]:
    """Report probes recorded as successful although the router was powered off or the canary was isolated. Each finding
    has a canary's first such probe and their count."""
    first: dict[tuple[str, DarkSpan], tuple[Probe, int]] = {}
    for probe in probes:
        if not probe.good:
            continue
        sent = probe.boot - start_boot_s
        answered = sent + probe.ms / 1000
        for one in dark:
            here = one.zone == probe.endpoint_az or (one.cut_off and one.zone == probe.az)
            if here and one.begin_s + MARGIN_S <= sent and answered <= one.end_s - MARGIN_S:
                earlier = first.get((probe.az, one))
                first[probe.az, one] = (earlier[0], earlier[1] + 1) if earlier else (probe, 1)
    return [
        {
            "what": f"the canary of zone {az} recorded {counted(many, 'good answer')} {_where(az, one)} "
            f"from {one.begin_s:.1f} s to {one.end_s:.1f} s",
            "az": az,
            "fault": one.fault,
            **_facts(probe, start_boot_s),
        }
        for (az, one), (probe, many) in first.items()
    ]


def _where(az: str, one: DarkSpan) -> str:
    if one.cut_off and one.zone == az:
        return "while its zone had no power and no path to any router,"
    return f"through the router of zone {one.zone}, which had no power"


def left_out(probes: Iterable[Probe], zones: Sequence[str], start_boot_s: float) -> list[Finding]:
    """Report endpoints that a canary skipped for several turns while it kept probing the others."""
    findings: list[Finding] = []
    rounds: dict[str, list[Probe]] = {}
    for probe in sorted(probes, key=lambda one: one.boot):
        if probe.op == "put":
            rounds.setdefault(probe.az, []).append(probe)
    for az, own in sorted(rounds.items()):
        endpoints = sorted({probe.endpoint_az for probe in own} | set(zones))
        allowed = TURNS_MISSED_MAX * len(endpoints)
        for where in endpoints:
            places = [-1, *(n for n, probe in enumerate(own) if probe.endpoint_az == where), len(own)]
            # Rounds that were in flight when the canary ended are not on record: they may look like turns left out.
            gap, before = max((b - a - 1, a) for a, b in pairwise(places))
            if gap > allowed + (len(endpoints) if before == places[-2] else 0):
                begin = own[max(before, 0)].boot - start_boot_s
                findings.append(
                    {
                        "what": f"the canary of zone {az} did not record a single round through the router of zone "
                        f"{where} after {begin:.1f} s, while it recorded {gap} through the others",
                        "az": az,
                        "endpoint_az": where,
                        "invoked_s": round(begin, 3),
                    }
                )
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
    for probe in sorted(probes, key=lambda one: one.boot):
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
)
