"""Whether the load stayed degraded after the last fault had gone: the mark of a metastable failure.

Goodput is the share of all arrivals that got a good answer promptly. Those that were never sent count against it, as
clients that are all stuck send nothing that could fail.
"""

from __future__ import annotations

import math
import statistics
from collections.abc import Sequence
from typing import Literal, NamedTuple

from reports.metrics import Second, percentile
from reports.phrases import latency, percent, span
from reports.rundir import FaultRecord

GOODPUT_KEPT = 0.9
"""A second is degraded below this share of the goodput before the first fault,"""
SLOWER, SLOWER_MS = 5.0, 50.0
"""or with a median latency that is both so many times and so much higher."""
STEADY_S = 3
"""Consecutive seconds needed for a baseline, and for a recovery."""
LASTING_S = 10
"""What is degraded for less than this may only be recovering."""


class Level(NamedTuple):
    """The load's goodput and median latency over a period."""

    goodput: float
    p50_ms: float | None

    def __str__(self) -> str:
        return percent(self.goodput) + ("" if self.p50_ms is None else f" at a median of {latency(self.p50_ms)}")

    def is_below(self, usual: Level) -> bool:
        """Whether goodput or median latency is significantly worse than the baseline ``usual``."""
        limit_ms = math.inf if usual.p50_ms is None else max(SLOWER * usual.p50_ms, usual.p50_ms + SLOWER_MS)
        return self.goodput < GOODPUT_KEPT * usual.goodput or (self.p50_ms or 0.0) > limit_ms


class Aftermath(NamedTuple):
    """Whether a run's load recovered or stayed degraded after the last fault had gone, with an explanation."""

    state: Literal["recovered", "stayed degraded", "not known"]
    told: str


def aftermath(seconds: Sequence[Second], faults: Sequence[FaultRecord]) -> Aftermath:
    """Determine whether the load returned to its baseline after the last of the injected ``faults`` (at least one)."""
    if lasting := [fault.name for fault in faults if _ended_s(fault) is None]:
        return Aftermath("not known", f"'{lasting[0]}' lasted to the end of the run.")
    began = min(fault.injected_s or 0.0 for fault in faults)
    lifted = max(_ended_s(fault) or 0.0 for fault in faults)
    # The end of the load cuts off the operations of its last second.
    busy = [(at, second) for at, second in enumerate(seconds[:-1]) if second.sent or second.skipped]
    before = [second for at, second in busy if at + 1 <= began]
    after = {at: second for at, second in busy if at >= lifted}
    if min(len(before), len(after)) < STEADY_S:
        return Aftermath("not known", f"This requires {STEADY_S} s of load before the first fault and after the last.")
    usual = _level(before)
    if usual.goodput < 0.5:
        return Aftermath("not known", f"Goodput was only {usual} before the first fault.")
    degraded = [_level([second]).is_below(usual) for second in after.values()]
    back = next((at for at in range(len(after) - STEADY_S + 1) if not any(degraded[at : at + STEADY_S])), None)
    relapsed = back is not None and statistics.mean(degraded[back:][-LASTING_S:]) >= 0.5
    recovered = back is not None and not relapsed
    last = [*after.values()][back if recovered else 0 :][-LASTING_S:]
    watched = span(max(after) + 1 - lifted)
    figures = f"Goodput was {usual} before the first fault, and {_level(last)} in the last {len(last)} s."
    if recovered:
        when = f"{span([*after][back] - lifted)} after" if back else "as soon as"
        again = f" Later it was degraded again for {count} s in all." if (count := sum(degraded[back:])) else ""
        return Aftermath(
            "recovered", f"The load was at its usual level {when} the last fault had ended.{again} {figures}"
        )
    if len(after) < LASTING_S:
        return Aftermath("not known", f"The load ended {watched} after the last fault, before it recovered. {figures}")
    return Aftermath(
        "stayed degraded",
        f"The load was {'again' if relapsed else 'still'} degraded when it ended, {watched} after the last fault had "
        f"ended. That is a metastable failure, or a recovery that takes longer than this run. {figures}",
    )


def _ended_s(fault: FaultRecord) -> float | None:
    """Damage to a disk is done in an instant. Its repair may come only with the scrub after the load."""
    if fault.kind == "bit-rot":
        return fault.injected_s
    return fault.healed_s


def _level(seconds: Sequence[Second]) -> Level:
    offered = sum(second.sent + second.skipped for second in seconds)
    median = percentile([ms for second in seconds for ms in second.latencies_ms], 0.5)
    return Level(sum(second.prompt for second in seconds) / offered, median)
