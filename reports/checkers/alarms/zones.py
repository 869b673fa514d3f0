"""Checks the alarms of zones and of the region, by counting their windows again from the probes.

The rule: below the threshold in two of the last three windows fires, two good ones of three clear, a window without
data argues for nothing. The region is every canary through every endpoint; a zone is its endpoint as the middle one of
the canaries sees it, of two the worse one.

Standalone canaries with long windows also fire early, between two windows, once every probe has failed for
``outage_s``. Good windows from before the end of such an outage need not clear the alarm.

Answers that came after their window was judged may or may not have been counted: a window that they could turn over is
taken for what the alarm makes of it. A probe that was overdue is on record as failed, like any other.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from operator import ge, lt

from reports.checkers.alarms.outages import Outage, outages_of
from reports.checkers.alarms.recorded import NEEDED, OF, READ_S, REGIONAL, DueChange, RecordedRule
from reports.rundir import Finding, Probe


@dataclass(slots=True)
class Tally:
    """The number of probes sent, and of those answered correctly."""

    sent: int = 0
    good: int = 0


def judge(
    name: str, rule: RecordedRule, probes: Sequence[Probe], told: Sequence[DueChange], windows: int, start_boot_s: float
) -> list[Finding]:
    """Replay the alarm's recorded changes window by window, and report the first that contradicts the probes."""
    # The alarm may or may not have counted late answers. It may act on either view, and must act if both agree.
    views = [shares_of(name, rule, probes, windows, late) for late in (False, True)]
    said = {change.window: change.state for change in told if not change.early}
    early = {change.window for change in told if change.early}
    outages = outages_of(name, rule, probes)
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


def shares_of(name: str, rule: RecordedRule, probes: Sequence[Probe], windows: int, late: bool) -> list[float | None]:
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


def rounded(share: float | None) -> float | None:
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
        "shares": list(map(rounded, shares)),
    }
