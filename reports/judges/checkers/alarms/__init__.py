"""Checks that each alarm fired when the recorded probes or requests say that it must, and only then.

It shares no code with what raised the alarms (``canaries/alarms``).

The result is ``unknown`` where the evidence is incomplete: an alarm had no data, the canaries reported their own
failure, or the recorded windows are not those of the recorded probes.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple

from blackstart._shared.phrases import counted
from reports.judges.checkers.alarms.endpoints import judge_endpoints, policies_in
from reports.judges.checkers.alarms.outages import judge_early
from reports.judges.checkers.alarms.recorded import OF_REGION, READ_S, REGIONAL, DueChange, RecordedRule, changes_in
from reports.judges.checkers.alarms.sources import by_table, judge_load
from reports.judges.checkers.alarms.zones import judge, rounded, shares_of
from reports.judges.checkers.evidence import Check, History, result_with
from reports.judges.customers import SILENT, is_of_customers
from reports.rundir import CheckResult, Event, Finding, Probe, RunDir, read_events, read_probes
from reports.rundir.events import events_of, is_a
from reports.rundir.vocabulary.alarms import AlarmEvent, CanariesEvent, WindowEvent

NAME = "alarms"
STUCK_S = 15.0
"""Windows of so long in total may be left unjudged at the end, on a busy machine."""


def check_run(run: RunDir, history: History) -> CheckResult:
    events, _ = read_events(run.events)
    if run.read_plan().extra.get("canaries") and not events_of(CanariesEvent, events):
        return CheckResult(name=NAME, result="unknown", why="the planned alarms were never started")
    if any(run.canaries.glob("*.1.jsonl")):  # the files have been rotated
        return CheckResult(name=NAME, result="unknown", why="the oldest probes may no longer be on record")
    probes, _ = read_probes(run.canaries)
    return check(probes, events, run.start_boot_s, history)


def check(
    probes: Sequence[Probe], events: Sequence[Event], start_boot_s: float, history: History | None = None
) -> CheckResult:
    """Check the timeline's alarms against the probes, and those of a game day's load against its ``history``."""
    begin = _canaries_event("begin", events)
    if begin is None:
        if any(is_a(event, AlarmEvent) or is_a(event, WindowEvent) for event in events):
            return CheckResult(name=NAME, result="unknown", why="the settings of the alarms are not on record")
        return CheckResult(name=NAME, result="skipped", why="this run had no alarms")
    of_canaries = events_of(CanariesEvent, events)
    if any(event.get("alarms") for event in of_canaries):
        return CheckResult(name=NAME, result="skipped", why="the alarms used custom rules")
    if any(event.get("resumed") for event in of_canaries):
        return CheckResult(name=NAME, result="unknown", why="the alarms took over their state from earlier canaries")
    if any(event.get("policies", begin.get("policies")) != begin.get("policies") for event in of_canaries):
        return CheckResult(name=NAME, result="unknown", why="the endpoints were changed while the canaries ran")
    if not probes:
        return CheckResult(name=NAME, result="unknown", why="there is no probe on record to judge the alarms by")

    rule = RecordedRule.of(begin)
    last_boot = _last_boot(begin, probes, events)
    windows = rule.judged_by(last_boot)
    watchdogs = begin.get("watchdog_alarms", ())
    changes = [event for event in events_of(AlarmEvent, events) if event.get("name") not in watchdogs]
    told = changes_in(changes, rule)
    if "policies" in begin:
        findings = judge_endpoints(rule, policies_in(begin["policies"]), probes, told, last_boot, start_boot_s)
    else:
        findings = _judge_zones(rule, probes, told, last_boot, start_boot_s)
    load = _check_load(begin, events, history, told, start_boot_s)
    findings += load.findings
    findings += _impossible(changes, begin, game_day=bool(events_of(WindowEvent, events)))

    alarms = len(rule.names) + load.alarms
    looked_at = windows * alarms
    if findings:
        why = (
            f"{counted(len(findings), 'alarm')} did not match the {'probes and requests' if load.alarms else 'probes'}"
        )
        return result_with(NAME, "failed", why, looked_at, findings)
    if not windows:
        why = "no window was over before the canaries ended: run longer, or shorten canaries.window"
        return result_with(NAME, "unknown", why, looked_at)
    if gap := next(_gaps(probes, events, begin, rule, windows), load.gap):
        return result_with(NAME, "unknown", gap, looked_at)
    why = f"{alarms} alarms over {windows} windows of {rule.window_s:g} s: {_summary(told)}, correctly"
    return result_with(NAME, "ok", why, looked_at)


def _judge_zones(
    rule: RecordedRule, probes: Sequence[Probe], told: Sequence[DueChange], last_boot: float, start_boot_s: float
) -> list[Finding]:
    findings: list[Finding] = []
    for name in rule.names:
        own = [change for change in told if change.name == name]
        # One finding for each alarm: what follows from the first wrong step is no news.
        early = judge_early(name, rule, probes, own, last_boot, start_boot_s)
        findings += early[:1] or judge(name, rule, probes, own, rule.judged_by(last_boot), start_boot_s)
    return findings


class LoadCheck(NamedTuple):
    """What came of checking the alarms on a game day's load. ``gap`` is why that proves nothing."""

    alarms: int = 0
    findings: Sequence[Finding] = ()
    gap: str = ""


def _has_alarms_on_load(begin: CanariesEvent) -> bool:
    """Standalone canaries may have sources, too, but they keep no record of single requests."""
    return "each" not in begin and any(source["has_alarms"] for source in begin.get("sources", ()))


def _check_load(
    begin: CanariesEvent,
    events: Sequence[Event],
    history: History | None,
    told: Sequence[DueChange],
    start_boot_s: float,
) -> LoadCheck:
    if not _has_alarms_on_load(begin):
        return LoadCheck()
    if history is None or not history.complete:
        return LoadCheck(gap="the load's history is missing or damaged, so its alarms cannot be judged")
    if any(event.get("name") == SILENT for event in events_of(AlarmEvent, events)):
        return LoadCheck(gap="the load's alarms had no data for a while")
    end = _canaries_event("end", events)
    if end is None or "customers" not in end:
        return LoadCheck(gap="the end of the load's alarms is not on record")
    rule, until = RecordedRule.of(begin), float(end["customers"]["until_boot"])
    tables = by_table(history.operations, rule.begin_boot)
    findings = judge_load(rule, tables, told, until, start_boot_s)
    gap = ""
    if not tables:
        gap = "the load has no request on record to judge its alarms by"
    elif end["boot"] - until > STUCK_S:
        gap = f"the load's requests were judged only until {until - start_boot_s:.1f} s"
    return LoadCheck(len(tables.keys() - {""}) + 1, findings, gap)


def _canaries_event(state: Literal["begin", "end"], events: Sequence[Event]) -> CanariesEvent | None:
    return next((event for event in events_of(CanariesEvent, events) if event.get("state") == state), None)


def _last_boot(begin: CanariesEvent, probes: Sequence[Probe], events: Sequence[Event]) -> float:
    """The latest time at which the alarms are known to have run."""
    if "each" in begin:  # standalone canaries record neither their windows nor their end
        return max(probe.boot for probe in probes)
    if end := _canaries_event("end", events):
        return float(end["boot"])
    return max((float(window["boot"]) for window in events_of(WindowEvent, events)), default=0.0)


def _summary(told: Sequence[DueChange]) -> str:
    fired = sum(change.state == "fired" for change in told)
    if not fired:
        return "none fired"
    return f"{fired} fired, {len(told) - fired} cleared"


def _impossible(changes: Sequence[AlarmEvent], begin: CanariesEvent, *, game_day: bool) -> Iterator[Finding]:
    """Report alarm records that are invalid regardless of the probes. Only game days forbid extra alarms."""
    rule = RecordedRule.of(begin)
    last: dict[str, DueChange] = {}
    for event, change in zip(changes, changes_in(changes, rule), strict=True):
        before = last.get(change.name, DueChange(change.name, "cleared", -1, boot=-math.inf))
        last[change.name] = change
        is_of_load = is_of_customers(change.name) and _has_alarms_on_load(begin)
        # Only the alarms of zones change at the ends of the board's windows, and once in each.
        is_in_order = change.boot > before.boot if is_of_load or "policies" in begin else change.window > before.window
        wrong = ""
        if change.name not in rule.names and not is_of_load:
            if game_day:
                wrong = "is not an alarm of this run"
        elif {before.state, change.state} != {"fired", "cleared"} or not is_in_order:
            wrong = f"is recorded as {change.state} twice, or out of order"
        elif event["boot"] < float(event.get("window_end_boot", 0.0)) - READ_S:
            wrong = f"{change.state} before its window ended"
        elif event.get("shares") != [] and event.get("threshold", rule.threshold) != rule.threshold:
            wrong = f"used the threshold {event['threshold']}, not {rule.threshold}"
        if wrong:
            yield {"what": f"{change.name} {wrong} (at {event['t']:.1f} s)", "alarm": change.name}


def _gaps(
    probes: Sequence[Probe], events: Sequence[Event], begin: CanariesEvent, rule: RecordedRule, windows: int
) -> Iterator[str]:
    """Yield reasons why the alarm check is inconclusive, such as duplicate probes or missing windows."""
    for alarm in events_of(AlarmEvent, events):
        if alarm.get("name") in begin.get("watchdog_alarms", ()):
            yield f"{alarm['name']} {alarm.get('state')} at {alarm['t']:.1f} s: {alarm.get('why')}"
    distinct = {(probe.az, probe.key, probe.op, probe.boot) for probe in probes}
    if len(distinct) < len(probes):
        yield "a probe is on record twice"

    recorded = events_of(WindowEvent, events)
    numbers = [rule.window_ending(float(event["end_boot"])) for event in recorded]
    if numbers != list(range(len(recorded))):
        yield "a recorded window is missing, repeated or out of order"
    elif recorded and (windows - len(recorded)) * rule.window_s > STUCK_S:
        yield f"only {len(recorded)} of {windows} windows were judged"

    shares = {name: shares_of(name, rule, probes, max(windows, len(recorded)), late=True) for name in rule.names}
    sent = Counter(rule.window_at(probe.boot) for probe in probes)
    for number, event in enumerate(recorded):
        if event["sent"] < sent[number]:  # it was judged without the late probes, so its shares may differ
            continue
        said = {rule.prefix + zone: share for zone, share in event["zones"].items()}
        said |= {OF_REGION + name: share for name, share in event.get("regions", {}).items()}
        said[REGIONAL] = event["region"]
        found = {name: rounded(own[number]) for name, own in shares.items()}
        if event["sent"] > sent[number] or said != found:
            yield f"the window that was judged at {event['t']:.1f} s does not match the probes on record"
    for name, own in shares.items():
        if all(share is None for share in own[:windows]):
            yield f"{name} had no probe in any window"


CHECK = Check(
    check_run,
    title="Alarms match the probes",
    meaning=(
        "Every window is counted again from the probes: each alarm fired and cleared when it had to, and at no other "
        "time. Alarms on the load are checked against its history."
    ),
    failure="alarms did not match the measurements",
)
