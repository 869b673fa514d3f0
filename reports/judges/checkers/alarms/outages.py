"""Finds the total outages, in which an alarm fires without waiting for its windows."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from reports.judges.checkers.alarms.recorded import READ_S, REGIONAL, DueChange, RecordedRule
from reports.rundir import Finding, Probe


class Outage(NamedTuple):
    """A time on the boot clock in which every probe failed."""

    since: float
    until: float


def judge_early(
    name: str, rule: RecordedRule, probes: Sequence[Probe], told: Sequence[DueChange], last: float, start_boot_s: float
) -> list[Finding]:
    """Report an alarm that fired early without a total outage, or did not fire in one long enough to be noticed."""
    wrong = []
    for change in told:
        if change.early and not is_out_at(change.boot, name, rule, probes):
            wrong.append((change.boot, "fired early without a total outage"))
    delay_s = rule.grace_s + READ_S
    for outage in outages_of(name, rule, probes, delay_s):
        due = outage.since + delay_s
        states = [change.state for change in told if change.boot <= due]
        if due < min(outage.until, last) and states[-1:] != ["fired"]:
            wrong.append((outage.since, "did not fire in a total outage"))
    return [{"what": f"{name} {what} at {at - start_boot_s:.1f} s", "alarm": name} for at, what in wrong]


def is_out_at(boot: float, name: str, rule: RecordedRule, probes: Sequence[Probe]) -> bool:
    """Whether an alarm may have seen a total outage at this time."""
    seen = [probe for probe in probes if _known_at(probe) <= boot]
    return any(outage.until == math.inf for outage in outages_of(name, rule, seen))


def _known_at(probe: Probe) -> float:
    """In the alarm's favour: it may know of a failure at once, and of a success only when it has certainly read it."""
    if probe.good:
        return probe.boot + (probe.ms / 1000 + READ_S)
    return probe.boot


def outages_of(name: str, rule: RecordedRule, probes: Sequence[Probe], delay_s: float = 0.0) -> list[Outage]:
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
