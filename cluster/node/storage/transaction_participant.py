"""Transactions at a storage node: a leader prepares, commits, cancels and reads items for a coordinator.

The steps are in :mod:`cluster.core.partition.participant`. An intent that is older than :data:`OLD_S` is reported to a
router when it blocks a request, or in a periodic check: its coordinator may be gone.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from cluster.core.formats import SPLITS
from cluster.core.partition.machine import Done, Proposer
from cluster.core.partition.participant import cancel, commit, prepare, read, settle, whole
from cluster.core.side import is_side
from cluster.core.splits.lineage import PARTED
from cluster.core.transactions import (
    Finish,
    PrepareItems,
    Report,
)
from cluster.core.transactions import unpack_pending as unpack
from cluster.node import calls
from cluster.node.replicas.answers import pass_on, replying
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.rpc import Responder
from cluster.node.storage.capacity.admission import Admission
from cluster.node.storage.capacity.requests import admit_transaction

OLD_S = 1.0
"""A transaction in progress for longer is reported; healthy ones take milliseconds."""

REPORT_INTERVAL_S = 0.5
"""One transaction is reported no more often."""

LOOK_S = 5.0
"""Between looks at all intents, while there are any. A prepare that arrives after its cancellation leaves one that the
ledger does not know of, and whoever came for that item next would be turned away."""


class TransactionParticipant:
    """Served by storage nodes: ``txn-prepare``, ``txn-commit``, ``txn-cancel`` and ``txn-read``; ``txn-whole`` and
    ``txn-settle`` for transactions whose items are all here."""

    def __init__(self, host: ReplicaHost, admission: Admission) -> None:
        self._host = host
        self._admission = admission
        self._routers = [peer.name for peer in host.config.of_role("router", near=host.config.az)]
        self._reports = 0
        self._seen: dict[tuple[str, bytes], tuple[bytes, float, float]] = {}
        """By group and item: a transaction in progress, when it first turned somebody away, when it was reported."""
        self._look_due = False
        host.on_replica.append(self._watch)
        host.on_change.append(lambda replica: self._look_later() if replica.proposer.intents else None)
        host.rpc.register(calls.TXN_PREPARE, self._prepare, tuple[str, PrepareItems])
        host.rpc.register(calls.TXN_WHOLE, self._whole, tuple[str, PrepareItems])
        host.rpc.register(calls.TXN_SETTLE, self._settle, tuple[str, Finish])
        host.rpc.register(calls.TXN_COMMIT, self._commit, tuple[str, Finish])
        host.rpc.register(calls.TXN_CANCEL, self._cancel, tuple[str, Finish])
        host.rpc.register(calls.TXN_READ, self._read, tuple[str, tuple[bytes, ...]])

    def _prepare(self, sender: str, params: tuple[str, PrepareItems], responder: Responder) -> None:
        group, request = params
        keys = [command.key for command in request.commands]
        self._look_later()
        self._carry_out(group, keys, responder, lambda machine, done: prepare(machine, request, keys, done), write=True)

    def _whole(self, sender: str, params: tuple[str, PrepareItems], responder: Responder) -> None:
        group, request = params
        keys = [command.key for command in request.commands]
        home = keys[0] if self._host.format >= SPLITS else b""
        self._carry_out(
            group, keys, responder, lambda machine, done: whole(machine, request, keys, done, home), write=True
        )

    def _settle(self, sender: str, params: tuple[str, Finish], responder: Responder) -> None:
        group, request = params
        self._carry_out(group, request.keys, responder, lambda machine, done: settle(machine, request, done))

    def _commit(self, sender: str, params: tuple[str, Finish], responder: Responder) -> None:
        group, request = params
        self._carry_out(group, request.keys, responder, lambda machine, done: commit(machine, request, done))

    def _cancel(self, sender: str, params: tuple[str, Finish], responder: Responder) -> None:
        group, request = params
        self._carry_out(group, request.keys, responder, lambda machine, done: cancel(machine, request, done))

    def _read(self, sender: str, params: tuple[str, tuple[bytes, ...]], responder: Responder) -> None:
        group, keys = params
        self._carry_out(group, keys, responder, lambda machine, done: read(machine, keys, done), write=False)

    def _carry_out(
        self,
        group: str,
        keys: Sequence[bytes],
        responder: Responder,
        act: Callable[[Proposer, Done], None],
        *,
        write: bool | None = None,
    ) -> None:
        """Run a transaction step. ``write`` selects the capacity to charge; None (final steps) is never throttled."""
        replica = self._host.replicas.get(group)
        if replica is None or replica.damaged or not replica.spec.holds(keys[0]):
            responder.refuse("no-replica", group)
            return

        def again(group: str) -> None:
            self._carry_out(group, keys, responder, act, write=write)

        if replica.inactive and pass_on(self._host, replica, keys[0], again, eventual=False):
            return
        if not all(replica.spec.holds(key) for key in keys):
            responder.refuse(PARTED, group)
            return

        reply = replying(replica, responder)
        done = reply if write is None else admit_transaction(self._admission, replica, keys, reply, write=write)
        if done is None:
            return
        act(replica.proposer, done)
        if not replica.queued and replica.proposer.batch_due:
            self._host.touch(replica)

    # --- transactions nobody seems to finish ---

    def _watch(self, replica: Replica) -> None:
        replica.proposer.on_conflict = lambda key: self._met(replica, key)

    def _look_later(self) -> None:
        if not self._look_due:
            self._look_due = True
            self._host.world.call_at(self._host.world.now() + LOOK_S, self._look)

    def _look(self) -> None:
        self._look_due = False
        for replica in self._host.replicas.values():
            for key in replica.proposer.intents if replica.leading and not replica.inactive else ():
                if not is_side(key):
                    self._look_later()
                    self._met(replica, key)
        self._seen = {place: seen for place, seen in self._seen.items() if self._is_held(*place)}

    def _is_held(self, group: str, key: bytes) -> bool:
        return group in self._host.replicas and key in self._host.replicas[group].proposer.intents

    def _met(self, replica: Replica, key: bytes) -> None:
        now = self._host.world.now()
        row = replica.proposer.intents[key]
        place = (replica.spec.group, key)
        known = self._seen.get(place)
        if known is None or known[0] != row:
            self._seen[place] = (row, now, now)
            if len(self._seen) > 10_000:
                self._seen = {p: s for p, s in self._seen.items() if now - s[1] < 10 * OLD_S}
            return
        _, first, reported = known
        if now - first < OLD_S or now - reported < REPORT_INTERVAL_S or not self._routers:
            return
        self._seen[place] = (row, first, now)
        pending = unpack(row)
        self._reports += 1
        router = self._routers[self._reports % len(self._routers)]
        report: Report = (pending.id, pending.stamp, replica.spec.table, key)
        self._host.rpc.notify(router, calls.TXN_PENDING, report)
