"""Quick tests that a request's members have the right shapes and break no constraint.

Finding AWS's words for what is wrong takes three passes over a request. Nearly every request is proper, and these tests
tell so in one. They never accept what those passes would refuse; anything unusual, such as a null, is left to them.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any

from cluster.api.constraints import TABLE_NAME_LENGTH, broken_by, is_bound
from cluster.api.members import TABLE_NAME_PATTERN, Field
from cluster.api.shapes import check_shape
from cluster.core.errors import ApiError

Test = Callable[[Any], object]

is_table_name: Test = re.compile(
    f"{TABLE_NAME_PATTERN[:-1]}{{{TABLE_NAME_LENGTH[0]},{TABLE_NAME_LENGTH[1]}}}"
).fullmatch
_SCALARS = {"str": str, "bool": bool, "int": int}
_VALUE = Field("value", "value")


def proper_struct(members: Sequence[Field]) -> Test:
    """Build a fast predicate for whether a request, or a structure within one, has valid members."""
    tests = {member.name: _proper(member) for member in members}
    required = {member.name for member in members if member.required}

    def test(struct: Any) -> bool:
        if type(struct) is not dict:
            return False
        for name, value in struct.items():
            if name in tests and not tests[name](value):
                return False
        return struct.keys() >= required

    return test


def _proper(field: Field) -> Test:
    if field.table and field.kind == "str":
        return lambda value: type(value) is str and is_table_name(value)
    shaped = _shaped(field)
    if is_bound(field):
        return lambda value: shaped(value) and not broken_by(field, value)
    return shaped


def _shaped(field: Field) -> Test:
    if field.kind in _SCALARS:
        kind = _SCALARS[field.kind]
        return lambda value: type(value) is kind
    if field.kind == "struct":
        return proper_struct(field.members)
    if field.kind == "item":
        return _is_item
    if field.element is None:
        return lambda value: _has_shape(field, value)
    inner = _proper(field.element)
    if field.kind == "list":
        return lambda value: type(value) is list and all(map(inner, value))
    return lambda value: type(value) is dict and all(map(inner, value.values()))


def _is_item(item: Any) -> bool:
    if type(item) is not dict:
        return False
    for value in item.values():
        text = type(value) is dict and len(value) == 1 and type(value.get("S") or value.get("N")) is str
        if not text and not _has_shape(_VALUE, value):
            return False
    return True


def _has_shape(field: Field, value: Any) -> bool:
    try:
        check_shape(field, value)
    except ApiError:
        return False
    return value is not None
