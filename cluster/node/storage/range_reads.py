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
from cluster.core.ranges import Gathering, RangePage, RangeRead, Row, clip, overlay, rest_of
from cluster.core.side import is_side
from cluster.node import calls
from cluster.node.replicas.answers import not_leader, pass_on, replica_of
from cluster.node.replicas.trees import PIECE_BYTES
from cluster.node.rpc import Responder, RpcError
from cluster.wire.json import CODEC

if TYPE_CHECKING:
    from cluster.node.replicas.host import ReplicaHost
    from cluster.node.replicas.replica import Replica
    from cluster.node.storage.capacity.admission import Admission

PIECE_ROWS_MIN = 8


class RangeReads:
    """Serves the RPC ``range``, which reads a key range from a replica on this node."""

    def __init__(self, host: ReplicaHost, admission: Admission) -> None:
        self._host = host
        self._admission = admission
        host.rpc.register(calls.RANGE, self._on_range, tuple[str, RangeRead])
        host.rpc.register_async(calls.GROUP_ROWS, self._group_rows, tuple[str, bytes, bytes])

    def _on_range(self, sender: str, params: tuple[str, RangeRead], responder: Responder) -> None:
        group, read = params

        def again(group: str) -> None:
            self._on_range(sender, (group, read), responder)

        replica = self._host.replicas.get(group)
        if replica is not None and replica.inactive:
            key = below(read.end) if read.reverse else read.start
            if pass_on(self._host, replica, key, again, eventual=not read.consistent):
                return
        self._host.world.spawn(self._serve(params, responder), "range")

    async def _group_rows(self, sender: str, params: tuple[str, bytes, bytes]) -> Any:
        """Return a page of a group's decrypted rows, system keys included, and the next key, for verification tools.
        Only the leader with a valid lease answers, and only with committed data."""
        group, start, end = params
        replica = replica_of(self._host, group)
        if not replica.serving:
            raise RpcError("not-leader", "")
        piece = await self._host.trees.read_rows(replica, start, end)
        if piece is None or not replica.serving:
            raise RpcError("not-serving", "")
        return list(decrypted(replica, piece[0])), piece[1]

    async def _serve(self, params: tuple[str, RangeRead], responder: Responder) -> None:
        group, read = params
        try:
            responder.reply(await self._admitted(replica_of(self._host, group), read))
        except RpcError as error:
            responder.refuse(error.code, error.detail)

    async def _admitted(self, replica: Replica, read: RangeRead) -> RangePage:
        if read.raw or (read.consistent and not replica.leading):
            return await read_range(self._host, replica, read)
        least = read_units(0, consistent=read.consistent)
        bursting = self._admission.admit(replica, (max(read.start, replica.spec.start),), False, least)
        if bursting is None:
            raise RpcError(THROTTLED, False)
        page = await read_range(self._host, replica, read)
        self._admission.charge(replica, False, read_units(page.size, consistent=read.consistent) - least, bursting)
        return page


async def read_range(host: ReplicaHost, replica: Replica, read: RangeRead) -> RangePage:
    """Read one page of a key range from a replica. Raises :class:`RpcError`: ``no-replica`` if the range begins in
    another partition, ``not-leader``, ``not-serving``."""
    part = clip(read, replica.spec.start, replica.spec.end)
    if part is None:
        raise RpcError("no-replica", replica.spec.group)
    _check(replica, read)
    gathering = Gathering(read, CODEC)
    start, end = part.start, part.end
    done = bool(end) and start >= end
    while not done:
        rows_max = host.config.limits.scan_rows
        if part.limit:
            rows_max = min(rows_max, max(PIECE_ROWS_MIN, part.limit - gathering.scanned))
        piece = await host.trees.read_range(replica, start, end, part.reverse, rows_max, PIECE_BYTES)
        if piece is None:
            raise RpcError("not-serving", "")
        rows, done = piece
        upper, lower = end, start
        if not done:  # what follows the last row is not known yet
            if part.reverse:
                lower = end = rows[-1][0]
            else:
                upper = start = rows[-1][0] + b"\0"
        layers = replica.rows.layers(lower, upper, part.reverse)
        found = overlay([*layers, rows], reverse=part.reverse) if layers else rows
        try:
            for key, image in found if read.raw else decrypted(replica, found):
                if not gathering.take(key, image):
                    done = True
                    break
        except Encrypted as error:  # an index may get its first encrypted rows before its shape
            raise RpcError("not-serving", "") from error
    _check(replica, read)
    return gathering.page(rest_of(read, part))


def decrypted(replica: Replica, rows: Iterable[Row]) -> Iterable[Row]:
    """Decrypt rows lazily; consume the result at once. Raises :class:`RpcError` if the data key is unavailable."""
    cipher = replica.proposer.cipher
    if cipher is None:
        return rows
    if cipher.refusal is not None:
        raise RpcError(*cipher.refusal)
    return ((key, row if is_side(key) else cipher.decrypt(row)) for key, row in rows)


def _check(replica: Replica, read: RangeRead) -> None:
    if read.consistent:
        if not replica.serving:
            raise not_leader(replica)
    elif not replica.readable:
        raise RpcError("not-serving", "")
