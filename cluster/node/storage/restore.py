"""Filling a group from the archived log of one that is gone: the leader's work, asked for by the control plane.

The log is applied a segment at a time, of each row only what it is at the segment's end. How far that has come is a row
of the group, written behind what it stands for, so that whoever leads next goes on from there. Left out is what belongs
to the old group alone: its shape (the control plane tells the new one), and what it still had to tell global indexes,
which are made anew. At the end the transactions in progress are finished or undone, as the control plane says.
The child of a split begins with its share of its ancestors' logs, and positions are counted through all of them.

What the archive holds has been read before (:mod:`cluster.node.inventory`), and whoever decided to recover knows what
is missing. If more is missing by now, the restore stops and says so.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from cluster.core import archive
from cluster.core.archive import IMAGE, ChainOwner, Damaged, Manifest
from cluster.core.partition.participant import cancel, commit
from cluster.core.paxos.ballot import Ballot
from cluster.core.paxos.messages import DATA
from cluster.core.probes import probe
from cluster.core.remains import RestoreSource, steps_of
from cluster.core.side import CLOCK, META, SIDE, TXN, is_side
from cluster.core.splits.lineage import Range, inherited, place_of
from cluster.core.transactions import Finish, unpack_pending
from cluster.node.replicas import payload
from cluster.node.replicas.reference import read_manifests
from cluster.node.rpc import Responder
from cluster.node.storage.range_reads import read_rows
from cluster.world import ObjectFailed

if TYPE_CHECKING:
    from cluster.core.partition.machine import Done
    from cluster.node.replicas.host import ReplicaHost
    from cluster.node.replicas.replica import Replica
    from cluster.world import ObjectStore

RESTORED = META + b"restored"
"""The row that says how far a group has come: 8 bytes of position; a ninth once it is done."""

WRITE_BYTES = 256 * 1024
RETRY_S = 1.0

Rows = dict[bytes, bytes | None]


class _Work:
    """The state of one group's restore during one leader term."""

    def __init__(self, replica: Replica, source: RestoreSource, problem: str) -> None:
        self.replica = replica
        self.ballot: Ballot = replica.group.ballot
        self.source = source
        self.position = 0
        self.done = False
        self.problem = problem
        self.ended_at: float | None = None

    @property
    def wanted(self) -> bool:
        return self.replica.serving and self.replica.group.ballot == self.ballot


class Restorer:
    """A node's restores, and the rpc ``restore``: it begins one where none is under way, and tells how far it is."""

    def __init__(self, host: ReplicaHost, store: ObjectStore) -> None:
        self._host = host
        self._world = host.world
        self._store = store
        self._work: dict[str, _Work] = {}
        host.on_gone.append(lambda group: self._work.pop(group, None))
        host.rpc.register("restore", self._asked, tuple[str, RestoreSource])

    def _asked(self, sender: str, params: tuple[str, RestoreSource], responder: Responder) -> None:
        group, source = params
        replica = self._host.replicas.get(group)
        if replica is None or not replica.serving:
            responder.refuse("not-leader", "")
            return
        work = self._work.get(group)
        if work is None or work.replica is not replica or not self._goes_on(work):
            work = self._work[group] = _Work(replica, source, work.problem if work is not None else "")
            self._world.spawn(self._run(work), "restore")
        responder.reply((work.position, work.done, work.problem))

    def _goes_on(self, work: _Work) -> bool:
        if work.done or work.ended_at is None:
            return work.ballot == work.replica.group.ballot
        return self._world.now() - work.ended_at < RETRY_S

    async def _run(self, work: _Work) -> None:
        try:
            work.done = await self._restore(work)
            work.problem = "" if work.done else work.problem
        except (Damaged, ObjectFailed) as error:
            work.problem = str(error)
        work.ended_at = self._world.now()

    async def _restore(self, work: _Work) -> bool:
        """Resume a group's restore from its saved progress. Return False if this replica no longer leads."""
        replica, source = work.replica, work.source
        found = await self._progress(work)
        if found is None:
            return False
        work.position, settled = found
        if not settled and not (await self._fill(work) and await self._settle(work)):
            return False
        self._world.event("group-restored", group=replica.spec.group, source=source.group, upto=source.upto)
        return True

    async def _fill(self, work: _Work) -> bool:
        spec, before = work.replica.spec, 0
        keys = Range(work.source.group, spec.start, spec.end)
        own = ChainOwner(self._host.config.cluster, spec.table, *keys)
        logs = [
            (place_of(own, split.parent), RestoreSource(split.parent.group, upto, gaps))
            for split, upto, gaps in work.source.ancestors
        ]
        for place, source in (*logs, (own, work.source)):
            for step in await self._steps(place, source) if source.upto else ():
                if before + step.last > work.position:
                    if not await self._apply(work, place, step, None if place is own else keys, before + step.last):
                        return False
                    work.position = before + step.last
                    work.problem = ""
            before += source.upto
        return True

    async def _progress(self, work: _Work) -> tuple[int, bool] | None:
        """Read the log position up to which a group has been restored, and whether the restore is complete."""
        while work.wanted:
            page = await read_rows(self._host, work.replica, RESTORED, RESTORED + b"\0")
            if page is not None:
                row = page[0][0][1] if page[0] else bytes(8)
                return int.from_bytes(row[:8], "big"), len(row) > 8
            await self._world.sleep(RETRY_S)
        return None

    # --- the archive ---

    @probe("restore-plan")
    async def _steps(self, place: ChainOwner, source: RestoreSource) -> tuple[Manifest, ...]:
        """List the archived segments and images to restore. Raises :class:`Damaged` on unexpected gaps."""
        return steps_of(place, await self._manifests(place), source)

    async def _manifests(self, place: ChainOwner) -> list[Manifest]:
        names = [name for name in await self._store.list(place.prefix) if name.endswith(".manifest")]
        return read_manifests([(name, await self._store.get(name)) for name in names])[0]

    async def _read(self, place: ChainOwner, step: Manifest, part: archive.ManifestPart) -> tuple[Rows, int]:
        """The rows that a segment or a part of an image leaves behind, and the group's clock if it is among them."""
        name = archive.object_name(place, step.first, part.suffix)
        data = await self._store.get(name)
        if data is None:
            raise Damaged(f"{name} is gone")
        rows = await self._world.offload(rows_of, step, part, data)
        clock = int.from_bytes(rows.get(CLOCK) or b"", "big")
        return {key: image for key, image in rows.items() if not is_side(key) or key.startswith(TXN)}, clock

    # --- the group ---

    async def _apply(self, work: _Work, place: ChainOwner, step: Manifest, keys: Range | None, upto: int) -> bool:
        """Write a segment or an image, or its share of ``keys``, and record the progress with the last batch. An image
        is the whole partition, so only one part is in memory at a time."""
        rows: Rows = {}
        clock = 0
        for part in step.parts:
            if not await self._write(work, rows, clock):
                return False
            rows, stamp = await self._read(place, step, part)
            rows, clock = rows if keys is None else dict(inherited(keys, rows.items())), max(clock, stamp)
        return await self._write(work, rows | {RESTORED: upto.to_bytes(8, "big")}, clock)

    async def _write(self, work: _Work, rows: Rows, clock: int) -> bool:
        """Write rows in batches, in their order."""
        some: Rows = {}
        size = 0
        for key, image in rows.items():
            some[key] = image
            size += len(key) + len(image or b"")
            if size >= WRITE_BYTES:
                if not await self._propose(work, some, clock):
                    return False
                some, size = {}, 0
        return not some or await self._propose(work, some, clock)

    async def _propose(self, work: _Work, rows: Rows, clock: int) -> bool:
        if not work.wanted:
            return False
        decided: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        work.replica.proposer.take_over(rows, clock, decided.set_result)
        self._host.touch(work.replica)
        return not await decided

    async def _settle(self, work: _Work) -> bool:
        """Finish or undo the transactions in progress where the archive ends."""
        machine, carried = work.replica.proposer, dict.fromkeys(work.source.carried)
        for item, row in list(machine.intents.items()):
            if item.startswith(SIDE):
                continue  # the record of one that was carried out here: the ledger asks for it
            pending = unpack_pending(row)
            finish = commit if (pending.id, pending.stamp) in carried else cancel
            decided: asyncio.Future[str] = asyncio.get_running_loop().create_future()
            finish(machine, Finish(pending.id, pending.stamp, (item,)), _code_to(decided))
            self._host.touch(work.replica)
            if await decided:
                return False
        return await self._propose(work, {RESTORED: work.position.to_bytes(8, "big") + b"\x01"}, 0)


def _code_to(decided: asyncio.Future[str]) -> Done:
    return lambda code, result: decided.set_result(code)


def is_done(rows: Rows) -> bool:
    """Whether a group's rows contain the marker of a completed restore."""
    return len(rows.get(RESTORED) or b"") > 8


def rows_of(step: Manifest, part: archive.ManifestPart, data: bytes) -> Rows:
    """Decode an archived log segment, or part of an image, into the final value of each row."""
    if step.kind == IMAGE:
        if archive.sha256_of(data) != part.sha256:
            raise Damaged(f"the image at position {step.first} is not what its manifest sums up")
        return dict(archive.decode_rows(data))
    entries = [entry for entry in archive.read_segment(step, data) if entry.kind == DATA]
    return {key: image for entry in entries for key, image in payload.decode(entry.payload).writes}
