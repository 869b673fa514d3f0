"""The table is encrypted. Its key service comes and goes, and its key may be disabled for a while."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from random import Random
from typing import Final

from msgspec.structs import replace

from cluster.api import OPERATIONS
from cluster.explore.cluster import ExploredCluster
from cluster.explore.database import TABLE
from cluster.explore.faults import ExploredFaults
from cluster.explore.scenario import IDENTITY, Action, Scenario, Skipped
from cluster.explore.side_loads.secrecy import Secrecy
from cluster.node.rpc import RpcError
from loadgen.dynamodb.schema import CUSTOMER_KEY

ASK_S: Final = 3.0
LOOK_S: Final = 0.25
LATE: Final = 0.5
"""The share of tables that get their key when they have items already."""


def draw(rng: Random) -> Action:
    kind, length = rng.randrange(4), round(rng.uniform(0.3, 3.0), 3)
    if kind == 0:
        return Action("power-off", 0, length, [IDENTITY], {"unsynced": "lose"})
    if kind == 1:
        return Action("partition", 0, length, [IDENTITY], {"direction": "both", "from": "role=storage"})
    return Action("disable-key", 0, length)


def possible(scenario: Scenario, method: Sequence[Action]) -> Iterator[Action]:
    """The actions, with an outage of the key service wherever :func:`disable_key` would be skipped."""
    has_late_key = any(action.action == "give-key" for action in method)
    may_disable = not (has_late_key or scenario.streamed or scenario.backups)
    for action in method:
        if action.action == "disable-key":
            if not may_disable:
                action = replace(action, action="power-off", targets=[IDENTITY])
            may_disable = False
        yield action


def give_key(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    cluster, admin = faults.cluster, faults.cluster.acting()
    if admin is None or not cluster.scenario.encrypted:
        raise Skipped
    key = {"Enabled": True, "SSEType": "KMS", "KMSMasterKeyId": CUSTOMER_KEY}
    request = OPERATIONS["UpdateTable"].check({"TableName": TABLE, "SSESpecification": key})

    async def ask() -> None:
        with suppress(RpcError):
            await cluster.sim.call_async(admin.config.name, "control", ("UpdateTable", request), ASK_S)

    cluster.spawn(ask())


def disable_key(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """Disable the key, at most once per scenario so that no late enable request can interfere. Skipped with streams or
    backups, whose clients give up when refused."""
    cluster, scenario = faults.cluster, faults.cluster.scenario
    if cluster.secrecy is None or scenario.streamed or scenario.backups or faults.applied[action.action]:
        raise Skipped
    until = min(faults.sim.now + action.for_, faults.end_with(action))
    cluster.spawn(_disable(cluster, cluster.secrecy, until))


async def _disable(cluster: ExploredCluster, secrecy: Secrecy, until: float) -> None:
    """Disable the key, and keep it enabled from ``until`` on."""
    sim = cluster.sim
    if await _ask(cluster, "disable-key"):
        secrecy.disabled = (sim.now, until)
    await asyncio.sleep(max(0.0, until - sim.now))
    while True:
        locked = any(r.proposer.locked for host in cluster.hosts() for r in host.replicas.values())
        admin = cluster.acting()
        keys = admin.catalog.access.keys.values() if admin is not None and admin.catalog is not None else ()
        if locked or any(key.disabled_at for key in keys):
            await _ask(cluster, "enable-key")
        await asyncio.sleep(LOOK_S)


async def _ask(cluster: ExploredCluster, action: str) -> bool:
    """Ask the control plane to enable or disable the encryption key; return whether all nodes confirmed."""
    admin, request = cluster.acting(), {"action": action, "name": CUSTOMER_KEY}
    if admin is not None:
        with suppress(RpcError):
            return not (await cluster.sim.call_async(admin.config.name, "access", request, ASK_S))["pending"]
    return False
