"""Checks request members against their constraints and reports violations in AWS's wording.

AWS gathers all violations of a request, up to ten, into one ``ValidationException``, in the order of the members. Only
a request without any is held against rules that concern several members.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from cluster.api.members import TABLE_NAME_PATTERN, Field, table_name
from cluster.core.errors import invalid
from cluster.wire.json import encode

VIOLATIONS_MAX = 10
TABLE_NAME_LENGTH = (3, 255)
TABLES_CONSTRAINT = (
    "Map keys must satisfy constraint: [Member must have length less than or equal to 255, Member must have length "
    f"greater than or equal to 3, Member must satisfy regular expression pattern: {TABLE_NAME_PATTERN}]"
)


class MemberRule:
    """A request member's constraint tree. It omits unconstrained members, so most of a large request is skipped."""

    __slots__ = ("bound", "element", "field", "members", "name", "names_table")

    def __init__(self, field: Field) -> None:
        self.field = field
        self.name = field.name
        self.bound = is_bound(field)
        self.names_table = field.table and field.kind == "str"
        self.members = tuple(
            MemberRule(member) for member in field.members if member.required or is_constrained(member)
        )
        self.element = (
            MemberRule(field.element) if field.element is not None and is_constrained(field.element) else None
        )


def is_bound(field: Field) -> bool:
    """Whether a member has a constraint of its own."""
    return bool(field.enum or field.pattern or field.length or field.value or field.table)


def is_constrained(field: Field) -> bool:
    """Whether a value of this member, or one inside it, can break a constraint."""
    return (
        is_bound(field)
        or any(member.required or is_constrained(member) for member in field.members)
        or (field.element is not None and is_constrained(field.element))
    )


class _Place(NamedTuple):
    """The location of a member in a request: its name, list index or map key, and its parent's location."""

    parent: _Place | None
    step: str | int
    element: bool = False

    def shown(self, as_given: bool) -> str:
        """Format the member's dotted path for an error message, in DynamoDB's spelling or the request's."""
        step = f"{self.step}.member" if self.element else str(self.step) if as_given else _lower_first(str(self.step))
        return step if self.parent is None else f"{self.parent.shown(as_given)}.{step}"


class _Violation(NamedTuple):
    field: Field
    place: _Place
    value: Any
    constraint: str

    def text(self, *, lone: bool) -> str:
        if self.field.words and self.field.enum and self.value is not None:
            return self.field.words
        if lone and self.field.terse and self._is_out_of_bounds():
            return f"Value at '{self.place.shown(True)}' failed to satisfy constraint: {self.constraint}"
        shown = "null" if self.value is None else f"'{_shown(self.field, self.value)}'"
        return f"Value {shown} at '{self.place.shown(False)}' failed to satisfy constraint: {self.constraint}"

    def _is_out_of_bounds(self) -> bool:
        """Whether a length or value bound was violated; for strings, only an empty string counts."""
        return self.constraint.startswith("Member must have") and (self.field.kind != "str" or not self.value)


def check_constraints(rules: Sequence[MemberRule], body: dict[str, Any]) -> None:
    """Refuse a request that breaks a constraint of these members, whose shapes are known to be right. Of a table's ARN,
    the name in it is looked at."""
    violations: list[_Violation] = []
    for rule in rules:
        _check_member(rule, body, None, violations)
        if violations and rule.field.alone:
            break
    if violations:
        shown = [one.text(lone=len(violations) == 1) for one in violations[:VIOLATIONS_MAX]]
        raise invalid(f"{len(shown)} validation error{'s' if len(shown) > 1 else ''} detected: {'; '.join(shown)}")


def _check_member(
    rule: MemberRule, holder: dict[str, Any], parent: _Place | None, violations: list[_Violation]
) -> None:
    value = holder.get(rule.name)
    if value is None:
        if rule.field.required:
            violations.append(_Violation(rule.field, _Place(parent, rule.name), None, "Member must not be null"))
        return
    if rule.names_table:
        value = table_name(value)
    _check_value(rule, value, _Place(parent, rule.name), violations)


def _check_value(rule: MemberRule, value: Any, place: _Place, violations: list[_Violation]) -> None:
    if rule.bound:
        violations += [_Violation(rule.field, place, value, constraint) for constraint in broken_by(rule.field, value)]
    for member in rule.members:
        _check_member(member, value, place, violations)
    if rule.element is not None:
        for label, element in value.items() if isinstance(value, dict) else enumerate(value, 1):
            if element is not None:
                _check_value(rule.element, element, _Place(place, label, True), violations)


def broken_by(field: Field, value: Any) -> list[str]:
    """The constraints that a value breaks."""
    if field.table and field.kind == "str":
        return _broken_name(field, value)
    broken: list[str] = []
    if field.enum and value not in field.enum:
        broken.append(f"Member must satisfy enum value set: [{', '.join(field.enum)}]")
    if field.pattern is not None and not matches(field.pattern, value):
        broken.append(f"Member must satisfy regular expression pattern: {field.pattern}")
    if field.length is not None:
        broken += _out_of_range(field.length, "length", len(value))
    if field.value is not None:
        broken += _out_of_range(field.value, "value", value)
    if field.table and not all(map(is_table, value)):
        broken.append(TABLES_CONSTRAINT)
    return broken


def _broken_name(field: Field, name: str) -> list[str]:
    """The constraints that a table name violates. For an empty name, only its length is reported."""
    if not name and field.length is not None:
        return _out_of_range(field.length, "length", 0)
    length = _out_of_range(TABLE_NAME_LENGTH, "length", len(name))
    if matches(TABLE_NAME_PATTERN, name) or (length and field.first):
        return length
    return [f"Member must satisfy regular expression pattern: {TABLE_NAME_PATTERN}", *length]


def is_table(given: str) -> bool:
    """Whether a string is a valid table name or table ARN."""
    name = table_name(given)
    return TABLE_NAME_LENGTH[0] <= len(name) <= TABLE_NAME_LENGTH[1] and matches(TABLE_NAME_PATTERN, name)


def matches(pattern: str, text: str) -> bool:
    return _compiled(pattern).fullmatch(text) is not None


@lru_cache(maxsize=64)
def _compiled(pattern: str) -> re.Pattern[str]:
    return re.compile(pattern)


def _out_of_range(limits: tuple[int, int], what: str, measured: int) -> list[str]:
    if measured < limits[0]:
        return [f"Member must have {what} greater than or equal to {limits[0]}"]
    if measured > limits[1]:
        return [f"Member must have {what} less than or equal to {limits[1]}"]
    return []


def _lower_first(name: str) -> str:
    return name[0].lower() + name[1:]


def _shown(field: Field, value: Any) -> str:
    if isinstance(value, list) and field.element is not None:
        return "[" + ", ".join(_shown(field.element, element) for element in value) + "]"
    if field.shape and isinstance(value, dict):
        members = [f"{_lower_first(member.name)}={value.get(member.name)}" for member in field.members]
        return f"{field.shape}({', '.join(members)})"
    return value if isinstance(value, str) else encode(value).decode()
