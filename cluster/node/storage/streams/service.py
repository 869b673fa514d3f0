"""The records of a shard: from the log or the spool where this node has them, else from the archive.

Only decided entries are read, so any node may answer. Routers ask the leader first, because it has a record as soon as
its write is acknowledged.
"""

from __future__ import annotations

from contextlib import suppress

import msgspec

from cluster.core.archive import ChainOwner, Damaged
from cluster.core.partition.retention import Hold
from cluster.core.paxos.errors import Busy, NotLeader
from cluster.core.paxos.messages import DATA, Entry
from cluster.core.side import META
from cluster.core.streams.records import ELSEWHERE, LOST, TRIMMED, Notes, Page, Paging, Position, Read
from cluster.node import calls
from cluster.node.archive.spool import Spool
from cluster.node.replicas import payload
from cluster.node.replicas.answers import not_leader, replica_of
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.rpc import Responder, RpcError
from cluster.node.storage.keyring import Keyring
from cluster.node.storage.streams.archived_log import MissingPosition, SegmentReader
from cluster.world import ObjectFailed

HOLD_BYTES = 32 << 20
"""Without an archive: the log that a node keeps beyond the usual, shared by the groups that have or had a stream."""

NO_ROW = META + b"stream-end"
"""Never there. Deleting it is a write that changes nothing, and is decided behind all writes that have gathered."""

_notes = msgspec.msgpack.Decoder(Notes).decode


class StreamService:
    """Serves change streams on a storage node: ``stream-read`` and ``stream-read-led`` for routers; ``stream-end`` and
    ``stream-archived`` for the control plane."""

    def __init__(self, host: ReplicaHost, keyring: Keyring, spool: Spool | None) -> None:
        self._spool = spool
        self._keyring = keyring
        self._host = host
        self._page_entries = host.config.limits.stream_page_entries
        store = host.world.objects if host.config.archive is not None else None
        self._archive = SegmentReader(host.world, store) if store is not None else None
        host.rpc.register_async(calls.STREAM_READ, lambda sender, read: self.read(read), Read)
        host.rpc.register_async(calls.STREAM_READ_LED, self._read_led, tuple[str, Read])
        host.rpc.register_async(calls.STREAM_END, self._end, tuple[str])
        host.rpc.register(calls.STREAM_ARCHIVED, self._archived, tuple[str, int])
        self._streamed: dict[str, None] = {}
        if store is None:
            host.trees.trim = self._trim
            host.on_change.append(self._changed)
            host.on_gone.append(lambda group: self._streamed.pop(group, None))

    def _changed(self, replica: Replica) -> None:
        if replica.proposer.stream is not None:
            self._streamed[replica.spec.group] = None

    def _trim(self, replica: Replica, checkpoint: int) -> None:
        """Trim a replica's log, keeping extra for a change stream: without an archive the log is its only copy."""
        if replica.spec.group in self._streamed:
            replica.trim_below(checkpoint, Hold(0, HOLD_BYTES // len(self._streamed)))
        else:
            replica.trim_below(checkpoint)

    async def _read_led(self, sender: str, params: tuple[str, Read]) -> Page:
        """Read a page of stream records, as the leader of the group that now holds the shard's keys."""
        group, read = params
        replica = replica_of(self._host, group)
        if not replica.serving:
            raise not_leader(replica)
        stream = replica.shape.streamed if replica.shape is not None else None
        if replica.spec.group != read.group or stream is None or stream.id != read.stream:
            return Page([], Position(0))
        return (await self.read(read))._replace(open=True)

    async def read(self, read: Read) -> Page:
        """Read a page of stream records, with item images decrypted. Raises :class:`RpcError`."""
        page = await self._as_stored(read)
        if page.envelope is None:
            return page
        replica = self._host.replicas.get(read.group)
        newest = replica.proposer.envelope if replica is not None else None  # the same data key, under today's key
        decrypt = (await self._keyring.unlocked(newest or page.envelope)).decrypt
        records = [record._replace(old=decrypt(record.old), new=decrypt(record.new)) for record in page.records]
        return page._replace(records=records, envelope=None)

    async def _as_stored(self, read: Read) -> Page:
        replica = self._host.replicas.get(read.group)
        position = read.position
        if position is None:
            if replica is None or not replica.serving:
                raise RpcError("not-leader", "")
            return Page([], Position(replica.applied + 1))
        if replica is not None and position.slot >= replica.group.first_slot:
            return self._from_log(replica, read, position)
        if self._archive is None:
            return _beyond_reach(read, position, TRIMMED, replica.group.first_slot if replica is not None else None)
        if self._spool is not None and (entries := await self._spool.read(read.group, position.slot)):
            return self.page(read, position, entries[: self._page_entries])
        try:
            return await self._from_archive(self._archive, read, position)
        except (ObjectFailed, Damaged) as error:
            self._host.world.event("stream-unread", group=read.group, slot=position.slot, why=str(error))
            return Page([], position, gap=ELSEWHERE)

    def _from_log(self, replica: Replica, read: Read, position: Position) -> Page:
        last = min(replica.applied, replica.group.commit, position.slot + self._page_entries - 1)
        return self.page(read, position, replica.group.decided(position.slot, last) if position.slot <= last else [])

    async def _from_archive(self, log: SegmentReader, read: Read, position: Position) -> Page:
        place = ChainOwner(self._host.config.cluster, read.table, read.group, b"", b"")
        if read.since_ms > read.stream:  # else the whole shard is wanted
            position = max(position, Position(await log.reaching(place, read.since_ms)))
        if read.last is not None and position.slot > read.last:
            return Page([], position)
        found = await log.entries(place, position.slot)
        if not isinstance(found, MissingPosition):
            return self.page(read, position, found[: self._page_entries])
        replica = self._host.replicas.get(read.group)
        if replica is not None and position.slot >= replica.group.first_slot:
            return self._from_log(replica, read, position)
        if replica is not None and found.resumes is None:
            return Page([], position, gap=ELSEWHERE)
        return _beyond_reach(read, position, TRIMMED if found.aged else LOST, found.resumes)

    def page(self, read: Read, position: Position, entries: list[Entry]) -> Page:
        """Build a page of stream records from log entries, starting at ``position``."""
        paging = Paging(read, position)
        for entry in entries:
            if paging.full or (read.last is not None and entry.slot > read.last):
                break
            if entry.kind == DATA:
                body = payload.decode(entry.payload)
                paging.take(body.wall_ms, body.writes, _notes(body.notes) if body.notes else None)
            else:
                paging.take(0, (), None)
        return paging.page()

    async def _end(self, sender: str, params: tuple[str]) -> int:
        """Return an end slot for a stream shard: no write accepted so far can commit after it. Also close the archive
        segment, since the group may be about to be deleted."""
        (group,) = params
        replica = replica_of(self._host, group)
        if await replica.write([(NO_ROW, None)]):
            raise not_leader(replica)
        if self._archive is not None:
            with suppress(NotLeader, Busy):  # then the segment ends with its span
                replica.end_segment()
        return replica.applied

    def _archived(self, sender: str, params: tuple[str, int], responder: Responder) -> None:
        """Reply whether a group's log is archived up to a slot, or there is no archive to wait for."""
        group, slot = params
        archived = self._host.archived(group)
        responder.reply(archived is None or archived >= slot)


def _beyond_reach(read: Read, position: Position, why: str, resumes: int | None) -> Page:
    if resumes is not None:
        return Page([], Position(resumes), gap=why)
    return Page([], position, gap=ELSEWHERE) if read.last is None else Page([], Position(read.last + 1), gap=why)
