"""The lesson of the zone shift: an alarm moves traffic away from one bad zone, and from nothing else.

It shares nothing with the decision. The faults say which zones were bad when, and the load's history what that cost.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from blackstart._shared.phrases import named, seconds
from reports.judges.checkers.evidence import Check, History, conclude
from reports.judges.metrics import fault_records, load_operations
from reports.rundir import CheckResult, Event, Finding, Operation, Plan, RunDir, read_events
from reports.rundir.events import events_of
from reports.rundir.vocabulary.database import ShiftEvent

NAME = "zone_shift"
WITHIN_S = 20.0
"""For a shift to begin, and for one to end when a second zone is bad."""
MINUTE_S = 60.0
LAG_S = 5.0
ERRORS_MAX = 0.4
"""Of the errors that a minute would have without the shift."""
ERRORS_MIN = 10
"""With fewer, customers had nothing to be spared."""


class Spell(NamedTuple):
    """A time in which the same zones had faults, or were left."""

    zones: frozenset[str]
    begin_s: float
    end_s: float


class Outcome(NamedTuple):
    is_right: bool
    text: str


def check(run: RunDir, history: History) -> CheckResult:
    events, unreadable = read_events(run.events)
    all_spells = list(bad_spells(run.read_plan(), events))
    spells = [spell for spell in all_spells if spell.end_s - spell.begin_s >= WITHIN_S]
    shifts, errors_s = shifts_in(events), error_times(history.operations, history.start_ns)
    findings: list[Finding] = [
        {"what": f"zone {min(shift.zones)} was left, although it was not the one bad zone", "invoked_s": shift.begin_s}
        for shift in shifts
        if not any(_explains(spell, shift) for spell in all_spells)
    ]
    said = []
    for spell in spells:
        during = [shift for shift in shifts if shift.begin_s < spell.end_s and shift.end_s > spell.begin_s]
        # After one shift, the next must wait.
        if len(spell.zones) > 1 or spell is spells[0]:
            outcome = _of_several(spell, during) if len(spell.zones) > 1 else _of_one(spell, during, errors_s)
            said.append(outcome.text)
            findings += [] if outcome.is_right else [{"what": outcome.text, "invoked_s": spell.begin_s}]
    doubt = ""
    if unreadable:
        doubt = f"the timeline cannot be read ({unreadable[0]})"
    elif not spells:
        doubt = f"no zone had a fault for {WITHIN_S:g} s"
    elif not findings and len(errors_s) < ERRORS_MIN:
        doubt = "the faults made next to no request of the load fail"
    fine = "; ".join(said)
    return conclude(NAME, history, len(spells), findings, unsure=doubt, fine=fine, bad=lambda _: findings[0]["what"])


def _explains(spell: Spell, shift: Spell) -> bool:
    """The probes of a short fault may be judged only after its end."""
    return spell.zones == shift.zones and spell.begin_s <= shift.begin_s <= spell.end_s + LAG_S


def _of_several(spell: Spell, shifts: Sequence[Spell]) -> Outcome:
    bad = named("zone", sorted(spell.zones))
    if lasting := [shift for shift in shifts if min(shift.end_s, spell.end_s) > spell.begin_s + WITHIN_S]:
        return Outcome(False, f"zone {min(lasting[0].zones)} stayed left for {WITHIN_S:g} s of faults in {bad}")
    outcome = "no second zone was left, and the first returned" if shifts else "no zone was left"
    return Outcome(True, f"with faults in {bad}, {outcome}")


def _of_one(spell: Spell, shifts: Sequence[Spell], errors_s: Sequence[float]) -> Outcome:
    bad = f"zone {min(spell.zones)}"
    if not shifts or shifts[0].begin_s > spell.begin_s + WITHIN_S:
        return Outcome(False, f"{bad} had a fault, and was not left within {WITHIN_S:g} s")
    if shifts[0].end_s < spell.end_s:
        return Outcome(False, f"{bad} was used again while it had its fault")
    after_s, length_s = shifts[0].begin_s - spell.begin_s, min(MINUTE_S, spell.end_s - spell.begin_s)
    before, in_all = (sum(0 <= at_s - spell.begin_s < end_s for at_s in errors_s) for end_s in (after_s, length_s))
    if not before:
        return Outcome(True, f"{bad} was left after {seconds(after_s)}")
    # Without the shift, they would have gone on at their rate before it.
    share = in_all / (before * length_s / after_s)
    errors = f"customers were spared {100 * max(0.0, 1 - share):.0f} % of the errors of {length_s:.0f} s"
    return Outcome(share <= ERRORS_MAX * MINUTE_S / length_s, f"{bad} was left after {seconds(after_s)}, and {errors}")


def error_times(operations: Sequence[Operation], start_ns: int) -> list[float]:
    """When each request of the load was sent that got a server's error, or no answer."""
    failed = (one for one in load_operations(operations) if one.outcome != "ok" and not 0 < (one.status or 0) < 500)
    return [(one.invoked_ns - start_ns) / 1e9 for one in failed]


def bad_spells(plan: Plan, events: Sequence[Event]) -> Iterator[Spell]:
    zone_of = {node.name: node.az for node in plan.nodes if node.az}
    end_s = max((event["t"] for event in events), default=0.0)
    faults = [
        Spell(frozenset(filter(None, map(zone_of.get, fault.targets))), fault.injected_s, fault.healed_s or end_s)
        for fault in fault_records(events)
        if fault.injected_s is not None and fault.kind != "surge"
    ]
    for begin_s, until_s in pairwise(sorted({at_s for fault in faults for at_s in (fault.begin_s, fault.end_s)})):
        if zones := frozenset().union(*(fault.zones for fault in faults if fault.begin_s <= begin_s < fault.end_s)):
            yield Spell(zones, begin_s, until_s)


def shifts_in(events: Sequence[Event]) -> list[Spell]:
    changes = [(event["t"], event["zone"]) for event in events_of(ShiftEvent, events)]
    spans = pairwise([*changes, (math.inf, "")])
    return [Spell(frozenset([zone]), begin_s, end_s) for (begin_s, zone), (end_s, _) in spans if zone]


CHECK = Check(
    check,
    title="Traffic leaves one bad zone, and nothing else",
    meaning=f"One zone with a fault was left within {WITHIN_S:g} s. With faults in several, none was.",
    failure="traffic stayed in a bad zone, or left the wrong one",
)
