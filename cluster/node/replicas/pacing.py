"""Background work gives way to clients: on a node that serves any, it moves only so many bytes a second."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from cluster.core.capacity.buckets import Bucket
from cluster.core.partition.memtable import Write, size_of
from cluster.core.paxos.log import weight
from cluster.core.paxos.messages import Accept, Message
from cluster.node.config import Limits
from cluster.node.replicas.replica import Replica
from cluster.world import ObjectStore, World

BYTES_PER_S = 2 << 20
"""To and from the archive, for all background tasks of a node together."""
REQUEST_BYTES = 8 << 10
"""What a request costs besides its bytes."""
REST_FACTOR = 9.0
"""A task also rests so many times as long as it computed, since some bytes take far more work than others."""
COPY_REST_FACTOR = 4.0
"""The same for a pass over a B-tree, which thus slows down when the disk or the cores are contended."""
HURRY_BYTES = 32 << 20
"""A pass over a B-tree no longer rests once so many bytes of writes have piled up behind it."""
REST_MAX_S = 0.5
REST_MIN_S = 0.002
"""Timers are no finer. Shorter rests of a copy add up."""
HURRY_S = 600.0
"""Work without a break goes twice as fast after so long, and so on, or snapshots might never catch up with the log."""
BREAK_S = 5.0
IDLE_ENTRIES_PER_S = 10.0
"""Barriers and elections alone stay below it."""
SAMPLE_S = 0.25


def floods(message: Message, replica: Replica, catch_up_bytes: int | None) -> bool:
    """Whether entries would fill a follower's disk, or reach it faster than its B-tree takes the rows, which would fill
    the memory. It falls behind on committed entries early, since that delays no client. Other entries are expected.

    ``catch_up_bytes``: the most log that it may lack and still be given, if its disk is short of room."""
    if not isinstance(message, Accept) or not message.entries:
        return False
    if replica.rows.congested:
        return True
    behind, size = message.commit - message.prev_slot, weight(message.entries)
    if catch_up_bytes is not None and behind * size / len(message.entries) > catch_up_bytes:
        return True
    if behind > 0 and replica.readable and not replica.rows.keeps_up:
        return True
    replica.rows.expect(size)
    return False


class ClientLoad:
    """Whether a node serves clients, as seen from requests or, on followers, from the growth of logs."""

    def __init__(self, world: World, replicas: Mapping[str, Replica]) -> None:
        self._world = world
        self._replicas = replicas
        self._sample = world.now(), 0
        self._logs_grow = False
        self.has_requests: Callable[[], bool] = lambda: False

    def is_busy(self) -> bool:
        now, (since, before) = self._world.now(), self._sample
        if now - since >= SAMPLE_S:
            applied = sum(replica.applied for replica in self._replicas.values())
            self._logs_grow = abs(applied - before) > IDLE_ENTRIES_PER_S * min(now - since, 1.0)
            self._sample = now, applied
        return self._logs_grow or self.has_requests()


class Pacer:
    """Throttles the tasks that share it while the node serves clients. Repairs and backups have one each."""

    def __init__(self, world: World, load: ClientLoad, limits: Limits) -> None:
        self._world = world
        self._load = load
        self._limits = limits
        self._begun_at = self._free_at = world.now()

    async def copied(self, rows: Iterable[Write], backlog_bytes: int = 0, took_s: float = 0.0) -> None:
        """Throttle a pass over a B-tree. The writes that pile up meanwhile take disk, and must be caught up with, so it
        rests less as that backlog grows."""
        slack = 1 - backlog_bytes / HURRY_BYTES
        if slack > 0:
            left_s = REST_MAX_S - max(0.0, self._free_at - self._world.now())  # for all copies: their calls time out
            rest_s = max(size_of(rows) / self._limits.copy_bytes_per_s, min(COPY_REST_FACTOR * took_s, left_s))
            await self._rest(slack * rest_s, REST_MIN_S)

    async def moved(self, size: int) -> None:
        """Throttle background work after an archive request of ``size`` bytes, if the node is busy."""
        await self._rest((size + REQUEST_BYTES) / BYTES_PER_S)

    async def computed(self, seconds: float) -> None:
        await self._rest(min(REST_FACTOR * seconds, REST_MAX_S))

    async def _rest(self, seconds: float, at_least_s: float = 0.0) -> None:
        if self._load.is_busy():
            now = self._world.now()
            if now - self._free_at > BREAK_S:
                self._begun_at = now
            self._free_at = max(self._free_at, now) + seconds / (1 + (now - self._begun_at) / HURRY_S)
            if self._free_at - now >= at_least_s:
                await self._world.sleep(self._free_at - now)


class RateLimit:
    """Spaces out a long series of small tasks, whose cost is not in their bytes. A burst passes at once."""

    def __init__(self, world: World, per_s: float, burst: int) -> None:
        self._world = world
        self._bucket = Bucket(per_s, world.now(), burst / per_s)

    async def wait(self) -> None:
        bucket = self._bucket
        bucket.refill(self._world.now())
        bucket.tokens -= 1
        if bucket.tokens < 0:
            await self._world.sleep(-bucket.tokens / bucket.rate)

    def admits(self, tasks: int) -> bool:
        """Whether so many tasks may begin now. They begin together or not at all, and later ones wait the longer."""
        bucket = self._bucket
        bucket.refill(self._world.now())
        if bucket.tokens < 1:
            return False
        bucket.tokens -= tasks
        return True


class PacedStore:
    """A :class:`cluster.world.ObjectStore` wrapper whose requests are rate-limited by a :class:`Pacer`."""

    def __init__(self, store: ObjectStore, pacer: Pacer) -> None:
        self._store = store
        self._pacer = pacer

    async def put(self, name: str, data: bytes) -> None:
        await self._store.put(name, data)
        await self._pacer.moved(len(data))

    async def get(self, name: str) -> bytes | None:
        data = await self._store.get(name)
        await self._pacer.moved(len(data or b""))
        return data

    async def remove(self, name: str) -> None:
        await self._store.remove(name)
        await self._pacer.moved(0)

    async def list(self, prefix: str) -> list[str]:
        names = await self._store.list(prefix)
        await self._pacer.moved(sum(map(len, names)))
        return names
