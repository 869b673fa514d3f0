"""The receiving end of index changes: the leader of an index's group applies each of them once, in order.

Together with the rows, in the same log entry, goes the mark up to which the sender's partition has been heard; see
:mod:`cluster.core.marks` for why that is enough.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.core.items import Encrypted
from cluster.core.marks import MARK, MARK_END, Marks
from cluster.core.partition.index_outbox import SentChange
from cluster.core.paxos.ballot import Ballot
from cluster.node.replicas.answers import not_leader
from cluster.node.rpc import RpcError
from cluster.node.storage.range_reads import read_rows

if TYPE_CHECKING:
    from cluster.node.replicas.host import ReplicaHost
    from cluster.node.replicas.replica import Replica
    from cluster.node.storage.capacity.admission import Admission


class _Heard:
    """An index group's high-water marks of received changes, uncommitted ones included, for one leader term."""

    __slots__ = ("ballot", "marks", "proposed", "replica")

    def __init__(self, replica: Replica, ballot: Ballot, marks: Marks) -> None:
        self.replica = replica
        self.ballot = ballot
        self.marks = marks
        self.proposed = 0
        """Entries under way that raise marks."""


class IndexReceiver:
    """Serves the RPC ``index-apply``, which applies a table's changes to a partition of a global index."""

    def __init__(self, host: ReplicaHost, admission: Admission) -> None:
        self._admission = admission
        self._host = host
        self._heard: dict[str, _Heard] = {}
        self._void: dict[str, _Heard] = {}
        host.on_gone.append(self._gone)
        host.rpc.register_async("index-apply", self._apply, tuple[str, bytes, bytes, list[SentChange]])

    async def _apply(self, sender: str, params: tuple[str, bytes, bytes, list[SentChange]]) -> int:
        """Apply what is new of the changes of a partition ``[start, end)``; answers once all of them are committed.

        Refused as ``no-replica`` where a row does not belong here, ``not-leader``, ``not-yet``: send it all again.
        """
        group, start, end, changes = params
        replica = self._host.replicas.get(group)
        if replica is None or any(not replica.spec.holds(change.key) for change in changes):
            raise RpcError("no-replica", group)
        heard = await self._hear(replica)
        self._check(replica)
        marks, ballot = heard.marks, heard.ballot
        if self._heard.get(group) is not heard or replica.group.ballot != ballot or not changes:
            raise RpcError("not-yet", group)
        if self._admission.admit(replica, [c.key for c in changes], True, sum(c.units for c in changes)) is None:
            raise RpcError("not-yet", group)
        try:  # a change that was made before its table got a key comes in plain text
            writes = [(c.key, replica.proposer.stored(c.image)) for c in changes if c.position > marks.of(c.item)]
        except Encrypted as error:
            raise RpcError("not-yet", group) from error
        top = max(change.position for change in changes)
        # The mark is written even where it was there: the answer waits for it, and so for whoever raised it before.
        writes += marks.raise_to(start, end, top) or [marks.row(start)]
        heard.proposed += 1
        code = await replica.write(writes)
        heard.proposed -= 1
        if code:
            self._forget(group, heard)
            raise RpcError("not-leader" if code != "unknown" else "not-yet", "")
        return top

    def _check(self, replica: Replica) -> None:
        if not replica.serving:
            raise not_leader(replica)

    async def _hear(self, replica: Replica) -> _Heard:
        """Return an index group's high-water marks, loading them from its rows on first use in a leader term."""
        self._check(replica)
        group, ballot = replica.spec.group, replica.group.ballot
        known = self._heard.get(group)
        if known is not None and known.replica is replica and known.ballot == ballot:
            return known
        void = self._void.get(group)
        if void is not None and void.replica is replica and void.ballot == ballot and void.proposed:
            raise RpcError("not-yet", group)  # what is under way must be decided before the rows tell the marks
        rows: list[tuple[bytes, bytes]] = []
        at: bytes | None = MARK
        while at is not None:
            page = await read_rows(self._host, replica, at, MARK_END)
            if page is None:
                raise RpcError("not-yet", group)
            rows += page[0]
            at = page[1]
        if self._heard.get(group) is known:  # nobody else has read them meanwhile
            self._heard[group] = _Heard(replica, ballot, Marks(rows))
        return self._heard[group]

    def _gone(self, group: str) -> None:
        self._heard.pop(group, None)
        self._void.pop(group, None)

    def _forget(self, group: str, heard: _Heard) -> None:
        """Drop cached high-water marks after a failed or uncertain write, as they may be ahead of the stored rows."""
        if self._heard.get(group) is heard:
            del self._heard[group]
            self._void[group] = heard
