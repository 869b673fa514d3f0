"""Peers ignore for ever the heartbeats of a node whose incarnation has fallen.

A new disk takes its first incarnation from the wall clock, which may have been set back.
"""

from __future__ import annotations

from functools import partial

from rebinding import rebound

from cluster.core.paxos.effects import LivenessEffects
from cluster.core.paxos.lease import Liveness
from cluster.core.paxos.messages import Heartbeat
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost


class Unforgiving(Liveness):
    """Neither tells a peer of its earlier, higher epoch, nor goes on above one that it is told of."""

    def _take_request(self, peer: str, message: Heartbeat, now: float, out: LivenessEffects) -> bool:
        given = self._given.get(peer)
        return (given is None or message.epoch >= given.epoch) and super()._take_request(peer, message, now, out)

    def _take_answer(self, peer: str, message: Heartbeat, now: float, out: LivenessEffects) -> bool:
        return message.granted_epoch == self._epochs.get(peer) and super()._take_answer(peer, message, now, out)


_start = rebound(ReplicaHost.start, Liveness=Unforgiving)


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost):
        host.start = partial(_start, host)  # type: ignore[method-assign]
