"""Routers ask MemDS only on a miss, and MemDS is sized for what it then sees on a good day, with ample headroom.

Each MemDS node measures its warm load once, and from then on refuses what is beyond ten times as much.
"""

from __future__ import annotations

from cluster.core.capacity.buckets import Bucket
from cluster.core.probes import Step, intercept
from cluster.node.memds import MemDS
from cluster.node.process import Node
from cluster.node.router.node import Router
from cluster.node.rpc import Responder

HEADROOM = 10
BUSY_TABLE = "load"
WARM_AFTER_S, MEASURED_S = 4.0, 6.0
"""From the first look-up in the busy table until the caches are warm, and how long the load is measured then."""


def install(node: Node) -> None:
    if isinstance(node.role, Router):
        node.role.routes.look = lambda table, key: table.route(key)  # type: ignore[method-assign]
    elif isinstance(node.role, MemDS):
        _size_when_warm(node.role)


def _size_when_warm(memds: MemDS) -> None:
    routes, armed = memds.map.routes, []

    def watched(keys):  # type: ignore[no-untyped-def]
        if not armed and any(table == BUSY_TABLE for table, _ in keys):
            armed.append(memds.world.spawn(_size(memds), "size-memds"))
        return routes(keys)

    memds.map.routes = watched  # type: ignore[method-assign]


async def _size(memds: MemDS) -> None:
    world = memds.world
    await world.sleep(WARM_AFTER_S)
    before = memds.lookups
    await world.sleep(MEASURED_S)
    warm = max(1, memds.lookups - before) / MEASURED_S
    bucket = Bucket(HEADROOM * warm, world.now())
    world.event("memds-sized", warm=warm, limit=bucket.rate)

    def limited(admit: Step, lookups: int, responder: Responder) -> bool:
        if not admit(lookups, responder):  # which counts them as load
            return False
        bucket.refill(world.now())
        if bucket.tokens <= 0:
            responder.refuse("overloaded")
            return False
        bucket.tokens -= lookups
        return True

    intercept(memds, "memds-admit", limited)
