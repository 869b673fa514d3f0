"""Extracts the tables and item keys that a request refers to, for code that treats some of them differently."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from cluster.api.members import table_name
from cluster.api.partiql import read_statement
from cluster.api.streams import read_arn, read_iterator
from cluster.core.partiql.nodes import Exists


class Mention(NamedTuple):
    """An item that a request refers to, or only a table (``content`` is None) for a range read or a statement."""

    table: str
    content: Mapping[str, Any] | None = None
    """The item's key, or the whole item."""


def mentions(body: Mapping[str, Any]) -> list[Mention]:
    """The tables and items that a validated request refers to, in request order."""
    if "TableName" in body:
        return [_action(body)]
    found: list[Mention] = []
    for name, wanted in (body.get("RequestItems") or {}).items():
        table = table_name(name)
        if isinstance(wanted, dict):
            found += [Mention(table, key) for key in wanted["Keys"]]
        else:
            found += [Mention(table, _write(entry)) for entry in wanted]
    for entry in body.get("TransactItems") or ():
        found.append(_action(next(action for action in entry.values() if action is not None)))
    for entry in body.get("TransactStatements") or body.get("Statements") or ():
        found.append(_statement(entry))
    if "Statement" in body:
        found.append(_statement(body))
    return found


def table_of(body: Mapping[str, Any]) -> str:
    """The table of a validated request on tables or streams; empty if it names none."""
    if body.get("ShardIterator"):
        return table_name(read_iterator(body["ShardIterator"])[0].stream.table)
    return table_name(read_arn(body["StreamArn"]).table if body.get("StreamArn") else body.get("TableName") or "")


def _action(action: Mapping[str, Any]) -> Mention:
    return Mention(table_name(action["TableName"]), action.get("Key") or action.get("Item"))


def _write(entry: Mapping[str, Any]) -> Any:
    put, delete = entry.get("PutRequest"), entry.get("DeleteRequest")
    return put["Item"] if put is not None else (delete or {}).get("Key")


def _statement(entry: Mapping[str, Any]) -> Mention:
    statement = read_statement(entry)
    return Mention(table_name(statement.select.table if isinstance(statement, Exists) else statement.table))
