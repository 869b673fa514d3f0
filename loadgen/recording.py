"""Records the operations of the DynamoDB load, and decides where each attempt goes and whether another follows.

It does no I/O on the network and never waits, so the real load and the simulated one both drive it::

    exchange = recorder.begin(operation)
    while True:
        send exchange.body to exchange.endpoint, and call exchange.answered() or exchange.failed()
        if exchange.is_over:
            break
        wait for exchange.pause_s, and call exchange.retry()
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal

from loadgen.endpoints import Endpoints
from loadgen.plan import PlannedOperation
from loadgen.retries import Attempts
from loadgen.stats import LoadSecond
from loadgen.translate import API, RecordedOutcome, body_of, outcome_of
from reports.rundir.history import HistoryWriter

NS = 1_000_000_000


@dataclass(eq=False)
class LoadRecorder:
    """The history, the statistics and the endpoints of one zone's load."""

    history: HistoryWriter
    endpoints: Endpoints
    now_ns: Callable[[], int]
    az: str
    item_bytes: int
    indexed: bool
    retries: int
    window: LoadSecond = field(default_factory=LoadSecond)

    def begin(self, operation: PlannedOperation, intended_ns: int | None = None) -> Exchange:
        """Record an invocation. Raises :class:`OSError` if that fails, and then the operation must not be sent."""
        return Exchange(self, operation, intended_ns)

    def take_window(self) -> LoadSecond:
        """Return the statistics so far, and start anew."""
        window, self.window = self.window, LoadSecond()
        return window


class Exchange:
    """One operation from its invocation to its outcome, over as many attempts as it may have."""

    outcome: RecordedOutcome
    latency_ns: int
    """From the time at which it was due. Both are set when it is over."""

    def __init__(self, recorder: LoadRecorder, operation: PlannedOperation, intended_ns: int | None) -> None:
        self._recorder = recorder
        self._operation = operation
        self._attempts: Attempts | None = None
        self.is_over = False
        self.pause_s = 0.0
        self.api = API[operation.op]
        self.body = body_of(operation, recorder.item_bytes, indexed=recorder.indexed)
        now_ns = recorder.now_ns()
        self._intended_ns = now_ns if intended_ns is None else intended_ns
        self.endpoint = recorder.endpoints.pick(now_ns / NS)
        url = recorder.endpoints.urls[self.endpoint]
        self._number = recorder.history.invoke(
            *operation, az=recorder.az, endpoint=url, intended_ns=self._intended_ns, t_ns=now_ns
        )
        recorder.window.sent += 1

    def answered(self, status: int, body: bytes) -> None:
        recorder = self._recorder
        if status in (500, 503):
            recorder.endpoints.errored(self.endpoint, recorder.now_ns() / NS)
        else:
            recorder.endpoints.succeeded(self.endpoint)
        self._attempted(outcome_of(self._operation, status, body, recorder.item_bytes))

    def failed(self, outcome: Literal["fail", "unknown"], error: str) -> None:
        """The attempt got no answer. It is ``fail`` only if nothing was sent."""
        self._recorder.endpoints.failed(self.endpoint, self._recorder.now_ns() / NS)
        self._attempted(RecordedOutcome(outcome, 0, error, None))

    def retry(self) -> None:
        self.endpoint = self._recorder.endpoints.pick(self._recorder.now_ns() / NS)

    def _attempted(self, outcome: RecordedOutcome) -> None:
        if self._attempts is not None:
            self._attempts.add(outcome)
        elif outcome.outcome == "ok":  # the usual case needs no bookkeeping
            self._complete(outcome)
            return
        else:
            self._attempts = Attempts(self._operation, outcome, self._recorder.retries)
        if self._attempts.go_on:
            self.pause_s = self._attempts.pause_s
        else:
            self._complete(self._attempts.outcome)

    def _complete(self, outcome: RecordedOutcome) -> None:
        recorder = self._recorder
        done_ns = recorder.now_ns()
        recorder.history.complete(
            self._number, outcome.outcome, status=outcome.status, error=outcome.error, value=outcome.value, t_ns=done_ns
        )
        self.outcome = outcome
        self.latency_ns = done_ns - self._intended_ns
        self.is_over = True
        recorder.window.complete(self._operation.op, outcome.outcome, self.latency_ns, unmet=outcome.unmet)
