"""The values that a request has for the condition keys of policies [DG, "fine-grained access control"].

They are worked out only when a condition asks. Members that an operation does not have are never looked at: the
operation ignores them, so that they must not satisfy a condition either.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from cluster.api.access.permissions import Permission
from cluster.api.tables import TableSchema
from cluster.core.access.policy import Principal
from cluster.core.expressions import nodes
from cluster.core.expressions.parser import parse_condition, parse_projection, parse_update
from cluster.core.items import Item, Value, normalise_value
from cluster.core.partiql import nodes as partiql
from cluster.core.partiql.clauses import equality

_PROJECTING = ("ProjectionExpression", "AttributesToGet")
_CHECKING = ("ConditionExpression", "Expected", "ReturnValues", "ReturnValuesOnConditionCheckFailure")
_RANGING = (*_PROJECTING, "Select", "FilterExpression")
MEMBERS = {
    "GetItem": ("Key", *_PROJECTING),
    "BatchGetItem": ("Keys", *_PROJECTING),
    "Query": (*_RANGING, "KeyConditionExpression", "KeyConditions", "QueryFilter"),
    "Scan": (*_RANGING, "ScanFilter"),
    "PutItem": ("Item", *_CHECKING),
    "UpdateItem": ("Key", *_CHECKING, "UpdateExpression", "AttributeUpdates"),
    "DeleteItem": ("Key", *_CHECKING),
    "ConditionCheckItem": ("Key", *_CHECKING),
    "BatchWriteItem": ("Writes",),
}
"""By action, the members that say which attributes and items it touches."""

_LEGACY = ("AttributesToGet", "Expected", "AttributeUpdates", "KeyConditions", "QueryFilter", "ScanFilter")
_PARSERS = {"ProjectionExpression": parse_projection, "UpdateExpression": parse_update}


class RequestContext(NamedTuple):
    """One IAM permission of a request. :meth:`values` is its :data:`~cluster.core.access.conditions.Context`."""

    who: Principal
    region: str
    operation: str
    body: Mapping[str, Any]
    permission: Permission
    schema: TableSchema | None

    def values(self, key: str) -> Sequence[str]:
        if key == "dynamodb:leadingkeys":
            return self._leading_keys()
        if key == "dynamodb:attributes":
            return self._attributes()
        if key == "dynamodb:fulltablescan":
            selects = isinstance(self.permission.statement, partiql.Select)
            return ["false" if self._leading_keys() else "true"] if selects else []
        value = {
            "aws:username": self.who.user,
            "aws:principalaccount": self.who.account,
            "aws:principalarn": self.who.arn,
            "aws:requestedregion": self.region,
            "dynamodb:enclosingoperation": self.operation if "Transact" in self.operation else "",
            "dynamodb:returnconsumedcapacity": self.body.get("ReturnConsumedCapacity") or "NONE",
            "dynamodb:returnvalues": self._returns(),
            "dynamodb:select": self._select(),
        }[key]
        return [str(value)] if value else []

    @property
    def _members(self) -> dict[str, Any]:
        part, ignored = self.permission.part, _LEGACY if "Transact" in self.operation else ()
        names = MEMBERS.get(self.permission.action, ())
        return {name: part[name] for name in names if part.get(name) and name not in ignored}

    def _select(self) -> str:
        statement, members = self.permission.statement, self._members
        if isinstance(statement, partiql.Select):
            specific = statement.columns is not None
        elif _PROJECTING[0] in MEMBERS.get(self.permission.action, ()):
            specific = any(name in members for name in _PROJECTING)
        else:
            return ""
        everything = "ALL_PROJECTED_ATTRIBUTES" if self.permission.below else "ALL_ATTRIBUTES"
        return str(members.get("Select") or ("SPECIFIC_ATTRIBUTES" if specific else everything))

    def _returns(self) -> str:
        statement = self.permission.statement
        if self.permission.part.get("ReturnValuesOnConditionCheckFailure") == "ALL_OLD":
            return "ALL_OLD"  # a condition that fails shows the whole item
        if isinstance(statement, partiql.Update | partiql.Delete):
            return statement.returning.replace("MODIFIED", "UPDATED").replace(" ", "_") or "NONE"
        writes = "ReturnValues" in MEMBERS.get(self.permission.action, ())
        return str(self._members.get("ReturnValues", "NONE")) if writes else ""

    def _items(self) -> list[Item]:
        """The items and primary keys in the part of the request that is being authorized."""
        if isinstance(self.permission.statement, partiql.Insert):
            return [self.permission.statement.item]
        members = self._members
        found = [members[name] for name in ("Key", "Item") if name in members] + members.get("Keys", [])
        for write in members.get("Writes", ()):
            kinds = (("PutRequest", "Item"), ("DeleteRequest", "Key"))
            found += [write[kind][name] for kind, name in kinds if write.get(kind)]
        return list(found)

    def _attributes(self) -> list[str]:
        found = [name for item in self._items() for name in item]
        found += [str(node.parts[0]) for node in _nodes(self.permission.statement) if isinstance(node, partiql.Path)]
        for member, value in self._members.items():
            if member in _LEGACY:
                found += value
            elif member.endswith("Expression"):
                tree = _PARSERS.get(member, parse_condition)(value)
                found += [self._name(node) for node in _nodes(tree) if isinstance(node, nodes.Path)]
        return found

    def _name(self, path: nodes.Path) -> str:
        names = self.permission.part.get("ExpressionAttributeNames") or {}
        return str(names.get(path.parts[0], path.parts[0]))

    def _leading_keys(self) -> list[str]:
        """The partition key values that the request names; for an index read, those of the index's key."""
        if self.schema is None:
            return []
        index = self.schema.index_named(self.permission.below.removeprefix("/index/"))
        name, members = (self.schema.key.hash if index is None else index.hash[0]).name, self._members
        found = [item[name] for item in self._items() if name in item]
        found += _pinned(getattr(self.permission.statement, "where", None), name)
        found += (members.get("KeyConditions", {}).get(name) or {}).get("AttributeValueList") or ()
        if "KeyConditionExpression" in members:
            values = self.permission.part.get("ExpressionAttributeValues") or {}
            for node in _nodes(parse_condition(members["KeyConditionExpression"])):
                sides = node[1:] if isinstance(node, nodes.Compare) else ()
                if any(isinstance(side, nodes.Path) and self._name(side) == name for side in sides):
                    found += [values[side.name] for side in sides if isinstance(side, nodes.ValuePlaceholder)]
        return [str(content) for value in found for content in normalise_value(value).values()]


def _nodes(tree: object) -> Iterator[object]:
    """All nodes of a syntax tree."""
    if isinstance(tree, tuple):
        yield tree
        for child in tree:
            yield from _nodes(child)


def _pinned(where: partiql.Condition | None, name: str) -> list[Value]:
    """The values to which a WHERE clause confines an attribute; none if it does not."""
    if isinstance(where, partiql.And | partiql.Or):
        each = [_pinned(one, name) for one in where.conditions]
        return [value for some in each for value in some] if isinstance(where, partiql.And) or all(each) else []
    if isinstance(where, partiql.In) and where.operand == partiql.Path((name,)):
        values = [option.value for option in where.options if isinstance(option, partiql.Literal)]
        return values if len(values) == len(where.options) else []
    found = equality(where) if where is not None else None
    return [found[1]] if found is not None and found[0] == name else []
