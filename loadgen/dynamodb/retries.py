"""Decides whether the load may retry a DynamoDB operation, so that it takes effect at most once. Pure.

After an answer that never came, or status 500, a write may have happened. To send it again is safe only where it names
what it replaces: the second one then fails on the first one's success, and the item shows whose value it is. Other
writes are left in doubt. What was refused, as by throttling, did not happen, and is always safe to retry.

The attempts together are one operation of the history, which takes effect at most once.
"""

from __future__ import annotations

from loadgen.dynamodb.plan import ABSENT, PlannedOperation
from loadgen.dynamodb.translate import RecordedOutcome
from reports.rundir.history import READS

PAUSE_S = 0.05
"""Before the second attempt; each further pause is twice as long."""


class Attempts:
    """Tracks the retries of one operation after its first attempt, and combines their outcomes."""

    def __init__(self, operation: PlannedOperation, first: RecordedOutcome, retries: int) -> None:
        self.outcome = first
        """The combined outcome of all attempts."""
        self.left = retries
        self.pause_s = PAUSE_S
        self._operation = operation
        self._in_doubt = first.outcome == "unknown"

    @property
    def go_on(self) -> bool:
        """Whether to retry: the operation is unsettled, retries remain, and repeating it is safe."""
        settled = self.outcome.outcome == "ok" or self.outcome.unmet
        return self.left > 0 and not settled and (not self._in_doubt or is_repeatable(self._operation))

    def add(self, outcome: RecordedOutcome) -> None:
        """Record the outcome of a retry."""
        self.left -= 1
        self.pause_s *= 2
        operation = self._operation
        if self._in_doubt and operation.op not in READS and outcome.outcome == "fail":
            if outcome.unmet and outcome.value == operation.value:  # the item holds what an earlier attempt wrote
                self.left = 0
                outcome = RecordedOutcome("ok", 200, None, operation.expect)
            else:  # an earlier attempt may have happened, and others since
                self.left = 0 if outcome.unmet else self.left
                outcome = outcome._replace(outcome="unknown", value=None)
        self._in_doubt = self._in_doubt or outcome.outcome == "unknown"
        self.outcome = outcome


def is_repeatable(operation: PlannedOperation) -> bool:
    """Whether the operation is idempotent: a read, or a write conditional on a value (values never recur).
    An item's absence can recur, so that condition does not qualify."""
    return operation.op in READS or operation.expect not in (None, ABSENT)
