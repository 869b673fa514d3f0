"""Decides whether the region leaves a zone, and when that returns. Pure.

A zone's own canary has no say about it: it shares the zone's fate, and would make the others look bad, too.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from blackstart._shared.phrases import span
from cluster.runtime.shift import LEASE_S, PATIENCE_S, Shift
from reports.judges.harm.chance import probability_of
from reports.rundir import Probe

STEP_S: Final = 5.0
"""Trouble counts if it shows in two such steps in a row. An election is over sooner."""
MEMORY_S: Final = 30.0
SLOW_MS: Final = 250.0
TROUBLE: Final = 0.1
"""The share of a zone's probes that fail or are slow."""
CHANCE: Final = 1e-5
"""How unlikely it must be that trouble which all zones share would hit one so much more."""
REST_S: Final = 30.0
"""After a shift that another zone has ended, since the two could otherwise take turns."""
RENEWAL_S: Final = 60.0


class Seen(NamedTuple):
    """A probe, by the time at which its result was known."""

    at_s: float
    canary: str
    zone: str
    has_failed: bool
    is_bad: bool


class ProbeCounts(NamedTuple):
    sent: int
    failed: int
    bad: int
    """Those that have failed, or were slow."""

    @property
    def share(self) -> float:
        return self.bad / self.sent if self.sent else 0.0

    @property
    def is_troubled(self) -> bool:
        return self.bad >= 2 and self.share >= TROUBLE


class Sight(NamedTuple):
    """A zone's probes in the last step, in the one before, and in all that is remembered."""

    last: ProbeCounts
    before: ProbeCounts
    remembered: ProbeCounts

    @property
    def is_troubled(self) -> bool:
        return self.last.is_troubled and self.before.is_troubled


class Probes:
    """The recent probes between the zones of one region."""

    def __init__(self, zones: Sequence[str]) -> None:
        self.zones = zones
        self._seen: deque[Seen] = deque()

    def take(self, probes: Iterable[Probe], now_s: float) -> None:
        for probe in probes:
            if probe.az in self.zones and probe.endpoint_az in self.zones:
                is_bad = not probe.good or probe.ms > SLOW_MS
                self._seen.append(Seen(now_s, probe.az, probe.endpoint_az, not probe.good, is_bad))
        while self._seen and self._seen[0].at_s <= now_s - MEMORY_S:
            self._seen.popleft()

    def around(self, suspect: str, now_s: float) -> tuple[Sight, dict[str, Sight]]:
        """A zone, and each of the others, as the canaries of the others see them."""
        sights = {zone: self._sight(zone, suspect, now_s) for zone in self.zones}
        return sights.pop(suspect), sights

    def _sight(self, zone: str, suspect: str, now_s: float) -> Sight:
        own = [seen for seen in self._seen if seen.zone == zone and seen.canary != suspect]
        steps = ([seen for seen in own if (now_s - seen.at_s) // STEP_S == step] for step in (0, 1))
        return Sight(*map(_tally, (*steps, own)))


def _tally(seen: Sequence[Seen]) -> ProbeCounts:
    return ProbeCounts(len(seen), sum(one.has_failed for one in seen), sum(one.is_bad for one in seen))


def decide(shift: Shift, probes: Probes, now_s: float) -> Shift:
    """The shift from now on. As it has one zone, no second one is ever left beside it."""
    if not shift.zone:
        return shift if now_s < shift.until_s else _begun(shift, probes, now_s)
    if not shift.left_zone(now_s):
        return _ended(shift, "its lease has lapsed", now_s)
    own, others = probes.around(shift.zone, now_s)
    if any(_is_needed_by(other, own) for other in others.values()):
        worst = max(others, key=lambda zone: others[zone].last.share)
        return _ended(shift, f"zone {worst} is unwell, too", now_s, REST_S)
    if shift.is_by_hand or not own.last.sent:
        return shift
    if own.last.bad + own.before.bad >= 2:
        is_due = shift.until_s - now_s < LEASE_S - RENEWAL_S
        return replace(shift, well_since_s=None, until_s=now_s + LEASE_S if is_due else shift.until_s)
    if shift.well_since_s is None:
        return replace(shift, well_since_s=now_s)
    if now_s - shift.well_since_s < shift.patience_s:
        return shift
    return _ended(shift, f"it has been well for {span(shift.patience_s)}", now_s)


def by_hand(zone: str, who: str, now_s: float, *, is_left: bool = True) -> Shift:
    """Leave a zone for one lease; or use it again, and leave none for so long."""
    why = f"{who} has asked for it"
    if is_left:
        return Shift(zone, now_s + LEASE_S, now_s, why, is_by_hand=True)
    return _ended(Shift(zone), why, now_s, LEASE_S)


def _begun(last: Shift, probes: Probes, now_s: float) -> Shift:
    for zone in probes.zones:
        own, others = probes.around(zone, now_s)
        if len(others) > 1 and _is_clearly_worst(own, list(others.values())):
            # A zone that fails again soon after its return must prove itself for longer.
            is_relapse = last.returned == zone and now_s - last.since_s < LEASE_S
            patience_s = min(2 * last.patience_s, LEASE_S / 2) if is_relapse else PATIENCE_S
            elsewhere = sum(other.last.bad for other in others.values()) or "none"
            why = f"{own.last.bad} of its last {own.last.sent} probes failed or were slow, and {elsewhere} elsewhere"
            return Shift(zone, now_s + LEASE_S, now_s, why, patience_s=patience_s)
    return last


def _is_clearly_worst(own: Sight, others: Sequence[Sight]) -> bool:
    if not own.is_troubled or not all(_can_take_over(other.last, own.last) for other in others):
        return False
    everybody = [sight.remembered for sight in (own, *others)]
    fair_share = own.remembered.sent / sum(tally.sent for tally in everybody)
    return probability_of(own.remembered.bad, sum(tally.bad for tally in everybody), fair_share) < CHANCE


def _can_take_over(other: ProbeCounts, own: ProbeCounts) -> bool:
    """It may be slow for the partitions that the bad zone still leads."""
    return other.sent > 0 and other.failed < other.sent * TROUBLE / 2 and other.share <= own.share / 2


def _is_needed_by(other: Sight, own: Sight) -> bool:
    """Whether another zone is so unwell that the region cannot do without the one that it has left."""
    if other.last.failed > other.last.sent / 2:
        return True
    # One round that times out is no reason to go back to a bad zone.
    is_failing = all(tally.failed >= max(2, TROUBLE * tally.sent) for tally in (other.last, other.before))
    return is_failing or (other.is_troubled and other.last.share > own.last.share / 2)


def _ended(shift: Shift, why: str, now_s: float, rest_s: float = 0.0) -> Shift:
    said = f"zone {shift.zone} is used again: {why}"
    return Shift("", now_s + rest_s, now_s, said, patience_s=shift.patience_s, returned=shift.zone)


def in_words(shift: Shift) -> str:
    return f"traffic and leaders leave zone {shift.zone}: {shift.why}" if shift.zone else shift.why
