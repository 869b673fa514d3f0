"""Routers ignore a transaction's client token, so that one which an SDK repeats is applied again."""

from __future__ import annotations

from cluster.node.process import Node
from cluster.node.router.node import Router


def install(node: Node) -> None:
    if not isinstance(node.role, Router):
        return
    coordinator = node.role.services._coordinator
    write = coordinator.write
    coordinator.write = lambda actions, token, digest: write(actions, "", digest)
