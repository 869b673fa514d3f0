"""Ranges of rows out of one replica: what is in memory merged over the B-tree, a piece at a time.

A piece is read from the B-tree in a disk thread and then, without letting go of the event loop, merged with the rows
that are not there yet; so each piece is the applied state at one moment, a later one for a later piece. That is what
is promised of a strong read of many items: each is as new as the request, none is of a write that is not committed.
The lease is checked before the first piece, which makes the state new enough, and after the last.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from cluster.core.capacity.buckets import THROTTLED
from cluster.core.capacity.units import read_units
from cluster.core.items import Encrypted
from cluster.core.keys import below
from cluster.core.partition.machine import Proposer
from cluster.core.ranges import Gathering, RangePage, RangeRead, Row, clip, rest_of
from cluster.core.side import is_side
from cluster.node import calls
from cluster.node.rpc import Responder, RpcError
from cluster.wire.json import CODEC

if TYPE_CHECKING:
    from cluster.node.replicas.partitions import Partition, Partitions
    from cluster.node.storage.capacity.admission import Admission

PIECE_ROWS_MIN = 8


class RangeReads:
    """Serves the RPC ``range``, which reads a key range from a replica on this node."""

    def __init__(self, partitions: Partitions, admission: Admission) -> None:
        self._partitions = partitions
        self._admission = admission
        partitions.rpc.register(calls.RANGE, self._on_range, tuple[str, RangeRead])
        partitions.rpc.register_async(calls.GROUP_ROWS, self._group_rows, tuple[str, bytes, bytes])

    def _on_range(self, sender: str, params: tuple[str, RangeRead], responder: Responder) -> None:
        group, read = params

        def again(group: str) -> None:
            self._on_range(sender, (group, read), responder)

        partition = self._partitions.get(group)
        key = below(read.end) if read.reverse else read.start
        if partition is None or not partition.forward(key, again, eventual=not read.consistent):
            self._partitions.world.spawn(self._serve(params, responder), "range")

    async def _group_rows(self, sender: str, params: tuple[str, bytes, bytes]) -> Any:
        """Return a page of a group's decrypted rows, system keys included, and the next key, for verification tools.
        Only the leader with a valid lease answers, and only with committed data."""
        group, start, end = params
        term = self._partitions.terms.serving(group)
        rows, following = await term.try_read(start, end)
        return list(decrypted(term.machine, rows)), following

    async def _serve(self, params: tuple[str, RangeRead], responder: Responder) -> None:
        group, read = params
        try:
            responder.reply(await self._admitted(self._partitions.of(group), read))
        except RpcError as error:
            responder.refuse(error.code, error.detail)

    async def _admitted(self, partition: Partition, read: RangeRead) -> RangePage:
        if read.raw or (read.consistent and not partition.leading):
            return await read_range(partition, read, self._partitions.config.limits.scan_rows)
        least = read_units(0, consistent=read.consistent)
        bursting = self._admission.admit(partition, (max(read.start, partition.spec.start),), False, least)
        if bursting is None:
            raise RpcError(THROTTLED, False)
        page = await read_range(partition, read, self._partitions.config.limits.scan_rows)
        self._admission.charge(partition, False, read_units(page.size, consistent=read.consistent) - least, bursting)
        return page


async def read_range(partition: Partition, read: RangeRead, scan_rows: int) -> RangePage:
    """Read one page of a key range from a replica. Raises :class:`RpcError`: ``no-replica`` if the range begins in
    another partition, ``not-leader``, ``not-serving``."""
    part = clip(read, partition.spec.start, partition.spec.end)
    if part is None:
        raise RpcError("no-replica", partition.spec.group)
    partition.check_read(consistent=read.consistent)
    gathering = Gathering(read, CODEC)
    rest = None if part.end and part.start >= part.end else (part.start, part.end)
    while rest is not None:
        rows_max = min(scan_rows, max(PIECE_ROWS_MIN, part.limit - gathering.scanned)) if part.limit else scan_rows
        found, rest = await partition.read_range(*rest, part.reverse, rows_max)
        try:
            for key, image in found if read.raw else decrypted(partition.machine, found):
                if not gathering.take(key, image):
                    rest = None
                    break
        except Encrypted as error:  # an index may get its first encrypted rows before its shape
            raise RpcError("not-serving", "") from error
    partition.check_read(consistent=read.consistent)
    return gathering.page(rest_of(read, part))


def decrypted(machine: Proposer, rows: Iterable[Row]) -> Iterable[Row]:
    """Decrypt rows lazily; consume the result at once. Raises :class:`RpcError` if the data key is unavailable."""
    cipher = machine.cipher
    if cipher is None:
        return rows
    if cipher.refusal is not None:
        raise RpcError(*cipher.refusal)
    return ((key, row if is_side(key) else cipher.decrypt(row)) for key, row in rows)
