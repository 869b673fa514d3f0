"""Two bugs in the creation of replicas, which were fixed together.

A repeated plan that arrives while the node still reads its log creates the replica again, without its votes. And a
learner whose snapshot has a configuration from before it joined stops answering its leader's heartbeats.
"""

from __future__ import annotations

from cluster.core.paxos.configuration import Configuration
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.neighbours import Neighbours


class Credulous(Neighbours):
    """Takes any configuration with voters for the current one."""

    def note(self, stream: str, replica: int, config: Configuration) -> None:
        super().note(stream, replica, config)
        if config.voters:
            self._learning.pop(stream, None)


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost):
        node.rpc.release()
        host.neighbours = Credulous(host.name)
