"""What a request needs permission for: IAM actions on tables, indexes, and what else has an ARN below a table's.

Batches, transactions and PartiQL have rules of their own. Any other operation needs the action of its name on whatever
its members name, so that a new operation is covered without an entry here.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from cluster.api.partiql import read_statement
from cluster.core.errors import ApiError
from cluster.core.partiql.nodes import Exists, Select, Statement

ANY_TABLE = "*"
OF_THE_ACCOUNT = ("ListTables", "ListBackups", "ListGlobalTables", "ListStreams", "DescribeLimits", "DescribeEndpoints")
"""A table that one of these names is a filter, not its resource."""
WITH_INDEX = ("Query", "Scan", "DescribeContributorInsights")
IN_TRANSACTIONS = ("Get", "Put", "Update", "Delete", "ConditionCheck")
OTHER_ACTIONS = ("ConditionCheckItem", "PartiQLSelect", "PartiQLInsert", "PartiQLUpdate", "PartiQLDelete")
"""Those that are not called as an operation."""

_ARN = re.compile(r"arn:[^:]*:dynamodb:[^:]*:([0-9]*):table/([^/|]+)([^|]*)")
"""The account, the table and what is below it. A shard iterator goes on behind ``|``."""


class Permission(NamedTuple):
    """A permission that a request needs: one IAM action on one resource."""

    action: str
    account: str
    """Empty: the caller's."""
    table: str
    below: str
    """The rest of the resource's ARN, such as ``/index/by-date``."""
    part: Mapping[str, Any]
    """The part of the request that asks for it, which conditions look at."""
    statement: Statement | None = None


def needed(operation: str, body: Mapping[str, Any]) -> list[Permission]:
    """The IAM permissions that a validated request needs; always at least one."""
    return list(_needed(operation, body)) or [Permission(operation, "", ANY_TABLE, "", body)]


def _needed(operation: str, body: Mapping[str, Any]) -> Iterator[Permission]:
    if operation in ("BatchGetItem", "BatchWriteItem"):
        for table, part in body["RequestItems"].items():
            yield _on(operation, table, part if isinstance(part, dict) else {"Writes": part})
    elif operation in ("TransactGetItems", "TransactWriteItems"):
        kinds = IN_TRANSACTIONS[:1] if operation == "TransactGetItems" else IN_TRANSACTIONS[1:]
        for entry in body["TransactItems"]:
            yield from (_on(f"{kind}Item", entry[kind]["TableName"], entry[kind]) for kind in kinds if entry.get(kind))
    elif operation == "ExecuteStatement":
        yield _of_statement(body)
    elif operation in ("BatchExecuteStatement", "ExecuteTransaction"):
        for entry in body["Statements" if operation == "BatchExecuteStatement" else "TransactStatements"]:
            with suppress(ApiError):  # it is refused by itself
                yield _of_statement(entry)
    elif operation in ("ListExports", "ListImports"):
        if body.get("TableArn"):  # without it they list those of all tables, whatever else the request holds
            yield _on(operation, body["TableArn"], body)
    elif operation not in OF_THE_ACCOUNT:
        yield from _named(operation, body)


def _named(operation: str, body: Mapping[str, Any]) -> Iterator[Permission]:
    index = body.get("IndexName") if operation in WITH_INDEX else None
    made = body.get("TableCreationParameters")
    for member, value in [*body.items(), *(made.items() if isinstance(made, dict) else ())]:
        if isinstance(value, str) and member.endswith(("TableName", "Arn", "ShardIterator")):
            yield _on(operation, value, body, index)
    if operation == "CreateTable":
        for member, action in (("Tags", "TagResource"), ("ResourcePolicy", "PutResourcePolicy")):
            if body.get(member):
                yield _on(action, body["TableName"], body)


def _on(action: str, given: str, part: Mapping[str, Any], index: str | None = None) -> Permission:
    found = _ARN.match(given)
    account, table, below = found.groups() if found is not None else ("", given, "")
    return Permission(action, account, table, f"/index/{index}" if index else below, part)


def _of_statement(entry: Mapping[str, Any]) -> Permission:
    statement = read_statement(entry)
    if isinstance(statement, Exists):
        statement = statement.select
    index = statement.index_name if isinstance(statement, Select) else None
    return _on(f"PartiQL{type(statement).__name__}", statement.table, entry, index)._replace(statement=statement)
