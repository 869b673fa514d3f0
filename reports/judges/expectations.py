"""Grades a playbook's ``expect.recovery`` and ``expect.data``, and the probes of its steady state."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any

from blackstart._shared.phrases import listed, span
from blackstart.excuses import Excuse
from reports.judges.lost_writes import COUNTING, write_total
from reports.judges.metrics import ANSWERS_ONLY
from reports.judges.pressure import HostPressure, Period
from reports.rundir import CheckResult, Event, Expectation, FaultRecord, LoadSummary, Plan, Recovery
from reports.rundir.events import events_of, is_a
from reports.rundir.verdict import Outage, Result
from reports.rundir.vocabulary.game_days import FaultEvent, NoteEvent, PhaseEvent, ProbeEvent

GRADED_ELSEWHERE = ("alarms", "quiet", "throttled", "response", "healing")
DATA_LOST = "data.lost"
WRITES_BACK = "recovery.writes"
FAILOVER = "failover"
STEADY_STATE = "steady state: "
"""How the names of the probes' results begin."""


@dataclass(frozen=True, slots=True)
class Measurements:
    """The results of a run (checks, faults, recovery times, load, events) against which expectations are graded."""

    checks: Sequence[CheckResult] = ()
    faults: Sequence[FaultRecord] = ()
    recovery: Sequence[Recovery] = ()
    load: LoadSummary = field(default_factory=LoadSummary)
    events: Sequence[Event] = ()
    pressure: HostPressure = field(default_factory=HostPressure)
    ended: str = "completed"
    write_gaps: Sequence[Period] = ()
    """The times without an acknowledged write."""
    stray_outages: Sequence[Outage] = ()


def grade(plan: Plan, measured: Measurements) -> list[Expectation]:
    """Grade the playbook's recovery, data-loss and steady-state expectations against the run's measurements."""
    results: list[Expectation] = []
    expected = {name: value for name, value in plan.expect.items() if name not in GRADED_ELSEWHERE}
    for what, limit in dict(expected.pop("recovery", None) or {}).items():
        if limit is not None:
            results += _recoveries(what, limit, plan, measured)
    data = dict(expected.pop("data", None) or {})
    if data.get("lost") is not None:
        results.append(_loss(int(data["lost"]), measured.checks))
    if expected.pop(FAILOVER, None):
        results.append(_failover(measured))
    results += [_unknown(name, str(value), "this version cannot grade it") for name, value in expected.items() if value]
    return [*results, *_steady_state(plan, measured)]


def _unknown(name: str, expected: str, why: str) -> Expectation:
    return Expectation(name=name, expected=expected, measured="not known", result="unknown", why=why)


def _failover(measured: Measurements) -> Expectation:
    """Grade that another node came to lead during each fault that waited for it."""
    expected = "a new leader during the fault"
    faults = {fault.name: fault for fault in measured.faults if fault.effect == "confirmed"}
    ends = [event for event in events_of(NoteEvent, measured.events) if event.get("failover_of") in faults]
    if not ends:
        return _unknown(FAILOVER, expected, "no confirmed fault has waited for a new leader")
    missed = next((event for event in ends if not event["ok"]), None)
    if missed is None:
        return Expectation(name=FAILOVER, expected=expected, measured="a new leader", result="ok")
    fault = faults[missed["failover_of"]]
    began_s, ended_s = fault.injected_s or 0.0, float(missed["t"])
    why = f"no other node took the place of {listed(fault.targets)} within {span(ended_s - began_s)}"
    result = Expectation(name=FAILOVER, expected=expected, measured="none", result="failed", why=why)
    return measured.pressure.qualify(result, [(began_s, ended_s)], excusable=True)


_RECOVERY = {
    "writes": ("writes_stopped_s", "without acknowledged writes"),
    "redundancy": ("redundancy_s", "until every write was on three disks again"),
    "whole": ("whole_s", "until every partition had its three storage replicas again"),
    "detect": ("detected_s", "until the cluster noticed"),
}


def _recoveries(what: str, limit: Any, plan: Plan, measured: Measurements) -> Iterator[Expectation]:
    """Grade the expectation ``recovery.<what>`` against its time limit, yielding one result for each fault."""
    name = f"recovery.{what}"
    if what not in _RECOVERY or not isinstance(limit, int | float):
        yield _unknown(name, str(limit), "this version cannot grade it")
        return
    if not measured.recovery:
        yield _unknown(name, f"at most {limit:g} s", "no fault was injected that has a recovery time")
    # The cluster has nothing to notice of a fault that only spoils answers.
    unnoticed = {fault.name for fault in plan.faults if fault.kind in ANSWERS_ONLY} if what == "detect" else ()
    faults = {fault.name: fault for fault in measured.faults}
    results = []
    for recovery in measured.recovery:
        if recovery.fault not in unnoticed:
            result = _recovery(what, limit, recovery, measured)
            fault = faults.get(recovery.fault)
            periods = _overdue(what, limit, recovery, fault, measured.write_gaps) if fault else []
            results.append(measured.pressure.qualify(result, periods, excusable=what == "writes"))
    yield from results
    if what == "writes" and all(result.result != "failed" for result in results):
        yield from _later_outage(limit, measured)


def _later_outage(limit: float, measured: Measurements) -> Iterator[Expectation]:
    """A failure if writes stopped for too long at any time after the first fault began.

    A fault's own figure has only the outages that began while it was active, so a delayed effect would pass.
    """
    injected = [fault.injected_s for fault in measured.faults if fault.injected_s is not None]
    first_s = min(injected, default=math.inf)
    late = sorted((begin, end) for begin, end in measured.write_gaps if end > first_s and end - begin > limit)
    if not late:
        return
    begin_s, end_s = max(late, key=lambda gap: gap[1] - gap[0])
    took, expected = f"{end_s - begin_s:.1f} s", f"at most {limit:g} s"
    why = f"{took} without acknowledged writes from {begin_s:.1f} s on, expected {expected}"
    result = Expectation(name=WRITES_BACK, expected=expected, measured=took, result="failed", why=why)
    yield measured.pressure.qualify(result, [(begin + limit, end) for begin, end in late], excusable=True)


def _overdue(what: str, limit: float, recovery: Recovery, fault: FaultRecord, gaps: Sequence[Period]) -> list[Period]:
    """The periods to blame for a late recovery: each write gap beyond ``limit``, or else injection to recovery."""
    injected_s, took_s = fault.injected_s or 0.0, getattr(recovery, _RECOVERY[what][0])
    if what != "writes":
        return [(injected_s, math.inf if took_s is None else injected_s + took_s)]
    healed_s = math.inf if fault.healed_s is None else fault.healed_s
    during = (gap for gap in gaps if gap[1] > injected_s and gap[0] < healed_s)
    return sorted((begin_s + limit, end_s) for begin_s, end_s in during if end_s - begin_s > limit)


def _recovery(what: str, limit: float, recovery: Recovery, measured: Measurements) -> Expectation:
    name = f"recovery.{what}" + (f" ({recovery.fault})" if recovery.fault else "")
    attribute, words = _RECOVERY[what]
    if what == "writes" and recovery.table:
        words += f" to the table {recovery.table}"
    expected, took_s = f"at most {limit:g} s", getattr(recovery, attribute)
    if took_s is not None:
        why = "" if took_s <= limit else f"{took_s:.1f} s {words}, expected at most {limit:g} s"
        result: Result = "failed" if why else "ok"
        return Expectation(name=name, expected=expected, measured=f"{took_s:.1f} s", result=result, why=why)
    if what == "writes":
        if not measured.load.has_writes:
            return _unknown(name, expected, "no write of the load was ever acknowledged")
        was_outage = any(recovery.fault in outage.faults for outage in measured.stray_outages)  # graded by itself
        told = "no outage of its own" if was_outage else "never stopped"
        return Expectation(name=name, expected=expected, measured=told, result="ok")
    lost = _lost(what, recovery)
    if lost == "kept":
        return Expectation(name=name, expected=expected, measured="never lost", result="ok")
    if lost == "unknown":
        if not (earlier := _still_recovering(what, recovery, measured)):
            return _unknown(name, expected, "copies were missing before the fault, and no earlier one explains that")
        excused = Excuse.EARLIER_FAULT.of(f"{name} is not graded: the cluster had not yet recovered from '{earlier}'")
        why = "an earlier fault had already caused this, and the expectation applies to that fault"
        return Expectation(
            name=name, expected=expected, measured="not known", result="skipped", why=why, excused=[excused]
        )
    result = "failed" if what != "detect" and measured.ended == "completed" else "unknown"
    why = f"it was never seen in this run ({words})"
    return Expectation(name=name, expected=expected, measured="never", result=result, why=why)


def _still_recovering(what: str, recovery: Recovery, measured: Measurements) -> str:
    """The earlier fault whose recovery time includes the injection of this one; empty if there is none."""
    injected = {fault.name: fault.injected_s or 0.0 for fault in measured.faults}
    now_s = injected.get(recovery.fault, 0.0)
    for earlier in measured.recovery:
        since_s = injected.get(earlier.fault, math.inf)
        if since_s >= now_s:
            continue
        took_s = getattr(earlier, _RECOVERY[what][0])
        if _lost(what, earlier) == "never" or since_s + (took_s or 0.0) >= now_s:
            return earlier.fault
    return ""


def _lost(what: str, recovery: Recovery) -> str:
    """The worst partition's state (such as ``kept`` or ``never``) for a ``redundancy`` or ``whole`` expectation without
    a recovery time; empty for other expectations, or if not observed."""
    if what not in ("redundancy", "whole"):
        return ""
    if recovery.worst is not None:
        return recovery.worst.copies.state if what == "redundancy" else recovery.worst.whole.state
    return "kept" if recovery.redundancy_lost is False else ""


def _loss(allowed: int, checks: Sequence[CheckResult]) -> Expectation:
    def graded(result: Result, measured: str, why: str = "") -> Expectation:
        expected = f"at most {allowed} acknowledged writes lost"
        return Expectation(name=DATA_LOST, expected=expected, measured=measured, result=result, why=why)

    total = write_total(checks)
    if total is None:
        is_left_out = any(check.name in COUNTING for check in checks)
        return graded("skipped" if is_left_out else "unknown", "not known", "no check has read the writes back")
    if total.lost - total.allowed > allowed:
        return graded("failed", f"{total.lost} lost", f"{total.lost} acknowledged writes lost")
    if total.undecided:
        return graded("unknown", "not known", f"the {total.undecided[0]} check has no answer")
    if total.allowed:
        return graded("skipped", "", "the target file's window, or the age of the backup, allows these losses")
    return graded("ok", f"{total.lost} lost")


_QUERIES = {
    "availability": "the load's availability at that moment",
    "route-availability": "the load's lowest availability",
    "operations-per-second": "good operations a second",
    "latency": "latency",
}
"""The probes that measure the load, and what they measure in words: a report has several availabilities."""

PARTS = {"edge": ("before", "after"), "continuous": ("before", "during", "after"), "during": ("during",)}
"""The parts of a run in which a probe of each mode must have been read."""


def _steady_state(plan: Plan, measured: Measurements) -> Iterator[Expectation]:
    """Grade each steady-state probe in each phase of the run. Older runs did not record which probes they had."""
    readings: dict[tuple[str, ...], list[ProbeEvent]] = {}
    for event in measured.events:
        if is_a(event, ProbeEvent):
            # Probes of the load may share a name.
            probe = tuple(str(event.get(key, "")) for key in ("name", "when", "query", "tolerance", "mode"))
            readings.setdefault(probe, []).append(event)
    for (name, when, *_), events in readings.items():
        yield _probe(STEADY_STATE + name + (f" ({when})" if when else ""), events, measured)
    for name, mode in plan.extra.get("probes", ()) if measured.ended == "completed" else ():
        for when in PARTS[mode]:
            if not any(probe[:2] == (name, when) for probe in readings):
                why = "it was never read in that part of the run, which may be too short: let the fault last longer"
                yield _unknown(f"{STEADY_STATE}{name} ({when})", "a reading", why)


def _probe(name: str, events: Sequence[ProbeEvent], measured: Measurements) -> Expectation:
    """Grade a steady-state probe by its last reading: of each fault in mode ``during``, by all if it is continuous. A
    bad start or a reading without data proves nothing. Only changes are recorded, so each holds until the next."""
    last = events[-1]
    ends = [
        e["t"]
        for e in events_of(FaultEvent, measured.events)
        if e.get("state") == "healing" and last.get("mode") == "during"
    ]
    at_ends = [event for event, later in pairwise(events) if any(event["t"] <= t < later["t"] for t in ends)]
    counted = events if last.get("mode") == "continuous" else [*at_ends, last]
    bad = [event for event in counted if not event.get("ok")]
    failures = [event for event in bad if not event.get("no_data") and event.get("when") != "before"]
    shown = (failures or bad or [last])[0]
    value, tolerance = shown.get("value"), shown.get("tolerance", "")
    text = f"{value:g}" if isinstance(value, int | float) and math.isfinite(value) else str(value)
    text = "without data" if value is None else text
    query = _QUERIES.get(str(shown.get("query")), str(shown.get("query", shown.get("name"))))
    result = Expectation(
        name=name,
        expected=f"{query} {tolerance}".rstrip(),
        measured=text,
        result="failed" if failures else "unknown" if bad else "ok",
        why=f"{query} was {text}, wanted {tolerance or '?'}" if bad else "",
    )
    periods = [_period(event, events, measured) for event in failures]
    return measured.pressure.qualify(result, periods, excusable=shown.get("query") in _QUERIES)


def _period(reading: ProbeEvent, events: Sequence[ProbeEvent], measured: Measurements) -> Period:
    """The (start, end) for which a probe reading held: until the next reading or the end of its phase."""
    begin_s = float(reading["t"])
    if reading.get("mode") not in ("continuous", "during"):
        return begin_s, begin_s
    phase = "method" if reading.get("when") == "during" else "steady-after"
    ends = [
        e["t"] for e in events_of(PhaseEvent, measured.events) if e.get("phase") == phase and e.get("state") == "end"
    ]
    return begin_s, min((t for t in (*ends, *(event["t"] for event in events)) if t > begin_s), default=begin_s)
