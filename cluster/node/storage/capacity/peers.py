"""The write buckets of other nodes, as a leader knows them [P22 §4.1].

A write costs every replica's node. A few times a second a node that leads writes tells each follower's node what it
wrote there, and is told how full that node's bucket is. Until the next answer it spends from its own part of it.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial
from typing import Any

import msgspec

from cluster.core.capacity.buckets import NodeBucket
from cluster.node import calls
from cluster.node.replicas.partitions import Partition, Partitions
from cluster.node.rpc import Responder

COLLECT_S = 0.2
TIMEOUT_S = 1.0

_answer = msgspec.msgpack.Decoder(tuple[float, float])


class PeerBuckets:
    """Exchanges write token bucket levels between nodes by the RPC ``write-bucket``; ``own`` is this node's bucket."""

    def __init__(self, partitions: Partitions, own: NodeBucket) -> None:
        self._partitions = partitions
        self._world = partitions.world
        self._own = own
        self._parts: dict[str, NodeBucket] = {}
        self._untold: dict[str, dict[str, float]] = {}
        """By peer and group: units written since the peer was last told."""
        self._askers: dict[str, float] = {}
        """Nodes that write here, and when each last said so."""
        self.followed: defaultdict[str, float] = defaultdict(float)
        """By group: the units that this node has taken as a follower."""
        partitions.on_gone.append(lambda group: self.followed.pop(group, None))
        partitions.rpc.register(calls.WRITE_BUCKET, self._on_asked, dict[str, float])

    def of(self, partition: Partition) -> list[NodeBucket]:
        """The write token buckets of a group's other nodes, omitting nodes that do not respond."""
        return [self._parts[m.node] for m in partition.members.voters if m.node in self._parts]

    def spend(self, partition: Partition, units: float, now: float) -> None:
        """Account for a write at each follower."""
        group = partition.spec.group
        for member in partition.members.voters:
            if member.node == self._partitions.config.name:
                continue
            if not self._untold:
                self._world.call_at(now + COLLECT_S, self._collect)
            untold = self._untold.setdefault(member.node, {})
            untold[group] = untold.get(group, 0.0) + units
            if member.node in self._parts:
                self._parts[member.node].spend(units, now)

    def _collect(self) -> None:
        untold, self._untold = self._untold, {}
        for peer, written in untold.items():
            self._partitions.rpc.ask(
                peer, calls.WRITE_BUCKET, written, TIMEOUT_S, partial(self._answered, peer), _answer
            )

    def _answered(self, peer: str, code: str, result: Any) -> None:
        if code:  # a node that is away must not end the bursts of all its groups
            self._parts.pop(peer, None)
            return
        rate, level_s = result
        part = self._parts[peer] = NodeBucket(rate, self._world.now())
        part.tokens = rate * level_s

    def _on_asked(self, sender: str, written: dict[str, float], responder: Responder) -> None:
        now = self._world.now()
        for group, units in written.items():
            self._own.spend(units, now)
            if group in self._partitions:
                self.followed[group] += units
        self._askers = {node: at for node, at in self._askers.items() if now - at < TIMEOUT_S} | {sender: now}
        responder.reply((self._own.rate / len(self._askers), self._own.level_s(now)))
