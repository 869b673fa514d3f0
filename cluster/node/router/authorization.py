"""Authorizes a request against the policies of its caller and of the tables that it names.

Both are at hand in the router: a user's policies come with its secret, a table's with its description from MemDS. So
the decision needs no call of its own, and outlives the identity service as those caches do.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from cluster.api.access.condition_keys import MEMBERS, RequestContext
from cluster.api.access.permissions import ANY_TABLE, Permission, needed
from cluster.api.accounts import catalog_name
from cluster.core.access.policy import Principal, read_policy, refusal
from cluster.core.errors import ApiError, invalid
from cluster.node.routes import CachedTable

ACROSS_ACCOUNTS = frozenset(
    (*MEMBERS, "DescribeTable", "UpdateTable", "DeleteTable", "TagResource", "UntagResource", "ListTagsOfResource")
)
"""Actions that a table's policy can allow to another account."""
NEVER_DENIED_TO_ROOT = ("DeleteResourcePolicy",)
"""So that no policy locks a table's owner out for good."""
CONFIRM = "ConfirmRemoveSelfResourceAccess"

Find = Callable[[str], Awaitable[CachedTable | None]]


async def authorize(who: Principal, region: str, operation: str, body: dict[str, Any], find: Find) -> dict[str, str]:
    """Authorize a validated request; return each table's account. Raises :class:`ApiError` if any part is denied."""
    owners: dict[str, str] = {}
    tables: dict[str, CachedTable | None] = {ANY_TABLE: None}
    for permission in needed(operation, body):
        owner = permission.account or who.account
        own_root = who == Principal(owner)
        if own_root and operation in (*NEVER_DENIED_TO_ROOT, "CreateTable"):
            continue
        name = ANY_TABLE if permission.table == ANY_TABLE else catalog_name(owner, permission.table)
        if name not in tables:
            try:
                tables[name] = await find(name)
            except ApiError:
                if own_root and operation.startswith(("Describe", "List")):
                    continue  # without MemDS the owner can still look at its tables
                raise
        table = tables[name]
        context = RequestContext(who, region, operation, body, permission, table.schema if table else None)
        shared = owner == who.account or permission.action in ACROSS_ACCOUNTS
        denied = _denied(context, _attached(table, permission) if shared else None)
        if denied is not None:
            raise denied
        if owners.setdefault(permission.table, owner) != owner:
            raise invalid(f"One request cannot name tables of two accounts that are both called {permission.table}")
        if operation == "PutResourcePolicy" and not body.get(CONFIRM) and _denied(context, body["Policy"]):
            raise ApiError(
                "AccessDeniedException",
                "The new resource policy will not allow you to update the resource policy in the future. "
                f"If that is meant, set {CONFIRM}.",
            )
    return owners


def _attached(table: CachedTable | None, permission: Permission) -> str | None:
    """The policy of a resource. An index has its table's."""
    below = "" if permission.below.startswith("/index/") else permission.below
    return table.policies.get(below) if table is not None else None


def _denied(context: RequestContext, attached: str | None) -> ApiError | None:
    who, permission = context.who, context.permission
    owner, action = permission.account or who.account, f"dynamodb:{permission.action}"
    resource = f"arn:aws:dynamodb:{context.region}:{owner}:table/{permission.table}{permission.below}"
    rules = read_policy(attached, of_resource=True) if attached else ()
    why = refusal(who, action, resource, owner, rules, context.values)
    if why == "":  # a stranger hears the same as where no table has a policy
        return who.denied(f"dynamodb:{context.operation}", resource.partition("/index/")[0])
    return None if why is None else who.denied(action, resource, why)
