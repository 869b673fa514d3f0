"""The operations of the explorer's clients, whose history stays in memory."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from blackstart.history import NEVER_NS
from loadgen.dynamodb.plan import ABSENT, PlannedOperation
from loadgen.dynamodb.recording import Exchange
from loadgen.dynamodb.translate import RecordedOutcome, body_of, outcome_of
from reports.rundir.history import CANCELLED, CONDITION_FAILED, Operation

REFUSED: Final = "ConditionalCheckFailed"


class Writer(NamedTuple):
    """A client as its history knows it."""

    history: list[Operation]
    now_ns: Callable[[], int]
    name: str
    item_bytes: int
    az: str = ""
    endpoint: str = ""
    indexed: bool = False


class MemoryExchange(Exchange):
    """One attempt of a request. Its operations are in the history from the start, as unanswered; ``number`` is the
    first one's."""

    def __init__(self, writer: Writer, number: int, planned: Sequence[PlannedOperation]) -> None:
        super().__init__(planned[0], writer.item_bytes, indexed=writer.indexed)
        self.planned = planned
        self.outcomes: list[RecordedOutcome] = []
        self._writer = writer
        self._place = len(writer.history)
        now_ns = writer.now_ns()
        for own_number, one in enumerate(planned, number):
            unanswered = Operation(
                writer.name, own_number, one.op, one.table, one.key, one.value, one.expect, writer.az, writer.endpoint,
                now_ns, now_ns, NEVER_NS, NEVER_NS, outcome="unknown", status=0, error=None, observed=None,
            )  # fmt: skip
            writer.history.append(unanswered)

    def _attempted(self, outcome: RecordedOutcome) -> None:
        self._complete([outcome] * len(self.planned))

    def _complete(self, outcomes: list[RecordedOutcome]) -> None:
        history, now_ns = self._writer.history, self._writer.now_ns()
        for place, outcome in enumerate(outcomes, self._place):
            history[place] = msgspec.structs.replace(
                history[place],
                answered_ns=now_ns,
                ended_ns=NEVER_NS if outcome.outcome == "unknown" else now_ns,
                outcome=outcome.outcome,
                status=outcome.status,
                error=outcome.error,
                observed=outcome.value,
            )
        self.outcomes = outcomes
        self.is_over = True


class PairExchange(MemoryExchange):
    """Two conditional puts in one transaction, on the items that the plain load writes.

    Other transactions (:mod:`loadgen.dynamodb.transactions`) have their own items and check. Pairs contend with plain
    writes, reads and each other, and are checked per item as two conditional puts: both took effect or neither did, and
    the item returned by a failed condition existed.
    """

    def __init__(self, writer: Writer, number: int, planned: Sequence[PlannedOperation]) -> None:
        super().__init__(writer, number, planned)
        items = []
        for one in planned:
            put = msgspec.json.decode(body_of(one, writer.item_bytes, indexed=writer.indexed))
            put.pop("ReturnValues", None)  # transactions do not allow it
            items.append({"Put": put})
        self.api = "TransactWriteItems"
        self.body = msgspec.json.encode({"TransactItems": items})

    def answered(self, status: int, body: bytes) -> None:
        self._complete(self._outcomes_of(status, body))

    def _outcomes_of(self, status: int, body: bytes) -> list[RecordedOutcome]:
        """The outcome of each put. On success, the previous value is the one in its condition."""
        pair = self.planned
        if status == 200:
            return [RecordedOutcome("ok", 200, None, None if put.expect == ABSENT else put.expect) for put in pair]
        whole = [outcome_of(put, status, body, self.item_bytes) for put in pair]
        if whole[0].error != CANCELLED[0]:
            return whole
        reasons = msgspec.json.decode(body)["CancellationReasons"]
        return [
            self._refused(put, reason) if reason["Code"] == REFUSED else cancelled
            for put, reason, cancelled in zip(pair, reasons, whole, strict=True)
        ]

    def _refused(self, put: PlannedOperation, reason: dict[str, Any]) -> RecordedOutcome:
        """Convert a transaction's cancellation reason into the outcome of a standalone put whose condition failed."""
        answer = {"__type": f"#{CONDITION_FAILED}"} | ({"Item": reason["Item"]} if "Item" in reason else {})
        return outcome_of(put, 400, msgspec.json.encode(answer), self.item_bytes)
