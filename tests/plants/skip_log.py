"""Recovery ignores the log's entries: a restarted node has forgotten everything but its promises."""

from __future__ import annotations

from cluster.core.paxos.messages import Installed, Promised
from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas import codec
from cluster.node.replicas.host import ReplicaHost
from cluster.store.btree import Tree


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if not isinstance(host, ReplicaHost) or node.config.role != "storage":
        return

    async def planted(restore: Step, group: str, bodies: list[bytes], quarantined: bool) -> None:
        history = codec.decode_history(bodies)
        if history is not None:
            spec, records = history
            kept = [record for record in records if isinstance(record, (Installed, Promised))]
            bodies = [codec.encode_statement(spec, kept)]
        await restore(group, bodies, quarantined)

    async def empty(group: str) -> tuple[Tree, None]:
        return await host.trees.new_tree(group), None

    intercept(host, "replica-recover", planted)
    host.trees.open_tree = empty  # type: ignore[method-assign]
