"""The receiving end of index changes: the leader of an index's group applies each of them once, in order.

Together with the rows, in the same log entry, goes the mark up to which the sender's partition has been heard; see
:mod:`cluster.core.marks` for why that is enough.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field

from cluster.core.items import Encrypted
from cluster.core.marks import MARK, MARK_END, Marks
from cluster.core.partition.index_outbox import SentChange
from cluster.core.partition.machine import Done
from cluster.node import calls
from cluster.node.replicas.partitions import Partitions
from cluster.node.replicas.term import TermLocal
from cluster.node.rpc import RpcError
from cluster.node.storage.capacity.admission import Admission


@dataclass(slots=True)
class _Received:
    """An index group's high-water marks, uncommitted ones included."""

    marks: Marks | None = None
    """None until they are read, and after a failed write, which leaves them ahead of the rows."""
    proposed: int = 0
    """Uncommitted writes that raise marks."""
    loading: asyncio.Lock = field(default_factory=asyncio.Lock)


class IndexReceiver:
    """Serves the RPC ``index-apply``, which applies a table's changes to a partition of a global index."""

    def __init__(self, partitions: Partitions, admission: Admission) -> None:
        self._admission = admission
        self._partitions = partitions
        self._received = TermLocal(lambda term: _Received())
        partitions.rpc.register_async(calls.INDEX_APPLY, self._apply, tuple[str, bytes, bytes, list[SentChange]])

    async def _apply(self, sender: str, params: tuple[str, bytes, bytes, list[SentChange]]) -> int:
        """Apply what is new of the changes of a partition ``[start, end)``; answers once all of them are committed.

        Refused as ``no-replica`` where a row does not belong here, ``not-leader``, ``not-yet``: send it all again.
        """
        group, start, end, changes = params
        term = self._partitions.terms.serving(group)
        if not all(term.spec.holds(change.key) for change in changes):
            raise RpcError("no-replica", group)
        received = self._received.of(term)
        async with received.loading:
            if received.marks is None and not received.proposed:
                received.marks = Marks([row async for rows in term.walk(MARK, MARK_END) for row in rows])
        term.check()
        if (marks := received.marks) is None or not changes or not term.keeps_up():
            raise RpcError("not-yet", group)
        keys, units = [c.key for c in changes], sum(c.units for c in changes)
        if self._admission.admit(self._partitions.of(group), keys, True, units) is None:
            raise RpcError("not-yet", group)
        try:  # a change that was made before its table got a key comes in plain text
            writes = [(c.key, term.machine.stored(c.image)) for c in changes if c.position > marks.of(c.item)]
        except Encrypted as error:
            raise RpcError("not-yet", group) from error
        top = max(change.position for change in changes)
        # The mark is written even where it was there: the answer waits for it, and so for whoever raised it before.
        writes += marks.raise_to(start, end, top) or [marks.row(start)]

        def write(done: Done) -> None:
            def decided(code: str) -> None:
                received.proposed -= 1
                if code:  # at once: the next request must not skip changes because of these marks
                    received.marks = None
                done(code, None)

            received.proposed += 1
            term.machine.write(writes, decided)

        await term.try_run(write)
        return top
