"""Two conditional puts in one transaction, on the items that the plain load writes.

Other transactions (:mod:`loadgen.transactions`) have their own items and check. Pairs contend with plain writes, reads
and each other, and are checked per item as two conditional puts: both took effect or neither did, and the item returned
by a failed condition existed.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from loadgen.plan import ABSENT, PlannedOperation
from loadgen.translate import RecordedOutcome, body_of, outcome_of
from reports.rundir.history import CANCELLED, CONDITION_FAILED

NAME: Final = "TransactWriteItems"
REFUSED: Final = "ConditionalCheckFailed"


def request_of(pair: tuple[PlannedOperation, ...], item_bytes: int, *, indexed: bool) -> dict[str, Any]:
    """The transaction's request body, without ``ReturnValues``, which transactions do not allow."""
    puts = [msgspec.json.decode(body_of(planned, item_bytes, indexed=indexed)) for planned in pair]
    return {"TransactItems": [{"Put": {k: v for k, v in put.items() if k != "ReturnValues"}} for put in puts]}


def outcomes_of(pair: tuple[PlannedOperation, ...], status: int, body: bytes, item_bytes: int) -> list[RecordedOutcome]:
    """The outcome of each put. On success, the previous value is the one in its condition."""
    if status == 200:
        return [RecordedOutcome("ok", 200, None, None if put.expect == ABSENT else put.expect) for put in pair]
    whole = [outcome_of(put, status, body, item_bytes) for put in pair]
    if whole[0].error != CANCELLED[0]:
        return whole
    reasons = msgspec.json.decode(body)["CancellationReasons"]
    return [
        _refused(put, reason, item_bytes) if reason["Code"] == REFUSED else cancelled
        for put, reason, cancelled in zip(pair, reasons, whole, strict=True)
    ]


def _refused(put: PlannedOperation, reason: dict[str, Any], item_bytes: int) -> RecordedOutcome:
    """Convert a transaction's cancellation reason into the outcome of a standalone put whose condition failed."""
    answer = {"__type": f"#{CONDITION_FAILED}"} | ({"Item": reason["Item"]} if "Item" in reason else {})
    return outcome_of(put, 400, msgspec.json.encode(answer), item_bytes)
