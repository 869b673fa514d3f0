"""Finds periods of CPU contention on the controller's host, and the timing results that they may have affected."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import msgspec

from blackstart._shared.phrases import seconds, whole_percent
from blackstart.excuses import Excuse
from reports.rundir import Expectation
from reports.rundir.host import HostSample

SHARE_MAX = 0.25
"""Above this share of the CPU time for other processes and steal time together, timing says little about the system."""
LOST_SHARE_MAX = 1 / 3
"""Provided that they have taken so much of the time in which the run could have used a core."""
LINGERS_S = 6.0
"""How long pressure shows in a probe: its window of four whole seconds, and the time until that is read."""
TIMED_OUT = "requests timed out, but only while the host was busy; run it again on a quiet machine"

Period = tuple[float, float]


def has_lost_time(sample: HostSample) -> bool:
    """Whether the run waited for a core while other processes, or the hypervisor, had it.

    A system that starves itself has had more time than all the others, and would wait even with the whole machine.
    """
    if sample.other + sample.steal <= SHARE_MAX:
        return False
    if sample.waited is None:
        return True
    had = sample.own + sample.unattributed
    if had > sample.other + sample.steal and sample.waited > 1:
        return False
    lost = min(sample.waited, sample.other) + sample.steal
    return lost > LOST_SHARE_MAX * (lost + had)


class HostPressure:
    """The periods in which other processes and the hypervisor kept a run from the host's CPU.

    ``was_refused`` tells whether a result has failed, in some periods, by more than slowness.
    """

    def __init__(
        self,
        samples: Sequence[HostSample] = (),
        was_refused: Callable[[Expectation, Sequence[Period]], bool] = lambda *_: False,
    ) -> None:
        self._was_refused = was_refused
        self._samples = list(filter(has_lost_time, samples))

    def describe(self, begin_s: float, end_s: float) -> str:
        """Describe the CPU contention on the host within a period; empty if there was none."""
        within = [sample for sample in self._samples if sample.end_s >= begin_s and sample.begin_s <= end_s]
        if not within:
            return ""
        peak = whole_percent(max(sample.other + sample.steal for sample in within))
        return (
            f"other processes and steal time took up to {peak} of this machine's CPU between "
            f"{seconds(within[0].begin_s)} and {seconds(within[-1].end_s)} (the limit is {whole_percent(SHARE_MAX)})"
        )

    def periods(self) -> list[Period]:
        """The periods of contention, without those that directly follow another."""
        periods: list[Period] = []
        for sample in self._samples:
            begin_s = sample.begin_s
            if periods and periods[-1][1] >= begin_s:
                begin_s, _ = periods.pop()
            periods.append((begin_s, sample.end_s))
        return periods

    def covers(self, period: Period) -> bool:
        """Whether every moment of the period was during, or just after, CPU contention on the host."""
        reached, end_s = period
        for sample in self._samples:
            if sample.begin_s > reached:
                break
            reached = max(reached, sample.end_s + LINGERS_S)
            if sample.end_s + LINGERS_S >= end_s:
                return True
        return False

    def qualify(self, result: Expectation, periods: Sequence[Period], *, excusable: bool) -> Expectation:
        """Add the CPU pressure during ``periods`` to a failed result's reason. An ``excusable`` result that failed only
        under pressure, and only by slowness, becomes unknown."""
        if result.result != "failed" or not periods:
            return result
        described = self.describe(periods[0][0] - LINGERS_S, max(end_s for _, end_s in periods))
        if excusable and all(map(self.covers, periods)):
            if self._was_refused(result, periods):
                why = f"{result.why}; the host was busy, but requests were refused at once"
                return msgspec.structs.replace(result, why=why)
            why = f"{result.why}, but only while {described}; run it again on a quiet machine"
            excused = Excuse.BUSY_HOST.of(f"{result.name}: {result.why}")
            return msgspec.structs.replace(result, result="unknown", why=why, excused=[excused])
        return msgspec.structs.replace(result, why=f"{result.why}; {described}") if described else result
