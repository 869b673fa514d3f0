"""Quorum arithmetic: pure, and checked against a dumb oracle in ``tests/core/paxos/test_quorum.py``.

A *decision* needs a majority of every active set of voters, spanning two zones where the set spans two: a zone that
burns down must never take the only copies. Where log replicas are a majority it needs a storage replica, too: they let
go of log, and what only they have would be gone with the next failure. A *promise* or a *lease* needs the majorities
alone, which intersect all the same.

A storage replica for which a log replica stands in has no vote, but its copy counts for its zone. Otherwise voters of
which two share a zone could never do without the third, not even to take back the one that has returned. For the
same reason the copy of a *newcomer* counts, a replica that is to replace another and need not be a member yet.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cluster.core.paxos.configuration import Configuration, Member


class Quorum:
    """The quorums of one configuration, worked out once."""

    __slots__ = ("_sets", "config")

    def __init__(self, config: Configuration, *newcomers: Member) -> None:
        self.config = config
        self._sets = tuple(_VoterSet(voters, config.stood_in_for(voters) + newcomers) for voters in config.voter_sets())

    @property
    def crowded(self) -> bool:
        """Whether some majority lies within one zone, and so cannot decide."""
        return any(voters.zones for voters in self._sets)

    def decided(self, acked: Mapping[int, int]) -> int:
        """The highest slot that a quorum has, where ``acked`` gives each replica's last slot (absent: 0)."""
        return min(voters.decided(acked) for voters in self._sets)

    def won(self, granted: Collection[int]) -> bool:
        """Whether these replicas hold a majority of every set."""
        return all(voters.held(granted) for voters in self._sets)

    def until(self, untils: Mapping[int, float]) -> float:
        """The latest time until which a majority of every voter set backs the lease (absent replicas: 0.0)."""
        return min(voters.until(untils) for voters in self._sets)


class _VoterSet:
    __slots__ = ("_ids", "_majority", "_storage", "zones")

    def __init__(self, voters: tuple[Member, ...], copies: tuple[Member, ...]) -> None:
        self._ids = tuple(member.replica for member in voters)
        self._majority = len(voters) // 2 + 1
        zones: dict[str, list[int]] = {}
        for member in voters:
            zones.setdefault(member.zone, []).append(member.replica)
        # Where no zone holds a majority, each majority spans two zones by itself.
        crowded = len(zones) > 1 and any(len(ids) >= self._majority for ids in zones.values())
        for member in copies:
            zones.setdefault(member.zone, []).append(member.replica)
        self.zones = tuple(map(tuple, zones.values())) if crowded else ()
        storage = tuple(member.replica for member in voters if not member.log_only)
        self._storage = storage if len(voters) - len(storage) >= self._majority else ()

    def decided(self, acked: Mapping[int, int]) -> int:
        slots = sorted([acked.get(replica, 0) for replica in self._ids])
        decided = slots[-self._majority]
        if self.zones:
            best_by_zone = sorted([max([acked.get(replica, 0) for replica in ids]) for ids in self.zones])
            decided = min(decided, best_by_zone[-2])
        if self._storage:
            decided = min(decided, max([acked.get(replica, 0) for replica in self._storage]))
        return decided

    def held(self, granted: Collection[int]) -> bool:
        return sum(replica in granted for replica in self._ids) >= self._majority

    def until(self, untils: Mapping[int, float]) -> float:
        return sorted([untils.get(replica, 0.0) for replica in self._ids])[-self._majority]
