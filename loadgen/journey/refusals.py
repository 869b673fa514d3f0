"""Decides whether an application refuses the reads of some writes because it has lost them.

A row whose file is gone is answered with an error, and so is any read during an outage, under a rate limit, or by a
broken replica. Those causes do not choose by the value. So the refused writes are read in a random order among
witnesses, which are writes that have been shown, and only a round in which every witness is shown counts.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import cycle, islice
from random import Random
from typing import NamedTuple

from blackstart._shared import timekeeping
from loadgen.journey.site import Denied, Refused
from loadgen.workloads.journey import Written

CLEAN_ROUNDS = 3
ROUNDS_MAX = 6


class Reading(NamedTuple):
    """The result of one read. One that has neither shown its value nor was refused has failed in another way."""

    written: Written
    began_ns: int
    is_shown: bool = False
    refusal: Refused | None = None


def last_readings(
    refused: Sequence[Written],
    witnesses: Sequence[Written],
    read: Callable[[Sequence[Written]], list[Reading]],
    pause_s: float,
) -> list[Reading]:
    """The last reading of each write that is shown after all, or that was refused throughout enough clean rounds."""
    shown: list[Reading] = []
    witness_values = {witness.value for witness in witnesses}
    clean_rounds = 0
    for number in range(ROUNDS_MAX):
        # Not in turns, which a round-robin balancer could follow.
        mixed = [*refused, *islice(cycle(witnesses), max(len(refused), len(witnesses)))]
        Random(number).shuffle(mixed)
        readings = [*read(witnesses[:1]), *read(mixed), *read(witnesses[-1:])]
        of_suspects = [reading for reading in readings if reading.written.value not in witness_values]
        of_witnesses = [reading for reading in readings if reading.written.value in witness_values]
        shown += [reading for reading in of_suspects if reading.is_shown]
        refusals = [reading for reading in of_suspects if reading.refusal is not None]
        clean_rounds += all(reading.is_shown for reading in of_witnesses)
        if not refusals or clean_rounds == CLEAN_ROUNDS:
            return shown + refusals
        refused = [reading.written for reading in refusals]
        timekeeping.sleep(pause_s)
    return shown


def may_have_expired(reading: Reading, shown: Iterable[Written]) -> bool:
    """Whether a refusal may only be that of an old link or token. Those of all older writes would have expired too."""
    if not isinstance(reading.refusal, Denied):
        return False
    return not any(
        other.acknowledged_s is not None and other.acknowledged_s < reading.written.sent_s for other in shown
    )
