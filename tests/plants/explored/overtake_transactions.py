"""Plain writes go to items that a transaction has prepared, as if it were not there: its commit undoes them."""

from __future__ import annotations

from cluster.core.commands import Command
from cluster.core.partition.machine import Done
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost) and node.config.role == "storage":
        host.on_replica.append(_overtake)


def _overtake(replica: Replica) -> None:
    execute, machine = replica.execute, replica.proposer

    def planted(command: Command, done: Done) -> None:
        held, machine.intents = machine.intents, {}
        try:
            execute(command, done)
        finally:
            machine.intents = held

    replica.execute = planted  # type: ignore[method-assign]
