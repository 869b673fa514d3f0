"""Surges: temporary traffic on top of the steady load, which may ramp up or target a key range or other table. Pure.

All of it shares one schedule of arrivals, the sum of the rates. Each arrival goes to the steady load or to a surge in
proportion to their rates at that moment, which for Poisson arrivals is the same as a schedule for each.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from random import Random
from typing import NamedTuple

from blackstart._shared.aws import partition_hash
from loadgen.arrivals import LoadCurve
from loadgen.dynamodb.plan import OperationStream, PlannedOperation, key_name
from loadgen.profiles import profile_named

EVERYWHERE = (0.0, 1.0)


class Surge(NamedTuple):
    """Temporary extra traffic that ramps up to ``rate`` within ``ramp_s``. Times are seconds since the load began."""

    name: str
    table: str
    profile: str
    distribution: str
    rate: float
    start_s: float
    end_s: float
    ramp_s: float = 0.0
    span: tuple[float, float] = EVERYWHERE
    """The part of the key space that it keeps to."""

    def rate_at(self, t: float, *, before: bool = False) -> float:
        """The surge's operations per second at ``t``; at a step, the rate after it, unless ``before`` is set."""
        if not (self.start_s < t <= self.end_s if before else self.start_s <= t < self.end_s):
            return 0.0
        return self.rate * min(1.0, (t - self.start_s) / self.ramp_s) if self.ramp_s else self.rate

    def operations_until(self, t: float) -> float:
        """Expected number of operations up to ``t``."""
        lasted = max(0.0, min(t, self.end_s) - self.start_s)
        growing = min(lasted, self.ramp_s)
        return self.rate * (lasted - growing + (growing * growing / (2 * self.ramp_s) if growing else 0.0))


def doubling(surge: Surge, every_s: float) -> list[Surge]:
    """Even ramps of one name, whose sum doubles every ``every_s`` until it has the surge's rate at the ramp's end.

    Such a rise spends as long at low rates as at high ones, so it finds the limit of a slow machine and of a fast one.
    """
    ramps = []
    full_s = surge.start_s + surge.ramp_s
    begin_s, rate, slope = surge.start_s, 0.0, 0.0
    for left in reversed(range(max(1, math.floor(surge.ramp_s / every_s + 1e-9)))):
        next_s, next_rate = full_s - left * every_s, surge.rate / 2**left
        next_slope = (next_rate - rate) / (next_s - begin_s)
        ramp_s = full_s - begin_s
        ramps.append(surge._replace(start_s=begin_s, ramp_s=ramp_s, rate=(next_slope - slope) * ramp_s))
        begin_s, rate, slope = next_s, next_rate, next_slope
    return [ramp for ramp in ramps if ramp.rate > 0]


def divided(surges: Sequence[Surge], generators: int) -> tuple[Surge, ...]:
    """Divide each traffic surge's rate by the number of load generators that share it."""
    return tuple(surge._replace(rate=surge.rate / generators) for surge in surges)


def shape_of(rate: float, surges: Sequence[Surge]) -> LoadCurve:
    """The load curve of a steady rate plus its surges."""
    corners = sorted({t for surge in surges for t in (surge.start_s, surge.start_s + surge.ramp_s, surge.end_s)})
    points = [(t, rate + sum(s.rate_at(t, before=before) for s in surges)) for t in corners for before in (True, False)]
    return LoadCurve(((0.0, rate), *points))


def is_within(index: int, span: tuple[float, float]) -> bool:
    """Whether one of the load's keys lies in a part of the key space."""
    return span[0] <= partition_hash.position_of(key_name(index)) / partition_hash.POSITIONS < span[1]


class Mix:
    """Assigns each arrival to the steady load or a surge. ``plan`` and ``rate`` are the steady load's."""

    def __init__(self, plan: OperationStream, rate: float, surges: Sequence[Surge], *, keys: int, seed: int) -> None:
        self._plan = plan
        self._rate = rate
        self._rng = Random(f"{seed}/{plan.writer}/surges")
        self._surges = [
            (surge, _plan_of(surge, keys, seed, f"{plan.writer}-s{number}")) for number, surge in enumerate(surges, 1)
        ]

    def next(self, due_s: float, sent: dict[str, int]) -> tuple[OperationStream, PlannedOperation]:
        """Pick the steady load or a surge (counted in ``sent``) for an arrival; return its plan and next operation."""
        if self._surges:
            rates = [surge.rate_at(due_s) for surge, _ in self._surges]
            drawn = self._rng.random() * (self._rate + sum(rates))
            for (surge, plan), rate in zip(self._surges, rates, strict=True):
                drawn -= rate
                if drawn < 0.0:
                    sent[surge.name] = sent.get(surge.name, 0) + 1
                    return plan, plan.next()
        return self._plan, self._plan.next()


def _plan_of(surge: Surge, keys: int, seed: int, writer: str) -> OperationStream:
    profile = replace(profile_named(surge.profile), distribution=surge.distribution)
    among = None if surge.span == EVERYWHERE else [index for index in range(keys) if is_within(index, surge.span)]
    return OperationStream(profile, table=surge.table, keys=keys, seed=seed, writer=writer, among=among)
