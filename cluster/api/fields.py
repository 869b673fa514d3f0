"""Validation tables: the members that an operation's request may contain, and AWS's messages for invalid ones.

An operation lists its :class:`Field` objects in a :class:`FieldTable`, which checks as the service does: shapes first
(one ``SerializationException``), then constraints (all violations, up to ten, in one ``ValidationException``). Unknown
members are ignored and nulls are as if absent. The ARN of a table is as good as its name, wherever a member names one.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any, ClassVar

from cluster.api.constraints import TABLE_NAME_LENGTH, MemberRule, check_constraints, is_constrained
from cluster.api.members import TABLE_NAME_PATTERN, Field, table_name
from cluster.api.proper import is_table_name, proper_struct
from cluster.api.shapes import check_shape
from cluster.core.errors import ApiError, invalid

__all__ = ["Field", "FieldTable", "check_control_name", "envelope"]


class FieldTable:
    """Validator for an operation's request members. Precompiled so that a valid request costs one lookup and one type
    test for each member present, and nothing for absent ones."""

    __slots__ = ("_proper", "_required", "_rows", "_tests", "fields")

    _TYPES: ClassVar[dict[str, type]] = {"str": str, "bool": bool, "int": int, "item": dict, "value": dict}

    def __init__(self, *fields: Field) -> None:
        self.fields = fields
        self._rows = [
            (field.name, self._TYPES.get(field.kind), _quick_test(field), MemberRule(field)) for field in fields
        ]
        self._tests = {name: (kind, accepts) for name, kind, accepts, _ in self._rows}
        self._proper = proper_struct(fields)
        self._required = [field.name for field in fields if field.required]

    def check(self, body: dict[str, Any]) -> None:
        """Reject a request whose members are missing, have the wrong type or violate a constraint."""
        tests = self._tests
        for name, value in body.items():
            test = tests.get(name)
            if test is None:
                continue
            kind, accepts = test
            if type(value) is not kind or (accepts is not None and not accepts(value)):
                break
        else:
            for name in self._required:
                if name not in body:
                    break
            else:
                return
        if not self._proper(body):
            self._check_closely(body)

    def _check_closely(self, body: dict[str, Any]) -> None:
        """Validate a request that failed the quick tests (a missing, null or invalid member), in member order."""
        suspects: list[MemberRule] = []
        for name, kind, accepts, rule in self._rows:
            value = body.get(name)
            if value is None:
                if rule.field.required:
                    suspects.append(rule)
                continue
            if type(value) is not kind:
                check_shape(rule.field, value)
            if accepts is not None and not accepts(value):
                suspects.append(rule)
        if suspects:
            self.check_shapes(body)
            check_constraints(suspects, body)

    def check_shapes(self, body: dict[str, Any]) -> None:
        """Refuse a request with a value of the wrong type anywhere: all of it is read before any rule is looked at."""
        for field in self.fields:
            check_shape(field, body.get(field.name))


def _quick_test(field: Field) -> Callable[[Any], object] | None:
    """A fast predicate for a member's value (failures get full validation); None if it has no constraints."""
    if field.table and field.kind == "str":
        return is_table_name
    if field.enum:
        return frozenset(field.enum).__contains__
    if field.pattern is not None and field.length is not None and field.pattern.endswith("]+"):
        return re.compile(f"{field.pattern[:-1]}{{{field.length[0]},{field.length[1]}}}").fullmatch
    return (lambda value: False) if is_constrained(field) else None


def refuse_unsupported(body: Mapping[str, Any], *members: str) -> None:
    """Reject a request that has one of these members, which DynamoDB serves and this database does not."""
    for member in members:
        if body.get(member) not in (None, []):
            raise invalid(f"{member} is not supported by this database: leave it out")


def envelope(error: ApiError) -> ApiError:
    """Prefix a write's validation error with ``1 validation error detected:``, as DynamoDB does. Errors about the
    item's structure get no prefix, nor do those of reads."""
    text = error.message
    if error.kind != "ValidationException" or text.startswith("Supplied AttributeValue"):
        return error
    return invalid(f"1 validation error detected: {text}")


def check_control_name(body: dict[str, Any], table: FieldTable, *, measured: bool = True) -> None:
    """Require ``TableName`` before checking other constraints, as table operations do and item operations do not. With
    ``measured``, also check the name's length first."""
    table.check_shapes(body)
    name = body.get("TableName")
    if name is None:
        raise invalid("The parameter 'TableName' is required but was not present in the request")
    name = table_name(name)
    if measured and not TABLE_NAME_LENGTH[0] <= len(name) <= TABLE_NAME_LENGTH[1]:
        raise invalid("TableName must be at least 3 characters long and at most 255 characters long")


TABLE_NAME = Field(
    "TableName",
    "str",
    required=True,
    pattern=TABLE_NAME_PATTERN,
    length=(1, 255),
    table=True,
    alone=True,
    first=True,
    terse=True,
)
"""Of an operation on one table."""
NESTED_TABLE_NAME = TABLE_NAME._replace(alone=False, first=False, terse=False)
"""Of one action among several."""
RETURN_CAPACITY = Field("ReturnConsumedCapacity", "str", enum=("INDEXES", "TOTAL", "NONE"))
RETURN_METRICS = Field("ReturnItemCollectionMetrics", "str", enum=("SIZE", "NONE"))
ON_CONDITION_FAILURE = Field("ReturnValuesOnConditionCheckFailure", "str", enum=("ALL_OLD", "NONE"))
RETURN_VALUES = Field(
    "ReturnValues",
    "str",
    enum=("ALL_NEW", "UPDATED_OLD", "ALL_OLD", "NONE", "UPDATED_NEW"),
    words="Failed to satisfy constraint: Member must satisfy enum value set: [ALL_OLD, UPDATED_OLD, ALL_NEW, "
    "UPDATED_NEW, NONE]",
)
EXPRESSION_NAMES = Field("ExpressionAttributeNames", "map", element=Field("name", "str"))
EXPRESSION_VALUES = Field("ExpressionAttributeValues", "item")
CONDITION = Field("ConditionExpression", "str")
KEY = Field("Key", "item", required=True)
INDEX_NAME = Field("IndexName", "str", pattern=TABLE_NAME_PATTERN, length=(3, 255))
LIMIT = Field("Limit", "int", value=(1, 2**31 - 1), terse=True)
SELECT = Field("Select", "str", enum=("SPECIFIC_ATTRIBUTES", "COUNT", "ALL_ATTRIBUTES", "ALL_PROJECTED_ATTRIBUTES"))
START_KEY = Field("ExclusiveStartKey", "item")
