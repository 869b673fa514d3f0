"""Checks that each alarm fired when the canaries' recorded probes say that it must, and only then.

It shares no code with what raised the alarms (``canaries/alarms``).

The result is ``unknown`` where the evidence is incomplete: an alarm had no data, the canaries reported their own
failure, or the recorded windows are not those of the recorded probes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from reports.checkers.alarms.outages import judge_early
from reports.checkers.alarms.recorded import READ_S, REGIONAL, DueChange, RecordedRule, changes_in
from reports.checkers.alarms.zones import judge, rounded, shares_of
from reports.checkers.evidence import Check, History, events_named, result_with
from reports.phrases import counted
from reports.rundir import CheckResult, Event, Finding, Probe, RunDir, read_events, read_probes

NAME = "alarms"
STUCK_S = 15.0
"""Windows of so long in total may be left unjudged at the end, on a busy machine."""


def check_run(run: RunDir, history: History) -> CheckResult:
    events, _ = read_events(run.events)
    if run.read_plan().extra.get("canaries") and not events_named("canaries", events):
        return CheckResult(name=NAME, result="unknown", why="the planned alarms were never started")
    if any(run.canaries.glob("*.1.jsonl")):  # the files have been rotated
        return CheckResult(name=NAME, result="unknown", why="the oldest probes may no longer be on record")
    probes, _ = read_probes(run.canaries)
    return check(probes, events, run.start_boot_s)


def check(probes: Sequence[Probe], events: Sequence[Event], start_boot_s: float) -> CheckResult:
    """Check the timeline's alarms against the probes."""
    begin = _canaries_event("begin", events)
    if begin is None:
        if events_named("alarm", events) or events_named("window", events):
            return CheckResult(name=NAME, result="unknown", why="the settings of the alarms are not on record")
        return CheckResult(name=NAME, result="skipped", why="this run had no alarms")
    of_canaries = events_named("canaries", events)
    if any(event.get("alarms") for event in of_canaries):
        return CheckResult(name=NAME, result="skipped", why="the alarms used custom rules")
    if any(event.get("resumed") for event in of_canaries):
        return CheckResult(name=NAME, result="unknown", why="the alarms took over their state from earlier canaries")
    if not probes:
        return CheckResult(name=NAME, result="unknown", why="there is no probe on record to judge the alarms by")

    rule = RecordedRule.of(begin)
    last_boot = _last_boot(begin, probes, events)
    windows = rule.judged_by(last_boot)
    watchdogs = begin.get("watchdog_alarms", ())
    changes = [event for event in events_named("alarm", events) if event.get("name") not in watchdogs]
    told = changes_in(changes, rule)
    findings: list[Finding] = []
    for name in rule.names:
        own = [change for change in told if change.name == name]
        # One finding for each alarm: what follows from the first wrong step is no news.
        early = judge_early(name, rule, probes, own, last_boot, start_boot_s)
        findings += early[:1] or judge(name, rule, probes, own, windows, start_boot_s)
    findings += _impossible(changes, rule, game_day=bool(events_named("window", events)))

    looked_at = windows * len(rule.names)
    if findings:
        why = f"{counted(len(findings), 'alarm')} did not match the probes"
        return result_with(NAME, "failed", why, looked_at, findings)
    if not windows:
        why = "no window was over before the canaries ended: run longer, or shorten canaries.window"
        return result_with(NAME, "unknown", why, looked_at)
    if gap := next(_gaps(probes, events, begin, rule, windows), ""):
        return result_with(NAME, "unknown", gap, looked_at)
    why = f"{len(rule.names)} alarms over {windows} windows of {rule.window_s:g} s: {_summary(told)}, correctly"
    return result_with(NAME, "ok", why, looked_at)


def _canaries_event(state: str, events: Sequence[Event]) -> Event | None:
    return next((event for event in events_named("canaries", events) if event.get("state") == state), None)


def _last_boot(begin: Event, probes: Sequence[Probe], events: Sequence[Event]) -> float:
    """The latest time at which the alarms are known to have run."""
    if "each" in begin:  # standalone canaries record neither their windows nor their end
        return max(probe.boot for probe in probes)
    if end := _canaries_event("end", events):
        return float(end["boot"])
    return max((float(window["boot"]) for window in events_named("window", events)), default=0.0)


def _summary(told: Sequence[DueChange]) -> str:
    fired = sum(change.state == "fired" for change in told)
    if not fired:
        return "none fired"
    return f"{fired} fired, {len(told) - fired} cleared"


def _impossible(changes: Sequence[Event], rule: RecordedRule, *, game_day: bool) -> Iterator[Finding]:
    """Report alarm records that are invalid regardless of the probes. Only game days forbid extra alarms."""
    last: dict[str, DueChange] = {}
    for event, change in zip(changes, changes_in(changes, rule), strict=True):
        before = last.get(change.name, DueChange(change.name, "cleared", -1))
        last[change.name] = change
        wrong = ""
        if change.name not in rule.names:
            if game_day:
                wrong = "is not an alarm of this run"
        elif {before.state, change.state} != {"fired", "cleared"} or change.window <= before.window:
            wrong = f"is recorded as {change.state} twice, or out of order"
        elif event["boot"] < float(event.get("window_end_boot", 0.0)) - READ_S:
            wrong = f"{change.state} before its window ended"
        elif not change.early and event.get("threshold", rule.threshold) != rule.threshold:
            wrong = f"used the threshold {event['threshold']}, not {rule.threshold}"
        if wrong:
            yield {"what": f"{change.name} {wrong} (at {event['t']:.1f} s)", "alarm": change.name}


def _gaps(
    probes: Sequence[Probe], events: Sequence[Event], begin: Event, rule: RecordedRule, windows: int
) -> Iterator[str]:
    """Yield reasons why the alarm check is inconclusive, such as duplicate probes or missing windows."""
    for event in events_named("alarm", events):
        if event.get("name") in begin.get("watchdog_alarms", ()):
            yield f"{event['name']} {event.get('state')} at {event['t']:.1f} s: {event.get('why')}"
    distinct = {(probe.az, probe.key, probe.op, probe.boot) for probe in probes}
    if len(distinct) < len(probes):
        yield "a probe is on record twice"

    recorded = events_named("window", events)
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
        "time."
    ),
    failure="alarms did not match the measurements",
)
