"""The clock by which a leader dates entries and stamps items: the median of the voters' wall clocks.

An entry's time is never below that of the entry before it, so a moment cuts a log at one position. In formats whose
heartbeats carry no time, it is the leader's own clock and may go back: readers take the running maximum.
"""

from __future__ import annotations

from cluster.core.backups.clock import WallClocks
from cluster.core.paxos.group import Group
from cluster.core.paxos.messages import DATA
from cluster.node.replicas import payload
from cluster.world import World


class GroupTime:
    """One replica's view of its group's time."""

    __slots__ = ("_clocks", "_group", "_last_ms", "_offset", "_version", "_world")

    def __init__(self, world: World, clocks: WallClocks, group: Group) -> None:
        self._world = world
        self._clocks = clocks
        self._group = group
        self._version = 0
        self._offset = 0.0
        self._last_ms = 0

    def wall(self) -> float:
        """The group's time in seconds since the epoch. It jumps only if most members' clocks do."""
        version, world = self._clocks.version, self._world
        if not version:
            return world.wall()
        if version != self._version:
            voters = [member.node for member in self._group.config.voting()]
            own, logged = world.wall() - world.now(), self._last_ms / 1000 - world.now()
            self._version, self._offset = version, self._clocks.median(voters, own, logged)
        return world.now() + self._offset

    def now_ms(self) -> int:
        """The time that an entry would get now."""
        now_ms = int(self.wall() * 1000)
        return max(now_ms, self._last_ms) if self._version else now_ms

    def date_entry(self, at_least_ms: int = 0) -> int:
        """The time of the entry that is proposed next."""
        self._last_ms = max(self.now_ms(), at_least_ms)
        return self._last_ms

    def resume(self, stamp: int) -> None:
        """Resume the group's clock from the last log entry when this replica becomes leader. If a snapshot has replaced
        the log, use ``stamp``, the greatest item timestamp."""
        group, self._version = self._group, 0
        for slot in range(group.commit, max(group.first_slot, 1) - 1, -1):
            (entry,) = group.decided(slot, slot)
            if entry.kind == DATA:
                self._last_ms = payload.peek(entry.payload).wall_ms
                return
        self._last_ms = stamp // 1000
