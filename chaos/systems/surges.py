"""Plans and records surges, which raise the rate of a user's own load for a while during a game day.

The load's drivers follow a curve that they know from their start.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import Any

from chaos.actions import Planned
from chaos.engine.system import Line
from chaos.planning.plan import RunPlan
from reports.judges.words.rehearsals import SURGE
from reports.rundir.clock import boot_s
from reports.rundir.events import Emit
from reports.rundir.vocabulary.game_days import FaultState

SENT_SHARE_MIN = 0.6
"""Of the extra requests. Their number varies, and the first and last second are counted only in part."""
STATISTICS_S = 1.5
"""How long a second's statistics take to arrive."""


def curve_of(plan: RunPlan, rate: float) -> list[tuple[float, float]]:
    """The multiple of the usual ``rate`` at some times since the load's start; empty without a surge."""
    points = []
    for action in plan.actions:
        if action.kind == SURGE:
            start_s, end_s = plan.before_s + action.start_s, plan.before_s + action.end_s
            peak = 1 + action.options["rate"] / rate
            points += [(start_s, 1.0), (start_s + action.options["ramp"], peak), (end_s, peak), (end_s, 1.0)]
    return [(0.0, 1.0), *points] if points else []


class Surges:
    """Records each surge as a fault, which is confirmed if its requests were sent. ``lines`` has the load's statistics
    so far."""

    def __init__(self, plan: RunPlan, rate: float, lines: Callable[[], Sequence[Line]], emit: Emit) -> None:
        self._before_s = plan.before_s
        self._rate = rate
        self._lines = lines
        self._emit = emit

    def prepare(self, action: Planned) -> None:
        """The drivers have it in their orders."""

    def play(
        self, action: Planned, turn: AbstractContextManager[Any], under_fault: Callable[[], Collection[str]]
    ) -> Iterator[float]:
        began_s = min((line["boot"] - line["second"] for line in self._lines()), default=boot_s() - self._before_s)
        start_s, end_s = (began_s + self._before_s + at_s for at_s in (action.start_s, action.end_s))
        yield start_s - boot_s()
        self._event(action, "injecting")
        self._event(action, "injected", f"{action.options['rate']:g} more requests a second")
        yield end_s - boot_s()
        self._event(action, "healing")
        self._event(action, "healed")
        yield STATISTICS_S
        self._event(action, *self._effect(action, start_s, end_s))

    def _effect(self, action: Planned, start_s: float, end_s: float) -> tuple[FaultState, str]:
        lines = [line for line in self._lines() if start_s - 1 < line["boot"] < end_s]
        seconds = len({math.floor(line["boot"]) for line in lines})
        sent, skipped = (sum(line[field] for line in lines) for field in ("sent", "skipped"))
        extra = action.options["rate"] * (end_s - start_s - action.options["ramp"] / 2)
        if skipped:
            return "not-confirmed", f"{skipped:,} of its requests were never sent: raise load.users"
        if sent - self._rate * seconds < SENT_SHARE_MIN * extra:
            return "not-confirmed", f"the load sent only {sent:,} requests meanwhile: raise load.users"
        return "confirmed", f"the load sent {sent:,} requests in {seconds} s"

    def _event(self, action: Planned, state: FaultState, detail: str = "") -> None:
        self._emit(
            "fault", name=action.name, fault_kind=SURGE, targets=list(action.targets), state=state, detail=detail
        )
