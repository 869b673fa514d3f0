"""No log replica stands in for a lost member: a group has two copies until a new storage replica has the B-tree."""

from __future__ import annotations

from cluster.node.process import Node


def install(node: Node) -> None:
    if node.config.role == "storage":
        node.role.services.stand_ins.start = lambda: None  # type: ignore[attr-defined]
