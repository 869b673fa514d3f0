"""Alarms: did each fire when the probes on record say that it must, and only then?

The windows are counted again from the probes, by code of its own that shares nothing with what raised the alarms
(``canaries/alarms.py``). The rule: below the threshold in two of the last three windows fires, two good ones of three
clear, a window without data argues for nothing. The region is every canary through every endpoint; a zone is its
endpoint as the middle one of the canaries sees it, of two the worse one.

Standalone canaries with long windows also fire early, between two windows, once every probe has failed for
``outage_s``. Good windows from before the end of such an outage need not clear the alarm.

Answers that came after their window was judged may or may not have been counted: a window that they could turn over is
taken for what the alarm makes of it. A probe that was overdue is on record as failed, like any other.

The result is ``unknown`` where the evidence is incomplete: an alarm had no data, the canaries reported their own
failure, or the recorded windows are not those of the recorded probes.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from reports.checkers.evidence import FINDINGS_MAX, Check, History
from reports.phrases import counted
from reports.rundir import CheckResult, Event, Finding, Probe, RunDir, read_events, read_probes

NAME = "alarms"
REGIONAL = "cfa-availability"
NEEDED, OF = 2, 3
READ_S = 1.0
"""Maximum delay before the alarm evaluator reads a probe."""
STUCK_S = 15.0
"""Windows of so long in total may be left unjudged at the end, on a busy machine."""


class RecordedRule(NamedTuple):
    """Recorded alarm settings; times are on the boot clock."""

    begin_boot: float
    window_s: float
    grace_s: float
    threshold: float
    zones: tuple[str, ...]
    prefix: str
    """Name prefix of zone and endpoint alarms."""
    outage_s: float


class DueChange(NamedTuple):
    """An alarm's firing or clearing at the end of window number ``window``, or before that if it fired ``early``."""

    name: str
    state: str
    window: int
    early: bool = False
    boot: float = 0.0


def check_run(run: RunDir, history: History) -> CheckResult:
    events = read_events(run.events)[0]
    if run.read_plan().extra.get("canaries") and not any(event.get("event") == "canaries" for event in events):
        return CheckResult(name=NAME, result="unknown", why="the planned alarms were never started")
    if any(run.canaries.glob("*.1.jsonl")):
        return CheckResult(name=NAME, result="unknown", why="the oldest probes may no longer be on record")
    return check(read_probes(run.canaries)[0], events, run.start_boot_s)


def check(probes: Sequence[Probe], events: Sequence[Event], start_boot_s: float) -> CheckResult:
    """Check the timeline's alarms against the probes."""
    begin = next((e for e in events if e.get("event") == "canaries" and e.get("state") == "begin"), None)
    if begin is None:
        if any(e.get("event") in ("alarm", "window") for e in events):
            return CheckResult(name=NAME, result="unknown", why="the settings of the alarms are not on record")
        return CheckResult(name=NAME, result="skipped", why="this run had no alarms")
    if any(e.get("alarms") for e in events if e.get("event") == "canaries"):
        return CheckResult(name=NAME, result="skipped", why="the alarms used custom rules")
    if any(e.get("resumed") for e in events if e.get("event") == "canaries"):
        return CheckResult(name=NAME, result="unknown", why="the alarms took over their state from earlier canaries")
    if not probes:
        return CheckResult(name=NAME, result="unknown", why="there is no probe on record to judge the alarms by")
    rule = RecordedRule(
        float(begin["begin_boot"]),
        float(begin["window_s"]),
        float(begin["grace_s"]),
        float(begin["threshold"]),
        tuple(str(zone) for zone in begin["zones"]),
        f"cfa-{begin.get('each', 'zone')}-",
        float(begin.get("outage_s", math.inf)),
    )
    end = next((e for e in events if e.get("event") == "canaries" and e.get("state") == "end"), None)
    last = float(end["boot"]) if end else max((e["boot"] for e in events if e.get("event") == "window"), default=0.0)
    if "each" in begin:  # standalone canaries record neither their windows nor their end
        last = max(probe.boot for probe in probes)
    # The last window that was over, with its grace, and looked at before the alarms ended.
    windows = max(0, math.floor((last - READ_S - rule.grace_s - rule.begin_boot) / rule.window_s))
    watchdogs = begin.get("watchdog_alarms", ())
    changes = [e for e in events if e.get("event") == "alarm" and e.get("name") not in watchdogs]
    told = _told(changes, rule)
    findings: list[Finding] = []
    for name in _names(rule):
        own = [change for change in told if change.name == name]
        early = _judge_early(name, rule, probes, own, last, start_boot_s)
        findings += early[:1] or _judge(name, rule, probes, own, windows, start_boot_s)
    findings += _impossible(changes, rule, game_day=any(e.get("event") == "window" for e in events))
    if findings:
        result, why = "failed", f"{counted(len(findings), 'alarm')} did not match the probes"
    elif not windows:
        result, why = "unknown", "no window was over before the canaries ended: run longer, or shorten canaries.window"
    elif gap := next(_gaps(probes, events, begin, rule, windows), ""):
        result, why = "unknown", gap
    else:
        fired = sum(change.state == "fired" for change in told)
        said = "none fired" if not fired else f"{fired} fired" + f", {len(told) - fired} cleared"
        result, why = (
            "ok",
            f"{1 + len(rule.zones)} alarms over {windows} windows of {rule.window_s:g} s: {said}, correctly",
        )
    return CheckResult(
        name=NAME,
        result=result,  # type: ignore[arg-type]
        looked_at=windows * (1 + len(rule.zones)),
        findings=findings[:FINDINGS_MAX],
        found=len(findings),
        why=why,
    )


def _names(rule: RecordedRule) -> list[str]:
    return [REGIONAL, *(rule.prefix + zone for zone in rule.zones)]


def _told(events: Iterable[Event], rule: RecordedRule) -> list[DueChange]:
    changes: list[DueChange] = []
    for event in events:
        moment = float(event.get("window_end_boot", event["boot"] - rule.grace_s))
        name, number = str(event["name"]), _number(moment, rule)
        if early := (event["state"] == "fired" and "why" in event and not event.get("shares")):
            unjudged = math.floor((moment - READ_S - rule.grace_s - rule.begin_boot) / rule.window_s)
            number = max(0, unjudged, *(change.window + 1 for change in changes if change.name == name))
        changes.append(DueChange(name, str(event["state"]), number, early, moment))
    return changes


def _number(end_boot: float, rule: RecordedRule) -> int:
    return round((end_boot - rule.begin_boot) / rule.window_s) - 1


def _impossible(changes: Sequence[Event], rule: RecordedRule, *, game_day: bool) -> Iterator[Finding]:
    """Report alarm records that are invalid regardless of the probes. Only game days forbid extra alarms."""
    last: dict[str, DueChange] = {}
    for event, change in zip(changes, _told(changes, rule), strict=True):
        before = last.get(change.name, DueChange(change.name, "cleared", -1))
        last[change.name] = change
        if change.name not in _names(rule):
            wrong = "is not an alarm of this run" if game_day else ""
        elif {before.state, change.state} != {"fired", "cleared"} or change.window <= before.window:
            wrong = f"is recorded as {change.state} twice, or out of order"
        elif event["boot"] < float(event.get("window_end_boot", 0.0)) - READ_S:
            wrong = f"{change.state} before its window ended"
        elif not change.early and event.get("threshold", rule.threshold) != rule.threshold:
            wrong = f"used the threshold {event['threshold']}, not {rule.threshold}"
        else:
            wrong = ""
        if wrong:
            yield {"what": f"{change.name} {wrong} (at {event['t']:.1f} s)", "alarm": change.name}


def _gaps(
    probes: Sequence[Probe], events: Sequence[Event], begin: Event, rule: RecordedRule, windows: int
) -> Iterator[str]:
    """Yield reasons why the alarm check is inconclusive, such as duplicate probes or missing windows."""
    for event in events:
        if event.get("event") == "alarm" and event.get("name") in begin.get("watchdog_alarms", ()):
            yield f"{event['name']} {event.get('state')} at {event['t']:.1f} s: {event.get('why')}"
    if len({(probe.az, probe.key, probe.op, probe.boot) for probe in probes}) < len(probes):
        yield "a probe is on record twice"
    recorded = [event for event in events if event.get("event") == "window"]
    if [_number(float(event["end_boot"]), rule) for event in recorded] != list(range(len(recorded))):
        yield "a recorded window is missing, repeated or out of order"
    elif recorded and (windows - len(recorded)) * rule.window_s > STUCK_S:
        yield f"only {len(recorded)} of {windows} windows were judged"
    shares = {name: _shares(name, rule, probes, max(windows, len(recorded)), late=True) for name in _names(rule)}
    sent = Counter(math.floor((probe.boot - rule.begin_boot) / rule.window_s) for probe in probes)
    for number, event in enumerate(recorded):
        said = {REGIONAL: event["region"], **{rule.prefix + zone: share for zone, share in event["zones"].items()}}
        found = {name: None if (share := own[number]) is None else round(share, 4) for name, own in shares.items()}
        # A window that was judged with fewer probes did not have the late ones.
        if event["sent"] > sent[number] or (event["sent"] == sent[number] and said != found):
            yield f"the window that was judged at {event['t']:.1f} s does not match the probes on record"
    for name, own in shares.items():
        if all(share is None for share in own[:windows]):
            yield f"{name} had no probe in any window"


def _judge(
    name: str, rule: RecordedRule, probes: Sequence[Probe], told: Sequence[DueChange], windows: int, start_boot_s: float
) -> list[Finding]:
    """Replay the alarm's recorded changes window by window, and report the first that contradicts the probes."""
    views = [_shares(name, rule, probes, windows, late) for late in (False, True)]
    said = {change.window: change.state for change in told if not change.early}
    early = {change.window for change in told if change.early}
    outages = _outages(name, rule, probes)
    on = False
    findings: list[Finding] = []
    for number in range(windows):
        recent = [[view[n] for n in range(max(0, number - OF + 1), number + 1)] for view in views]
        lows = [sum(s is not None and s < rule.threshold for s in shares) >= NEEDED for shares in recent]
        fines = [sum(s is not None and s >= rule.threshold for s in shares) >= NEEDED for shares in recent]
        state, on = said.get(number), on or number in early
        if state == "fired":
            wrong = "" if any(lows) and not on else "fired for no reason"
        elif state == "cleared":
            wrong = "" if any(fines) and on else "cleared for no reason"
        elif not on:
            wrong = "did not fire" if all(lows) else ""
        else:
            end = rule.begin_boot + (number + 1) * rule.window_s
            held = any(
                since <= end + rule.grace_s + READ_S and until > end - OF * rule.window_s for since, until in outages
            )
            wrong = "did not clear" if all(fines) and not held else ""
        if wrong:
            findings.append(_finding(name, rule, wrong, number, recent[0], start_boot_s))
            # One finding for each alarm: what follows from the first wrong step is no news.
            return findings
        on = state == "fired" if state else on
    return findings


def _judge_early(
    name: str, rule: RecordedRule, probes: Sequence[Probe], told: Sequence[DueChange], last: float, start_boot_s: float
) -> list[Finding]:
    """Report an alarm that fired early without a total outage, or did not fire in one long enough to be noticed."""
    wrong = []
    for at in (change.boot for change in told if change.early):
        seen = [probe for probe in probes if probe.boot + (probe.ms / 1000 + READ_S if probe.good else 0) <= at]
        if not any(until == math.inf for _, until in _outages(name, rule, seen)):
            wrong.append((at, "fired early without a total outage"))
    delay_s = rule.grace_s + READ_S
    for since, until in _outages(name, rule, probes, delay_s):
        states = [change.state for change in told if change.boot <= since + delay_s]
        if since + delay_s < min(until, last) and states[-1:] != ["fired"]:
            wrong.append((since, "did not fire in a total outage"))
    return [{"what": f"{name} {what} at {at - start_boot_s:.1f} s", "alarm": name} for at, what in wrong]


def _outages(name: str, rule: RecordedRule, probes: Sequence[Probe], delay_s: float = 0.0) -> list[tuple[float, float]]:
    """The (start, end) of each total outage for which this alarm should fire; ``probes`` are in sending order.

    Failures within ``delay_s`` after a good probe are left out, because they may have been read before it.
    """
    if rule.outage_s == math.inf or (name != REGIONAL and len(rule.zones) > 1):
        return []
    found: list[tuple[float, float]] = []
    first: dict[str, float] = {}
    down: dict[str, float] = {}
    good = -math.inf
    for probe in [*probes, None]:
        if probe is None or probe.good:
            good = probe.boot if probe else math.inf
            if len(down) == len(rule.zones):
                found.append((max(down.values()), good))
            first, down = {}, {}
        elif probe.boot >= good + delay_s:
            failing_s = probe.boot - first.setdefault(probe.endpoint_az, probe.boot)
            if failing_s >= rule.outage_s:
                down.setdefault(probe.endpoint_az, probe.boot)
    return found


def _shares(name: str, rule: RecordedRule, probes: Sequence[Probe], windows: int, late: bool) -> list[float | None]:
    """The probe success rate that an alarm watches, per window; ``late`` includes responses that may have been late."""
    counts: list[dict[tuple[str, str], list[int]]] = [{} for _ in range(windows)]
    for probe in probes:
        number = math.floor((probe.boot - rule.begin_boot) / rule.window_s)
        if not 0 <= number < windows:
            continue
        judged = rule.begin_boot + (number + 1) * rule.window_s + rule.grace_s
        if not late and probe.boot + probe.ms / 1000 > judged - READ_S:
            continue
        cell = counts[number].setdefault((probe.az, probe.endpoint_az), [0, 0])
        cell[0] += 1
        cell[1] += probe.good
    if name == REGIONAL:
        return [_share(cells.values()) for cells in counts]
    zone = name.removeprefix(rule.prefix)
    return [_middle([cell for (_, where), cell in sorted(cells.items()) if where == zone]) for cells in counts]


def _share(cells: Iterable[Sequence[int]]) -> float | None:
    there = list(cells)
    sent = sum(cell[0] for cell in there)
    return sum(cell[1] for cell in there) / sent if sent else None


def _middle(cells: Sequence[Sequence[int]]) -> float | None:
    shares = sorted(good / sent for sent, good in cells if sent)
    return shares[(len(shares) - 1) // 2] if shares else None


def _finding(
    name: str, rule: RecordedRule, wrong: str, number: int, shares: Sequence[float | None], start_boot_s: float
) -> Finding:
    end = rule.begin_boot + (number + 1) * rule.window_s - start_boot_s
    seen = ", ".join("no data" if share is None else f"{share:.1%}" for share in shares)
    return {
        "what": f"{name} {wrong} at {end:.1f} s: its last windows were {seen}, its threshold is {rule.threshold:.0%}",
        "alarm": name,
        "window_ended_s": round(end, 3),
        "shares": [None if share is None else round(share, 4) for share in shares],
    }


CHECK = Check(
    check_run,
    title="Alarms match the probes",
    meaning=(
        "Every window is counted again from the probes: each alarm fired and cleared when it had to, and at no other "
        "time."
    ),
)
