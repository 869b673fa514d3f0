"""Creates and deletes extra tables, and checks the catalog against the control plane's responses.

Requests run under faults, one at a time per name. A successful request must have taken effect; one with an unknown
outcome may take effect at any later time.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Final

from msgspec.structs import replace

from cluster.api import OPERATIONS
from cluster.explore.cluster import ExploredCluster, TableRequest
from cluster.explore.faults import ExploredFaults
from cluster.explore.scenario import Action, Scenario, Skipped
from cluster.node.rpc import RpcError
from loadgen.dynamodb.schema import table_body

CONTROL_S: Final = 8.0
"""How long the control plane may take over a request."""

NAMES: Final = ("other-0", "other-1")
MADE, DELETED = "CreateTable", "DeleteTable"


def possible(scenario: Scenario, method: Iterable[Action]) -> Iterator[Action]:
    """The actions, with a table made where there would be none to delete, and the reverse."""
    count = 0
    for action in method:
        if action.action == "delete-table" and count == 0:
            action = replace(action, action="make-table")
        elif action.action == "make-table" and count == len(NAMES):
            action = replace(action, action="delete-table")
        count += {"make-table": 1, "delete-table": -1}.get(action.action, 0)
        yield action


def make(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """Request the creation of an extra table that does not exist, usually one that was deleted earlier."""
    there = others(faults.cluster)
    name = _pick([name for name in NAMES if name not in there], action)
    _ask(faults.cluster, MADE, name, table_body(faults.cluster.profile, name, 1))


def delete(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    name = _pick(others(faults.cluster), action)
    _ask(faults.cluster, DELETED, name, {"TableName": name})


def _pick(names: list[str], action: Action) -> str:
    if not names:
        raise Skipped
    return names[int(action.with_["pick"]) % len(names)]


def _ask(cluster: ExploredCluster, operation: str, table: str, body: dict[str, Any]) -> None:
    """Send a background request to the control-plane leader."""
    admin = cluster.acting()
    if admin is None or any(asked.table == table and asked.outcome == "pending" for asked in cluster.requests):
        raise Skipped
    asked = TableRequest(table, operation, cluster.sim.now)
    cluster.requests.append(asked)
    params = (operation, OPERATIONS[operation].check(body))

    async def ask() -> None:
        try:
            await cluster.sim.call_async(admin.config.name, "control", params, CONTROL_S)
            asked.outcome = "ok"
        except RpcError as error:
            asked.outcome = "refused" if error.code == "api-error" else "unknown"

    cluster.spawn(ask())


def broken(asked: list[TableRequest], there: list[str]) -> str:
    """Describe a table whose presence in ``there`` contradicts the responses; empty if none."""
    for name in sorted({one.table for one in asked}):
        of_name = [one for one in asked if one.table == name]
        promised = next((one.operation for one in reversed(of_name) if one.outcome == "ok"), DELETED)
        possible = {promised, *(one.operation for one in of_name if one.outcome not in ("ok", "refused"))}
        if (MADE if name in there else DELETED) not in possible:
            told = ", ".join(f"{one.operation} at {one.sent_s:.3f} s: {one.outcome}" for one in of_name)
            return f"{name} is {'there' if name in there else 'not there'} after {told}"
    return ""


def others(cluster: ExploredCluster) -> list[str]:
    """The extra tables that are in the catalog."""
    admin = cluster.acting()
    known = admin.catalog.tables if admin is not None and admin.catalog is not None else {}
    return sorted(name for name in known if name in NAMES)


def orphans(cluster: ExploredCluster) -> list[str]:
    """Groups that nodes still hold replicas of, and no table has."""
    admin = cluster.acting()
    known = admin.catalog.groups if admin is not None and admin.catalog is not None else {}
    return sorted(name for name, found in cluster.by_group().items() if found[0].spec.table and name not in known)
