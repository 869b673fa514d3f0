"""Checks that each alarm fired when the canaries' recorded probes say that it must, and only then.

The windows are counted again from the probes, by code of its own that shares nothing with what raised the alarms
(``canaries/alarms/evaluation.py``). The rule: below the threshold in two of the last three windows fires, two good ones
of three clear, a window without data argues for nothing. The region is every canary through every endpoint; a zone is
its endpoint as the middle one of the canaries sees it, of two the worse one.

Standalone canaries with long windows also fire early, between two windows, once every probe has failed for
``outage_s``. Good windows from before the end of such an outage need not clear the alarm.

Answers that came after their window was judged may or may not have been counted: a window that they could turn over is
taken for what the alarm makes of it. A probe that was overdue is on record as failed, like any other.

The result is ``unknown`` where the evidence is incomplete: an alarm had no data, the canaries reported their own
failure, or the recorded windows are not those of the recorded probes.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from operator import ge, lt
from typing import NamedTuple

from reports.checkers.evidence import Check, History, events_named, result_with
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
    """The settings by which a run's alarms were evaluated, as its events record them. Times are on the boot clock."""

    begin_boot: float
    window_s: float
    grace_s: float
    threshold: float
    zones: tuple[str, ...]
    prefix: str
    """Name prefix of zone and endpoint alarms."""
    outage_s: float

    @classmethod
    def of(cls, begin: Event) -> RecordedRule:
        return cls(
            begin_boot=float(begin["begin_boot"]),
            window_s=float(begin["window_s"]),
            grace_s=float(begin["grace_s"]),
            threshold=float(begin["threshold"]),
            zones=tuple(map(str, begin["zones"])),
            prefix=f"cfa-{begin.get('each', 'zone')}-",
            outage_s=float(begin.get("outage_s", math.inf)),
        )

    @property
    def names(self) -> list[str]:
        """Of the alarms."""
        return [REGIONAL, *(self.prefix + zone for zone in self.zones)]

    def window_at(self, boot: float) -> int:
        return math.floor((boot - self.begin_boot) / self.window_s)

    def window_ending(self, end_boot: float) -> int:
        return round((end_boot - self.begin_boot) / self.window_s) - 1

    def end_of(self, window: int) -> float:
        return self.begin_boot + (window + 1) * self.window_s

    def judged_by(self, boot: float) -> int:
        """How many windows were over, with their grace, and had been looked at."""
        return max(0, self.window_at(boot - READ_S - self.grace_s))


class Outage(NamedTuple):
    """A time on the boot clock in which every probe failed."""

    since: float
    until: float


@dataclass(slots=True)
class Tally:
    """The number of probes sent, and of those answered correctly."""

    sent: int = 0
    good: int = 0


class DueChange(NamedTuple):
    """An alarm's firing or clearing at the end of window number ``window``, or before that if it fired ``early``."""

    name: str
    state: str
    window: int
    early: bool = False
    boot: float = 0.0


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
    told = _told(changes, rule)
    findings: list[Finding] = []
    for name in rule.names:
        own = [change for change in told if change.name == name]
        # One finding for each alarm: what follows from the first wrong step is no news.
        early = _judge_early(name, rule, probes, own, last_boot, start_boot_s)
        findings += early[:1] or _judge(name, rule, probes, own, windows, start_boot_s)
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


def _told(events: Iterable[Event], rule: RecordedRule) -> list[DueChange]:
    """The recorded changes, each with its window."""
    changes: list[DueChange] = []
    for event in events:
        name = str(event["name"])
        moment = float(event.get("window_end_boot", event["boot"] - rule.grace_s))
        window = rule.window_ending(moment)
        early = event["state"] == "fired" and "why" in event and not event.get("shares")
        if early:  # it belongs to the first window that had not been judged yet
            after_earlier = [change.window + 1 for change in changes if change.name == name]
            window = max([rule.judged_by(moment), *after_earlier])
        changes.append(DueChange(name, str(event["state"]), window, early, moment))
    return changes


def _impossible(changes: Sequence[Event], rule: RecordedRule, *, game_day: bool) -> Iterator[Finding]:
    """Report alarm records that are invalid regardless of the probes. Only game days forbid extra alarms."""
    last: dict[str, DueChange] = {}
    for event, change in zip(changes, _told(changes, rule), strict=True):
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

    shares = {name: _shares(name, rule, probes, max(windows, len(recorded)), late=True) for name in rule.names}
    sent = Counter(rule.window_at(probe.boot) for probe in probes)
    for number, event in enumerate(recorded):
        if event["sent"] < sent[number]:  # it was judged without the late probes, so its shares may differ
            continue
        said = {rule.prefix + zone: share for zone, share in event["zones"].items()}
        said[REGIONAL] = event["region"]
        found = {name: _rounded(own[number]) for name, own in shares.items()}
        if event["sent"] > sent[number] or said != found:
            yield f"the window that was judged at {event['t']:.1f} s does not match the probes on record"
    for name, own in shares.items():
        if all(share is None for share in own[:windows]):
            yield f"{name} had no probe in any window"


def _judge(
    name: str, rule: RecordedRule, probes: Sequence[Probe], told: Sequence[DueChange], windows: int, start_boot_s: float
) -> list[Finding]:
    """Replay the alarm's recorded changes window by window, and report the first that contradicts the probes."""
    # The alarm may or may not have counted late answers. It may act on either view, and must act if both agree.
    views = [_shares(name, rule, probes, windows, late) for late in (False, True)]
    said = {change.window: change.state for change in told if not change.early}
    early = {change.window for change in told if change.early}
    outages = _outages(name, rule, probes)
    firing = False
    for number in range(windows):
        recent = [view[max(0, number - OF + 1) : number + 1] for view in views]
        lows = [_count(shares, lt, rule.threshold) >= NEEDED for shares in recent]
        fines = [_count(shares, ge, rule.threshold) >= NEEDED for shares in recent]
        if number in early:
            firing = True
        wrong = ""
        match said.get(number):
            case "fired":
                if firing or not any(lows):
                    wrong = "fired for no reason"
            case "cleared":
                if not firing or not any(fines):
                    wrong = "cleared for no reason"
            case _ if not firing:
                if all(lows):
                    wrong = "did not fire"
            case _:
                if all(fines) and not _is_held(rule, outages, number):
                    wrong = "did not clear"
        if wrong:
            return [_finding(name, rule, wrong, number, recent[0], start_boot_s)]
        if number in said:
            firing = said[number] == "fired"
    return []


def _count(shares: Iterable[float | None], compare: Callable[[float, float], bool], threshold: float) -> int:
    """How many windows lie on one side of the threshold. One without data argues for nothing."""
    return sum(share is not None and compare(share, threshold) for share in shares)


def _is_held(rule: RecordedRule, outages: Sequence[Outage], window: int) -> bool:
    """Whether a total outage reaches into the windows that would clear the alarm, or began before they were judged."""
    judged = rule.end_of(window) + rule.grace_s + READ_S
    oldest = rule.end_of(window) - OF * rule.window_s
    return any(outage.since <= judged and outage.until > oldest for outage in outages)


def _judge_early(
    name: str, rule: RecordedRule, probes: Sequence[Probe], told: Sequence[DueChange], last: float, start_boot_s: float
) -> list[Finding]:
    """Report an alarm that fired early without a total outage, or did not fire in one long enough to be noticed."""
    wrong = []
    for change in told:
        if not change.early:
            continue
        seen = [probe for probe in probes if _known_at(probe) <= change.boot]
        if not any(outage.until == math.inf for outage in _outages(name, rule, seen)):
            wrong.append((change.boot, "fired early without a total outage"))
    delay_s = rule.grace_s + READ_S
    for outage in _outages(name, rule, probes, delay_s):
        due = outage.since + delay_s
        states = [change.state for change in told if change.boot <= due]
        if due < min(outage.until, last) and states[-1:] != ["fired"]:
            wrong.append((outage.since, "did not fire in a total outage"))
    return [{"what": f"{name} {what} at {at - start_boot_s:.1f} s", "alarm": name} for at, what in wrong]


def _known_at(probe: Probe) -> float:
    """In the alarm's favour: it may know of a failure at once, and of a success only when it has certainly read it."""
    if probe.good:
        return probe.boot + (probe.ms / 1000 + READ_S)
    return probe.boot


def _outages(name: str, rule: RecordedRule, probes: Sequence[Probe], delay_s: float = 0.0) -> list[Outage]:
    """The total outages for which this alarm should fire; ``probes`` are in sending order.

    Failures within ``delay_s`` after a good probe are left out, because they may have been read before it.
    """
    watches_everything = name == REGIONAL or len(rule.zones) <= 1
    if rule.outage_s == math.inf or not watches_everything:
        return []
    outages = []
    failing_since: dict[str, float] = {}
    down_since: dict[str, float] = {}
    last_good = -math.inf

    def end_outage(until: float) -> None:
        if len(down_since) == len(rule.zones):
            outages.append(Outage(max(down_since.values()), until))
        failing_since.clear()
        down_since.clear()

    for probe in probes:
        if probe.good:
            last_good = probe.boot
            end_outage(probe.boot)
        elif probe.boot >= last_good + delay_s:
            failing_s = probe.boot - failing_since.setdefault(probe.endpoint_az, probe.boot)
            if failing_s >= rule.outage_s:
                down_since.setdefault(probe.endpoint_az, probe.boot)
    end_outage(math.inf)
    return outages


def _shares(name: str, rule: RecordedRule, probes: Sequence[Probe], windows: int, late: bool) -> list[float | None]:
    """The probe success rate that an alarm watches, per window; ``late`` includes responses that may have been late."""
    tallies: list[defaultdict[str, Tally]] = [defaultdict(Tally) for _ in range(windows)]
    for probe in probes:
        number = rule.window_at(probe.boot)
        if not 0 <= number < windows:
            continue
        judged = rule.end_of(number) + rule.grace_s
        if not late and probe.boot + probe.ms / 1000 > judged - READ_S:
            continue
        if name == REGIONAL:
            observer = ""  # all canaries count as one
        elif name == rule.prefix + probe.endpoint_az:
            observer = probe.az
        else:
            continue
        tally = tallies[number][observer]
        tally.sent += 1
        tally.good += probe.good
    return [_middle_share(by_observer.values()) for by_observer in tallies]


def _middle_share(tallies: Iterable[Tally]) -> float | None:
    """The median; of two, the worse."""
    shares = sorted(tally.good / tally.sent for tally in tallies)
    if not shares:
        return None
    return shares[(len(shares) - 1) // 2]


def _rounded(share: float | None) -> float | None:
    """As it is recorded."""
    return None if share is None else round(share, 4)


def _finding(
    name: str, rule: RecordedRule, wrong: str, number: int, shares: Sequence[float | None], start_boot_s: float
) -> Finding:
    end = rule.end_of(number) - start_boot_s
    seen = ", ".join("no data" if share is None else f"{share:.1%}" for share in shares)
    return {
        "what": f"{name} {wrong} at {end:.1f} s: its last windows were {seen}, its threshold is {rule.threshold:.0%}",
        "alarm": name,
        "window_ended_s": round(end, 3),
        "shares": list(map(_rounded, shares)),
    }


CHECK = Check(
    check_run,
    title="Alarms match the probes",
    meaning=(
        "Every window is counted again from the probes: each alarm fired and cleared when it had to, and at no other "
        "time."
    ),
    failure="alarms did not match the measurements",
)
