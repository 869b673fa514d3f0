"""What the two transactional operations share: reasons of cancellation, and capacity over tables."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from cluster.api.operation import ServedTable, Services
from cluster.api.throttling import Throttled
from cluster.core.capacity.buckets import THROTTLED
from cluster.core.capacity.units import TRANSACTION_FACTOR
from cluster.core.errors import ApiError, invalid
from cluster.core.transactions import ONGOING, Vote

FACTOR = TRANSACTION_FACTOR
"""A transaction reads or writes each item twice, to prepare and to commit, and both are counted [DG]. Indexes change
once, at the commit, and cost what they cost outside of a transaction."""

_EMPTY_KEY = "One or more parameter values are not valid."
"""How the texts about empty key values begin: those refuse the whole request, where others cancel the transaction."""


class Refusal(NamedTuple):
    """One item's reason for cancelling a transaction; an empty ``code`` means that the item is not at fault."""

    code: str = ""
    message: str = ""
    item: bytes | None = None


FINE = Refusal()
IN_THE_WAY = Refusal("TransactionConflict", ONGOING)


def refusal_of(error: ApiError) -> Refusal:
    """Convert the validation error for an item or key that does not fit its table into a cancellation reason. Re-raise
    errors that reject the whole request."""
    if error.kind != "ValidationException" or error.message.startswith(_EMPTY_KEY):
        raise error
    return Refusal("ValidationError", error.message)


def first_of(reasons: Sequence[Refusal]) -> list[Refusal]:
    """Keep only the first cancellation reason: AWS checks items in order and reports only the first invalid one."""
    first = next(at for at, reason in enumerate(reasons) if reason.code)
    return [reason if at == first else FINE for at, reason in enumerate(reasons)]


def over_budget(error: Throttled) -> Refusal:
    return Refusal(error.code, error.message)


def admit(tables: Sequence[ServedTable], services: Services, *, write: bool) -> None:
    """Reserve each item's minimum capacity cost from its table, or cancel the transaction."""
    units = {"writes" if write else "reads": FACTOR}
    reasons = [
        FINE if services.take(table, **units) else over_budget(table.schema.billing.throttled(write=write))
        for table in tables
    ]
    if any(reason.code for reason in reasons):
        raise cancelled(reasons)


def refusals(tables: Iterable[ServedTable], votes: Iterable[Vote]) -> list[Refusal]:
    return [
        over_budget(table.schema.billing.throttled(write=True, partition=True))
        if vote.code == THROTTLED
        else Refusal(vote.code, vote.message, vote.item)
        for table, vote in zip(tables, votes, strict=True)
    ]


def refuse_empty_keys(votes: Iterable[Vote]) -> None:
    """Reject the whole transaction if an update would empty an index key, as for an empty key in the request."""
    for vote in votes:
        if vote.code == "ValidationError" and vote.message.startswith(_EMPTY_KEY):
            raise invalid(vote.message)


def cancelled(reasons: Sequence[Refusal]) -> ApiError:
    """``TransactionCanceledException``, its reasons in the order of the request's items."""
    shown: list[dict[str, Any]] = []
    for reason in reasons:
        entry: dict[str, Any] = {"Code": reason.code or "None"}
        if reason.code:
            entry["Message"] = reason.message
        if reason.item is not None:
            entry["Item"] = msgspec.Raw(reason.item)
        shown.append(entry)
    codes = ", ".join(str(entry["Code"]) for entry in shown)
    return ApiError(
        "TransactionCanceledException",
        f"Transaction cancelled, please refer cancellation reasons for specific reasons [{codes}]",
        {"CancellationReasons": shown},
    )


def refuse_doubles(places: Iterable[tuple[str, bytes]]) -> None:
    """Reject a transaction that has more than one operation on the same item."""
    seen = set()
    for place in places:
        if place in seen:
            raise invalid("Transaction request cannot include multiple operations on one item")
        seen.add(place)


class Spent(NamedTuple):
    """Units that one item of a transaction cost."""

    table: str
    units: float
    """The table's own."""
    local_units: Mapping[str, float] | None = None
    global_units: Mapping[str, float] | None = None
    """By index."""


def consumed(spent: Iterable[Spent], kind: str, shape: str) -> list[dict[str, Any]]:
    """Build a transaction's ``ConsumedCapacity`` per table. ``kind``: Read or Write; ``shape``: TOTAL or INDEXES."""
    tables: dict[str, dict[str, dict[str, float]]] = {}
    for one in spent:
        parts = tables.setdefault(one.table, {"Table": {}, "LocalSecondaryIndexes": {}, "GlobalSecondaryIndexes": {}})
        for part, units in (
            ("Table", {"": one.units}),
            ("LocalSecondaryIndexes", one.local_units or {}),
            ("GlobalSecondaryIndexes", one.global_units or {}),
        ):
            for name, number in units.items():
                parts[part][name] = parts[part].get(name, 0.0) + number
    entries: list[dict[str, Any]] = []
    for table, parts in tables.items():
        entry = {"TableName": table, **_units(sum(sum(part.values()) for part in parts.values()), kind)}
        if shape == "INDEXES":
            entry["Table"] = _units(parts.pop("Table")[""], kind)
            for part, by_name in parts.items():
                if by_name:
                    entry[part] = {name: _units(number, kind) for name, number in by_name.items()}
        entries.append(entry)
    return entries


def _units(number: float, kind: str) -> dict[str, Any]:
    return {"CapacityUnits": number, f"{kind}CapacityUnits": number}
