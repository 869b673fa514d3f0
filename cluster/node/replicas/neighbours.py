"""The nodes that share groups with this one: with them it exchanges heartbeats, whatever the number of groups.

They are counted, so that a change of one group costs the same on a node with one replica as on a node with thousands.
"""

from __future__ import annotations

from cluster.core.paxos.configuration import Configuration


class Neighbours:
    """Tracks the nodes that share groups with this one. Local replicas are keyed by their log *stream* name."""

    def __init__(self, me: str) -> None:
        self._me = me
        self._known: dict[str, Configuration] = {}
        self._groups: dict[str, int] = {}
        """By node: how many members here have it in their configuration."""
        self._learning: dict[str, None] = {}

    def note(self, stream: str, replica: int, config: Configuration) -> None:
        """Record ``config`` as the group membership known to the local replica with the id ``replica``."""
        if self._known.get(stream) is config:
            return
        self.forget(stream)
        self._known[stream] = config
        self._count(config, 1)
        # A snapshot may bring a configuration from before it joined, whose members have all gone since.
        if all(member.replica != replica for member in config.members()):
            self._learning[stream] = None

    def forget(self, stream: str) -> None:
        """Stop counting the peers of a local replica."""
        if (known := self._known.pop(stream, None)) is not None:
            self._count(known, -1)
        self._learning.pop(stream, None)

    def _count(self, config: Configuration, by: int) -> None:
        for member in config.members():
            count = self._groups.get(member.node, 0) + by
            if count:
                self._groups[member.node] = count
            else:
                del self._groups[member.node]

    @property
    def learning(self) -> bool:
        """Whether any local replica has yet to learn its group's current membership."""
        return bool(self._learning)

    def nodes(self) -> dict[str, None]:
        """The other nodes that share a replication group with this node."""
        return {node: None for node in self._groups if node != self._me}
