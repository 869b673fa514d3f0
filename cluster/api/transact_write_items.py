"""TransactWriteItems: up to 100 puts, updates, deletes and checks of distinct items, all of them or none."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any, NamedTuple

import msgspec

from cluster.api import delete_item, put_item, update_item
from cluster.api.clauses import read_clauses
from cluster.api.fields import (
    CONDITION,
    EXPRESSION_NAMES,
    EXPRESSION_VALUES,
    KEY,
    NESTED_TABLE_NAME,
    ON_CONDITION_FAILURE,
    RETURN_CAPACITY,
    RETURN_METRICS,
    Field,
    FieldTable,
)
from cluster.api.members import table_name
from cluster.api.operation import CompositeOperation, DataRequest, ServedTable, Services
from cluster.api.tables import TableSchema, own_name
from cluster.api.transact_items import (
    FACTOR,
    FINE,
    Refusal,
    Spent,
    admit,
    cancelled,
    consumed,
    first_of,
    refusal_of,
    refusals,
    refuse_doubles,
    refuse_empty_keys,
)
from cluster.core.capacity.units import write_units
from cluster.core.commands import Command
from cluster.core.errors import ApiError, invalid
from cluster.core.items import check_top_names, checked_size, image_size, normalise_item
from cluster.core.transactions import ACTIONS_MAX, REQUEST_BYTES_MAX, WriteResult
from cluster.wire.json import encode

_EXPRESSIONS = (CONDITION, EXPRESSION_NAMES, EXPRESSION_VALUES, ON_CONDITION_FAILURE)
ACTIONS = Field(
    "TransactItems",
    "list",
    required=True,
    length=(1, ACTIONS_MAX),
    element=Field(
        "item",
        "struct",
        members=(
            Field(
                "ConditionCheck",
                "struct",
                members=(NESTED_TABLE_NAME, KEY, CONDITION._replace(required=True), *_EXPRESSIONS[1:]),
            ),
            Field("Put", "struct", members=(NESTED_TABLE_NAME, Field("Item", "item", required=True), *_EXPRESSIONS)),
            Field("Delete", "struct", members=(NESTED_TABLE_NAME, KEY, *_EXPRESSIONS)),
            Field(
                "Update",
                "struct",
                members=(NESTED_TABLE_NAME, KEY, Field("UpdateExpression", "str", required=True), *_EXPRESSIONS),
            ),
        ),
        shape="TransactWriteItem",
    ),
)

FIELDS = FieldTable(
    ACTIONS,
    Field("ClientRequestToken", "str", length=(1, 36)),
    RETURN_CAPACITY,
    RETURN_METRICS,
)

KINDS = ("ConditionCheck", "Put", "Delete", "Update")

_digest_encoder = msgspec.json.Encoder(order="deterministic")


class CheckedAction(NamedTuple):
    """One validated action of a TransactWriteItems request."""

    kind: str
    request: DataRequest


class WriteRequest(NamedTuple):
    actions: list[CheckedAction]
    token: str
    digest: str
    """Of the actions, whatever the order of their members and the way in which their tables are named."""
    capacity: str


def check_request(body: dict[str, Any]) -> WriteRequest:
    """Validate a TransactWriteItems request as far as possible without the tables' schemas."""
    FIELDS.check(body)
    actions = [_check_action(entry) for entry in body["TransactItems"]]
    named = [_with_name(entry, action) for entry, action in zip(body["TransactItems"], actions, strict=True)]
    digest = hashlib.sha256(_digest_encoder.encode(named)).hexdigest()
    return WriteRequest(
        actions, body.get("ClientRequestToken") or "", digest, body.get("ReturnConsumedCapacity") or "NONE"
    )


def _with_name(entry: Mapping[str, Any], action: CheckedAction) -> Mapping[str, Any]:
    """Replace a table ARN in a transaction action with the name, so both forms give the same request digest."""
    return {**entry, action.kind: {**entry[action.kind], "TableName": table_name(action.request.table)}}


def _check_action(entry: Mapping[str, Any] | None) -> CheckedAction:
    given = [kind for kind in KINDS if entry is not None and entry.get(kind) is not None]
    if not given:
        raise invalid("Invalid Request: TransactWriteRequest should contain Delete or Put or Update request")
    if len(given) > 1:
        raise invalid("TransactItems can only contain one of Check, Put, Update or Delete")
    assert entry is not None
    kind = given[0]
    action = entry[kind]
    item = action["Item" if kind == "Put" else "Key"]
    check_top_names(item)
    clauses = read_clauses(action, update=kind == "Update", condition=True)
    content = normalise_item(item)
    if kind == "Put":
        checked_size(content)  # which the request alone tells: it is refused, and no transaction is cancelled
    return CheckedAction(kind, DataRequest(action["TableName"], content, clauses, action))


def command_of(action: CheckedAction, schema: TableSchema) -> Command:
    """Build the storage command for a transaction action. Reject an item or key that does not fit the table."""
    if action.kind == "Put":
        return put_item.prepare(action.request, schema)
    if action.kind == "Update":
        return update_item.prepare(action.request, schema)
    command = delete_item.prepare(action.request, schema)
    return command if action.kind == "Delete" else command._replace(kind="check")


async def plan(request: WriteRequest, services: Services) -> bytes:
    tables = [await services.table(action.request.table) for action in request.actions]
    steps: list[tuple[ServedTable, Command]] = []
    reasons: list[Refusal] = []
    for action, table in zip(request.actions, tables, strict=True):
        try:
            steps.append((table, command_of(action, table.schema)))
            reasons.append(FINE)
        except ApiError as error:
            reasons.append(refusal_of(error))
    refuse_doubles((command.table, command.key) for _, command in steps)
    if sum(image_size(command.image) for _, command in steps if command.image is not None) > REQUEST_BYTES_MAX:
        raise invalid("Transaction request size cannot exceed 4 MB")
    if any(reason.code for reason in reasons):
        raise cancelled(first_of(reasons))
    admit([table for table, _ in steps], services, write=True)
    written = await services.transact_write(steps, request.token, request.digest)
    units = _charge(steps, written, services)
    if any(vote.code for vote in written.votes):
        refuse_empty_keys(written.votes)
        raise cancelled(refusals((table for table, _ in steps), written.votes))
    return respond(request, written, units)


def _charge(steps: list[tuple[ServedTable, Command]], written: WriteResult, services: Services) -> list[Spent]:
    """Charge each transaction action's capacity beyond what was reserved. Local indexes use the table's capacity
    (global ones throttle the table by themselves), but if any action was rejected, none was written."""
    refused = any(vote.code for vote in written.votes)
    units: list[Spent] = []
    for (table, command), vote in zip(steps, written.votes, strict=True):
        own = FACTOR * write_units(vote.size_before, vote.size_after)
        rest = own - FACTOR + (sum(vote.local_units.values()) if vote.local_units and not refused else 0.0)
        if rest:
            services.charge(table, writes=rest)
        units.append(Spent(command.table, own, vote.local_units, vote.global_units))
    return units


def respond(request: WriteRequest, written: WriteResult, units: list[Spent]) -> bytes:
    """Encode a write transaction's response: only consumed capacity, if requested; a replay counts as a read [DG]."""
    if request.capacity == "NONE":
        return b"{}"
    if written.repeated:
        asked = (Spent(own_name(table), read) for table, read in written.units)
        return encode({"ConsumedCapacity": consumed(asked, "Read", request.capacity)})
    return encode({"ConsumedCapacity": consumed(units, "Write", request.capacity)})


OPERATION = CompositeOperation("TransactWriteItems", check_request, plan)
