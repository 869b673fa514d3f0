"""Reads log from the archive for a candidate that cannot get it from anybody else.

Log replicas let go of log that is archived, also where a storage replica that is away has not got it yet
(:func:`cluster.core.paxos.standing_in.droppable`). If that one returns when whoever had the log is gone, only it may
lead, and its election waits for what the archive holds.
"""

from __future__ import annotations

from bisect import bisect_right
from typing import TYPE_CHECKING

from cluster.core import archive
from cluster.core.archive import Damaged, Manifest
from cluster.node.archive.reader import ChainReader
from cluster.node.archive.reference import place_of
from cluster.world import ObjectFailed, ObjectStore

if TYPE_CHECKING:
    from cluster.node.replicas.host import ReplicaHost
    from cluster.node.replicas.replica import Replica

RETRY_S = 1.0
"""Between attempts while the archive does not answer, or lacks what is looked for."""
APPLY_S = 5.0
"""How long the next segment waits at most for the last one to be applied: both need memory until then."""


class MissingLogReader:
    """Fetches log entries from the archive for an election candidate that cannot get them from any peer."""

    def __init__(self, host: ReplicaHost, store: ObjectStore) -> None:
        self._host = host
        self._world = host.world
        self._store = store
        self._reading: dict[str, None] = {}
        host.on_missing_log = self._on_missing

    def _on_missing(self, replica: Replica) -> None:
        group = replica.spec.group
        if group not in self._reading:
            self._reading[group] = None
            self._world.spawn(self._fetch(replica), f"missing-log-{group}")

    async def _fetch(self, replica: Replica) -> None:
        """Read a candidate's missing log from the archive, retrying until it is complete or another replica leads."""
        group = replica.group
        told = ""
        try:
            while not replica.closed and (missing := group.missing_log) is not None:
                try:
                    await self._read(replica, missing.upto)
                except (ObjectFailed, Damaged) as error:
                    if told != str(error):
                        told = str(error)
                        self._world.event(
                            "missing-log-sought", group=group.name, first=group.commit + 1, last=missing.upto, why=told
                        )
                    await self._world.sleep(RETRY_S)
                else:
                    if group.commit >= missing.upto:
                        self._world.event(
                            "missing-log-read", group=group.name, first=missing.after + 1, last=missing.upto
                        )
        finally:
            del self._reading[group.name]

    async def _read(self, replica: Replica, upto: int) -> None:
        """Give the group its log up to ``upto``, one segment after the other. Raises :class:`ObjectFailed` and
        :class:`Damaged`."""
        group = replica.group
        reader = ChainReader(self._store, place_of(self._host.config, replica.spec), self._world.offload)
        for manifest in await self._segments(reader, group.commit + 1, upto):
            entries = await reader.entries(manifest)
            if replica.closed or group.missing_log is None:
                return
            group.fill(entries, self._world.now())
            self._host.touch(replica)
            applied = min(manifest.last, upto)
            await replica.wait_for(lambda: replica.applied >= applied, APPLY_S)  # noqa: B023

    async def _segments(self, reader: ChainReader, first: int, upto: int) -> list[Manifest]:
        """The manifests of the segments that hold slots ``first .. upto``. Raises :class:`Damaged` where any lacks."""
        firsts = await reader.firsts()
        manifests = await reader.manifests(firsts[max(0, bisect_right(firsts, first) - 1) : bisect_right(firsts, upto)])
        found: list[Manifest] = []
        for manifest in manifests:
            if manifest.kind == archive.LOG and manifest.first <= first <= manifest.last:
                found.append(manifest)
                first = manifest.last + 1
        if first <= upto:
            raise Damaged(f"slot {first} is not archived")
        return found
