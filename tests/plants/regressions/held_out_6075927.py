"""Two bugs after the loss of a replica, which were fixed together.

A node forgets that a replica lost its votes once the damaged log is trimmed, and may create it again under its old id.
And a lost learner still occupies its node, so that a log replica with nowhere else to go blocks a replacement.
"""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace

from rebinding import rebound

from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.stand_ins import StandIns


class Crowded(StandIns):
    """Takes the node of every member for occupied."""

    _well = rebound(StandIns._well, _placed=lambda replica: replica.group.config.members())
    _free = rebound(StandIns._free, _placed=lambda replica: replica.group.config.members())


_start = rebound(ReplicaHost.start, lost_votes=SimpleNamespace(remember=lambda directory, found: found))


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost):
        host.start = partial(_start, host)  # type: ignore[method-assign]
        node.role.services.stand_ins.__class__ = Crowded  # type: ignore[attr-defined]
