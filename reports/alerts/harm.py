"""Measures whether and when a fault has hurt the load's users, compared with the time before the first fault."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from msgspec.structs import replace

from reports.alerts.usual import Usual, usual_failing_share
from reports.metrics import is_good, percentile
from reports.rundir import Operation
from reports.rundir.verdict import Harm


class HarmMeter:
    """Measures the harm that faults do to the load, against a baseline from before the first fault.

    ``first_fault_s`` ends the baseline. Times are seconds of the run.
    """

    def __init__(self, load: Sequence[Operation], start_ns: int, first_fault_s: float) -> None:
        self.first_fault_s = first_fault_s
        self._load = load
        self._start_ns = start_ns
        baseline = [operation for operation in load if self.answered_s(operation) < first_fault_s]
        p99_s = percentile([_took_s(operation) for operation in baseline if is_good(operation)], 0.99)
        requests = Counter(int(self.answered_s(operation)) for operation in baseline)
        failed = Counter(int(self.answered_s(operation)) for operation in baseline if not is_good(operation))
        failing_share = usual_failing_share([(count, failed[second]) for second, count in requests.items()])
        self._usual = Usual(p99_s or 0.0, failing_share)

    def sent_s(self, operation: Operation) -> float:
        return (operation.intended_ns - self._start_ns) / 1e9

    def answered_s(self, operation: Operation) -> float:
        return (operation.answered_ns - self._start_ns) / 1e9

    def suffers(self, operation: Operation) -> bool:
        return not is_good(operation) or _took_s(operation) > self._usual.slow_s

    def sent_between(self, begin_s: float, end_s: float) -> list[Operation]:
        return [operation for operation in self._load if begin_s <= self.sent_s(operation) < end_s]

    def harm(self, injected_s: float, healed_s: float, end_s: float) -> Harm:
        """That of a fault, whose effects count until ``end_s``."""
        sent = self.sent_between(injected_s, end_s)
        bad = list(filter(self.suffers, sent))
        failed = sum(not is_good(operation) for operation in bad)
        times = sorted(map(self.sent_s, bad))
        counts = Harm(sent=len(sent), failed=failed, slow=len(bad) - failed)
        # A short outage must not be thinned out by the quiet time after it.
        if not (self._is_harm(sent) or self._is_harm(self.sent_between(injected_s, healed_s))):
            return counts
        return replace(counts, began_s=times[0], ended_s=times[-1])

    def _is_harm(self, requests: Sequence[Operation]) -> bool:
        failed = sum(not is_good(operation) for operation in requests)
        return self._usual.is_harm(len(requests), failed, sum(map(self.suffers, requests)) - failed)


def _took_s(operation: Operation) -> float:
    return (operation.answered_ns - operation.intended_ns) / 1e9
