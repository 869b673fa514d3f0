"""IAM's policies, and how they decide a request.

1. A ``Deny`` in any policy wins.
2. Within one account, it is enough that the caller's own policies allow, or that the resource's policy allows the
   caller by name or allows everybody. An account's root needs no policy.
3. Across accounts both sides must allow; here the resource's policy may name the caller's account.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any, NamedTuple

from cluster.core.access.conditions import Context, KeyTest, MalformedPolicy, filled, like, read_condition, texts
from cluster.core.errors import ApiError

POLICY_BYTES_MAX = 20 * 1024
VERSIONS = ("2012-10-17", "2008-10-17")

_ELEMENTS = ("Sid", "Effect", "Principal", "Action", "NotAction", "Resource", "NotResource", "Condition")
_ACTION = re.compile(r"\*|[\w-]+:[\w*?]+")
_RESOURCE = re.compile(r"\*|arn:.+")
_PRINCIPAL = re.compile(r"\*|\d{12}|arn:aws:(iam|sts)::\d{12}:[^*?]+")


class PolicyStatement(NamedTuple):
    """A statement of a policy. Actions are in lower case."""

    allow: bool
    principals: tuple[str, ...]
    actions: tuple[str, ...]
    other_actions: bool
    """It is about all actions but these."""
    resources: tuple[str, ...]
    other_resources: bool
    tests: tuple[KeyTest, ...]

    def covers(self, action: str, resource: str, context: Context) -> bool:
        return (
            any(like(action.lower(), pattern) for pattern in self.actions) != self.other_actions
            and any(like(resource, pattern) for pattern in filled(self.resources, context)) != self.other_resources
            and all(test.holds(context) for test in self.tests)
        )


class Principal(NamedTuple):
    """Who signed a request: a user with the statements of all its policies, or with no name the account's root."""

    account: str
    user: str = ""
    rules: tuple[PolicyStatement, ...] = ()

    @property
    def arn(self) -> str:
        return f"arn:aws:iam::{self.account}:{f'user/{self.user}' if self.user else 'root'}"

    def denied(self, action: str, resource: str, why: str = "") -> ApiError:
        said = f"User: {self.arn} is not authorized to perform: {action} on resource: {resource} {why}"
        return ApiError("AccessDeniedException", said.rstrip())


def refusal(
    who: Principal, action: str, resource: str, owner: str, attached: Sequence[PolicyStatement], context: Context
) -> str | None:
    """Why a request is denied, in AWS's words; None if it is allowed. ``attached`` is the resource's policy.

    Another account is given no reason that would tell whether the resource exists."""
    own = [rule.allow for rule in who.rules if rule.covers(action, resource, context)]
    names = ("*", who.arn, Principal(who.account).arn)
    theirs = [r for r in attached if any(n in r.principals for n in names) and r.covers(action, resource, context)]
    if not all(own):
        return "with an explicit deny in an identity-based policy"
    foreign, denied = owner != who.account, not all(rule.allow for rule in theirs)
    if denied and not foreign:
        return "with an explicit deny in a resource-based policy"
    by_name = not foreign and any(name in rule.principals for rule in theirs for name in names[:2])
    if who.user and not own and not by_name:
        return f"because no identity-based policy allows the {action} action"
    return "" if foreign and (denied or not theirs) else None


@lru_cache(maxsize=1024)
def read_policy(text: str, *, of_resource: bool = False) -> tuple[PolicyStatement, ...]:
    """Parse a JSON IAM policy document into its statements. Raises :class:`MalformedPolicy`."""
    if len(text.encode()) > POLICY_BYTES_MAX:
        raise MalformedPolicy(f"Maximum policy size of {POLICY_BYTES_MAX} bytes exceeded")
    try:
        document = json.loads(text, object_pairs_hook=_each_once)
    except MalformedPolicy:
        raise
    except (ValueError, RecursionError) as error:
        raise MalformedPolicy("This policy contains invalid Json") from error
    _check_elements(document, ("Version", "Id", "Statement"), "a policy")
    if document.get("Version", VERSIONS[0]) not in VERSIONS:
        raise MalformedPolicy(f"Version must be {VERSIONS[0]}")
    statements = document.get("Statement")
    if not statements:
        raise MalformedPolicy("Missing required field Statement")
    return tuple(_rule(one, of_resource) for one in (statements if isinstance(statements, list) else [statements]))


def _each_once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        raise MalformedPolicy("an element is given twice")
    return found


def _check_elements(value: Any, known: Sequence[str], what: str) -> None:
    if not isinstance(value, dict):
        raise MalformedPolicy(f"{what} must be a JSON object")
    for name in value:
        if name not in known:
            raise MalformedPolicy(f"{what} has no element {name}; there are {', '.join(known)}")


def _rule(statement: Any, of_resource: bool) -> PolicyStatement:
    _check_elements(statement, _ELEMENTS, "a statement")
    if statement.get("Effect") not in ("Allow", "Deny"):
        raise MalformedPolicy("Effect must be Allow or Deny")
    if ("Principal" in statement) != of_resource:
        raise MalformedPolicy("Missing required field Principal" if of_resource else "a user's policy has no Principal")
    return PolicyStatement(
        statement["Effect"] == "Allow",
        _principals(statement["Principal"]) if of_resource else (),
        tuple(action.lower() for action in _either(statement, "Action", _ACTION)),
        "NotAction" in statement,
        _either(statement, "Resource", _RESOURCE),
        "NotResource" in statement,
        read_condition(statement.get("Condition", {})),
    )


def _either(statement: dict[str, Any], element: str, form: re.Pattern[str]) -> tuple[str, ...]:
    given = [name for name in (element, f"Not{element}") if name in statement]
    if len(given) != 1:
        raise MalformedPolicy(f"a statement needs either {element} or Not{element}")
    return _of_form(statement[given[0]], element, form)


def _of_form(value: Any, element: str, form: re.Pattern[str]) -> tuple[str, ...]:
    values = texts(value, element)
    for one in values:
        if not form.fullmatch(one):
            raise MalformedPolicy(f"Invalid {element.lower()} in policy: {one}")
    return values


def _principals(element: Any) -> tuple[str, ...]:
    if element == "*":
        return ("*",)
    _check_elements(element, ("AWS", "Service"), "Principal")  # no service calls here, so that those match nobody
    named = _of_form(element["AWS"], "Principal", _PRINCIPAL) if "AWS" in element else ()
    return tuple(Principal(name).arn if name.isdigit() else name for name in named)
