"""Whether and when a fault has hurt the load's users, compared with the time before the first fault."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from reports.metrics import SLOW_S, is_good, percentile
from reports.rundir import Operation
from reports.rundir.verdict import Harm

SUFFERERS_MIN: Final = 3
"""Fewer requests that fail or are slow are no harm that anybody should be woken for."""
SLOW_SHARE: Final = 0.1
"""Requests that are only slow must be so many. A connection that is made anew delays a few."""
TIMES_USUAL: Final = 2.0
"""How much slower than the usual 99th percentile is slow, and how much more frequent than usual errors must be."""


class HarmMeter:
    """``first_fault_s`` ends the baseline. Times are seconds of the run."""

    def __init__(self, load: Sequence[Operation], start_ns: int, first_fault_s: float) -> None:
        self.first_fault_s = first_fault_s
        self._load = load
        self._start_ns = start_ns
        baseline = [operation for operation in load if self._at_s(operation.answered_ns) < first_fault_s]
        usual_s = percentile([_took_s(operation) for operation in baseline if is_good(operation)], 0.99)
        self._slow_s = max(SLOW_S, TIMES_USUAL * (usual_s or 0.0))
        self._usually_failing = sum(not is_good(operation) for operation in baseline) / max(1, len(baseline))

    def _at_s(self, moment_ns: int) -> float:
        return (moment_ns - self._start_ns) / 1e9

    def _suffers(self, operation: Operation) -> bool:
        return not is_good(operation) or _took_s(operation) > self._slow_s

    def sent_between(self, begin_s: float, end_s: float) -> list[Operation]:
        return [operation for operation in self._load if begin_s <= self._at_s(operation.intended_ns) < end_s]

    def harm(self, injected_s: float, healed_s: float, end_s: float) -> Harm:
        """That of a fault, whose effects count until ``end_s``."""
        sent = self.sent_between(injected_s, end_s)
        bad = list(filter(self._suffers, sent))
        failed = sum(not is_good(operation) for operation in bad)
        times = sorted(self._at_s(operation.intended_ns) for operation in bad)
        counts = Harm(sent=len(sent), failed=failed, slow=len(bad) - failed)
        # A short outage must not be thinned out by the quiet time after it.
        if not (self._is_harm(sent) or self._is_harm(self.sent_between(injected_s, healed_s))):
            return counts
        return replace(counts, began_s=times[0], ended_s=times[-1])

    def _is_harm(self, requests: Sequence[Operation]) -> bool:
        failed = sum(not is_good(operation) for operation in requests)
        if failed >= SUFFERERS_MIN + TIMES_USUAL * self._usually_failing * len(requests):
            return True
        share = SLOW_SHARE + TIMES_USUAL * self._usually_failing
        return sum(map(self._suffers, requests)) >= SUFFERERS_MIN + share * len(requests)


def _took_s(operation: Operation) -> float:
    return (operation.answered_ns - operation.intended_ns) / 1e9
