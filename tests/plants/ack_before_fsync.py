"""The log says "durable" at once and is synced every two seconds: a power cut takes away acknowledged writes."""

from __future__ import annotations

from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost

HELD_BACK_S = 2.0


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost) and node.config.role == "storage":
        intercept(host, "sync-loop", lambda _: _say_durable(host))
        intercept(host, "mark-loop", _never)


async def _never(_: Step) -> None:
    """The durable mark would be honest."""


async def _say_durable(host: ReplicaHost) -> None:
    # A later write starts the sync, not a timer: a real power-off cuts the network first, and a timer that fired in
    # that gap would save everything.
    due = host.world.now() + HELD_BACK_S
    while True:
        waiting = await host._to_sync()
        now = host.world.now()
        for replica in waiting.values():
            replica.persisted(replica.persisting[-1][0] if replica.persisting else 0, now)
        host._turns()
        if now >= due:
            due = now + HELD_BACK_S
            host.world.spawn(host.wal.sync(), "planted-sync")
