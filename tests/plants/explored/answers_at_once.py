"""A restarted node answers candidates, and stands itself, at once: what it granted in its last life may still hold."""

from __future__ import annotations

from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if not isinstance(host, ReplicaHost) or node.config.role != "storage":
        return

    async def planted(restore: Step, group: str, bodies: list[bytes], quarantined: bool) -> None:
        host.liveness.quiet_until = host.world.now()
        await restore(group, bodies, quarantined)

    intercept(host, "replica-recover", planted)
