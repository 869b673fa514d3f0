"""The ``Condition`` element of IAM's policy language, and its wildcards and variables.

Only keys whose values a request has here are accepted. A condition on another one would silently never, or always,
hold.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

Context = Callable[[str], Sequence[str]]
"""The values of a condition key, by its name in lower case; none where the request does not have it."""

VARIABLES = ("aws:username", "aws:PrincipalAccount", "aws:PrincipalArn", "aws:RequestedRegion")
KEYS = (
    *VARIABLES,
    "dynamodb:LeadingKeys",
    "dynamodb:Attributes",
    "dynamodb:Select",
    "dynamodb:ReturnValues",
    "dynamodb:ReturnConsumedCapacity",
    "dynamodb:EnclosingOperation",
    "dynamodb:FullTableScan",
)

_VARIABLE = re.compile(r"\$\{([^}]*)\}")
_OPERATOR = re.compile(
    r"(?:(ForAllValues|ForAnyValue):)?(String(?:Not)?(?:EqualsIgnoreCase|Equals|Like)|Arn(?:Not)?(?:Equals|Like)|Bool)"
    r"(IfExists)?|Null"
)


class MalformedPolicy(ValueError):
    """Raised for an IAM policy document that is invalid or uses an unsupported feature."""


def like(text: str, pattern: str) -> bool:
    """Whether a string matches a pattern with IAM's wildcards, ``*`` and ``?``."""
    return fnmatchcase(text, pattern.replace("[", "[[]"))


def filled(patterns: Sequence[str], context: Context) -> list[str]:
    """Substitute IAM policy variables in patterns. A pattern with an unset variable is dropped: it cannot match."""
    known = [text for text in patterns if all(context(name.lower()) for name in _VARIABLE.findall(text))]
    return [_VARIABLE.sub(lambda found: context(found[1].lower())[0], text) for text in known]


def texts(value: Any, element: str) -> tuple[str, ...]:
    """Validate an IAM policy element that is a string or a list of strings, and return it as a tuple."""
    values = [str(one).lower() if isinstance(one, bool) else one for one in (value if type(value) is list else [value])]
    if not values or not all(isinstance(one, str) for one in values):
        raise MalformedPolicy(f"{element} must be a string or a list of strings")
    for name in _VARIABLE.findall(" ".join(values)):
        _check_known(name, VARIABLES, "policy variable")
    return tuple(values)


def _check_known(name: str, known: Sequence[str], what: str) -> None:
    if name.lower() not in map(str.lower, known):
        raise MalformedPolicy(f"the {what} {name} is not supported; there are {', '.join(known)}")


class KeyTest(NamedTuple):
    """One test in an IAM policy condition: an operator applied to a condition key."""

    quantifier: str
    operator: str
    if_exists: bool
    key: str
    values: tuple[str, ...]

    def holds(self, context: Context) -> bool:
        found = context(self.key)
        if self.operator == "Null":
            return ("false" if found else "true") in map(str.lower, self.values)
        if self.if_exists and not found:
            return True
        negated, wanted = "Not" in self.operator, filled(self.values, context)
        each = [any(self._matches(value, one) for one in wanted) != negated for value in found]
        for_all = self.quantifier == "ForAllValues" if self.quantifier else negated
        return all(each) if for_all else any(each)

    def _matches(self, value: str, wanted: str) -> bool:
        if self.operator.endswith("Like") or self.operator.startswith("Arn"):
            return like(value, wanted)
        return value == wanted if self.operator.endswith("Equals") else value.lower() == wanted.lower()


def read_condition(element: Any) -> tuple[KeyTest, ...]:
    """Parse an IAM ``Condition`` element into tests that must all hold. Raises :class:`MalformedPolicy`."""
    if not isinstance(element, dict) or not all(isinstance(keys, dict) for keys in element.values()):
        raise MalformedPolicy("Condition must map operators to condition keys, and these to values")
    tests = []
    for operator, keys in element.items():
        found = _OPERATOR.fullmatch(operator)
        if found is None:
            raise MalformedPolicy(f"the operator {operator} is not supported; there are String*, Arn*, Bool and Null")
        for key, values in keys.items():
            _check_known(key, KEYS, "condition key")
            tests.append(KeyTest(found[1] or "", found[2] or "Null", bool(found[3]), key.lower(), texts(values, key)))
    return tuple(tests)
