"""Checks the alarms of zones and of the region, by counting their windows again from the probes.

The rule: below the threshold in two of the last three windows fires, two good ones of three clear, a window without
data argues for nothing. A zone is its endpoint as the middle one of the canaries sees it, of two the worse one. A
region is every canary through every endpoint. From the third edition on, that is without the canary of a dark zone:
one that had no good answer, and whose own zone gave none to those that had.

Standalone canaries with long windows also fire early, between two windows, once every probe has failed for
``outage_s``. Good windows from before the end of such an outage need not clear the alarm.

Answers that came after their window was judged may or may not have been counted: a window that they could turn over is
taken for what the alarm makes of it. A probe that was overdue is on record as failed, like any other.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from operator import ge, lt

from reports.judges.checkers.alarms.outages import Outage, outages_of
from reports.judges.checkers.alarms.recorded import NEEDED, OF, READ_S, REGIONAL, DueChange, RecordedRule
from reports.rundir import Finding, Probe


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
    counted: list[list[Probe]] = [[] for _ in range(windows)]
    zones = rule.regions.get(name, [name.removeprefix(rule.prefix)])
    for probe in probes:
        number = rule.window_at(probe.boot)
        if not 0 <= number < windows:
            continue
        judged = rule.end_of(number) + rule.grace_s
        if not late and probe.boot + probe.ms / 1000 > judged - READ_S:
            continue
        if name == REGIONAL or probe.endpoint_az in zones:
            counted[number].append(probe)
    if name != REGIONAL and name not in rule.regions:
        return list(map(_middle_share, counted))
    return [_share(_outside_dark_zones(own) if rule.edition >= 3 else own) for own in counted]


def _outside_dark_zones(probes: Sequence[Probe]) -> list[Probe]:
    answered = {probe.az for probe in probes if probe.good}
    dark = set()
    for canary in {probe.az for probe in probes} - answered:
        at_its_zone = [probe.good for probe in probes if probe.endpoint_az == canary and probe.az in answered]
        if at_its_zone and not any(at_its_zone):
            dark.add(canary)
    return [probe for probe in probes if probe.az not in dark]


def _share(probes: Sequence[Probe]) -> float | None:
    return sum(probe.good for probe in probes) / len(probes) if probes else None


def _middle_share(probes: Sequence[Probe]) -> float | None:
    """The median of the canaries; of two, the worse."""
    by_canary = defaultdict(list)
    for probe in probes:
        by_canary[probe.az].append(probe.good)
    shares = sorted(sum(own) / len(own) for own in by_canary.values())
    return shares[(len(shares) - 1) // 2] if shares else None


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
