"""Partitions of tables, indexes and the ledger are split, and nodes lose power in the milliseconds that decide it."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from random import Random
from typing import Final

from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults, Undo
from cluster.explore.scenario import Action, Skipped
from cluster.node.rpc import RpcError

ACTIONS_MAX: Final = 6
ASK_S: Final = 3.0
LOOK_S: Final = 0.001
WATCH_S: Final = 1.5


def draw(rng: Random) -> Action:
    """Generate a split. ``off`` selects nodes that lose power ``after_s`` after the parent stops; ``again`` then
    requests a second split of it."""
    options = {"of": rng.randrange(12), "again": rng.random() < 0.3, "after_s": round(0.03 * rng.random() ** 2, 4)}
    off = rng.choice(["", "", "", "leader", "leader", "storage", "autoadmin"])
    return Action("split", 0, round(rng.uniform(1.0, 3.0), 3), [], {**options, "off": off})


def split(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    """Request a partition split, which may be refused, and optionally power off nodes in the middle of it."""
    cluster, sim = faults.cluster, faults.sim
    admin, groups = cluster.acting(), cluster.promised()
    if admin is None or not groups or not cluster.scenario.splits:
        raise Skipped
    group, down = groups[int(action.with_["of"]) % len(groups)], list[str]()
    until = min(sim.now + min(WATCH_S, action.for_), faults.end_with(action))

    async def play() -> None:
        with suppress(RpcError):
            await sim.call_async(admin.config.name, "split", {"group": group}, ASK_S)
            while not (stopped := _stopped(cluster, group)) and sim.now < until:  # noqa: ASYNC110  # nothing tells
                await asyncio.sleep(LOOK_S)
            await asyncio.sleep(float(action.with_["after_s"]))
            if sim.now >= until:
                return
            off = action.with_["off"]
            victims = stopped[:1] if off == "leader" else [n for n, role in cluster.roles().items() if role == off]
            down.extend(name for name in victims if faults.crash(name, lose=True))
            if action.with_["again"]:
                await sim.call_async(admin.config.name, "split", {"group": group}, ASK_S)

    def undo() -> None:
        for name in down:
            faults.boot(name)

    cluster.spawn(play())
    return undo


def _stopped(cluster: ExploredCluster, group: str) -> list[str]:
    return [host.name for host in cluster.hosts() if group in host.replicas and host.replicas[group].inactive]


def unfinished(cluster: ExploredCluster) -> str:
    """Describe an unfinished split (not yet executed, or its parent not yet removed); empty if none."""
    admin = cluster.acting()
    if admin is None or admin.catalog is None:
        return "the control plane has no leader"
    streams = () if cluster.scenario.archive else admin.catalog.streams.values()
    shards = [shard.group for stream in streams for shard in stream.shards]
    for split in [record.split for record in admin.catalog.splitting()]:
        if not split.slot or split.parent.group not in shards:
            return f"{split.parent.group} is {'not retired' if split.slot else 'still to be split'}"
    left = [name for name in cluster.groups() if name not in admin.catalog.groups]
    return f"nodes still hold {left[0]}" if left else "" if cluster.whole() else "a group is degraded"
