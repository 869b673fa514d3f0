"""Repair looks only at the first lost member of a group, even if that one has nowhere to go."""

from __future__ import annotations

from cluster.core.control.moves import Loss
from cluster.node.control.catalog import GroupRecord
from cluster.node.control.node import ControlPlaneNode
from cluster.node.control.repair import Repair
from cluster.node.process import Node


class OneTrack(Repair):
    def _losses(self, group: GroupRecord) -> list[Loss]:
        nodes = [member.node for member in group.members]
        return sorted(super()._losses(group), key=lambda loss: nodes.index(loss.member.node))[:1]


def install(node: Node) -> None:
    if isinstance(node.role, ControlPlaneNode):
        node.role.admin._repair.__class__ = OneTrack
