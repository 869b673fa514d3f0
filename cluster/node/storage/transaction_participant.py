"""Transactions at a storage node: a leader prepares, commits, cancels and reads items for a coordinator.

The rules are :mod:`cluster.core.transactions`; this carries them out over a replica's machine, in proposed state like
any command, each answer waiting for what it rests on. A transaction that stays in progress on an item for longer than
:data:`OLD_S` is reported to a router when it turns somebody away, or in a periodic look: its coordinator may be gone.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from cluster.core.capacity.buckets import THROTTLED
from cluster.core.commands import Command
from cluster.core.errors import ApiError
from cluster.core.formats import SPLITS
from cluster.core.side import is_side
from cluster.core.splits.lineage import PARTED
from cluster.core.transactions import (
    Finish,
    Pending,
    PrepareItems,
    Report,
    Vote,
    bar,
    cancels,
    decide_all,
    holds,
    pack_pending,
    record,
    record_key,
    result,
    see,
)
from cluster.core.transactions import unpack_pending as unpack
from cluster.node.replicas.answers import pass_on, replying
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.index_outbox import IndexOutbox
from cluster.node.replicas.proposer import OVERLOADED, Done, Proposer
from cluster.node.replicas.replica import Replica
from cluster.node.rpc import Responder
from cluster.node.storage.capacity.admission import Admission
from cluster.node.storage.capacity.requests import admit_transaction
from cluster.wire.json import CODEC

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
        host.on_change.append(lambda replica: self._look_later() if replica.proposer.held else None)
        host.rpc.register("txn-prepare", self._prepare, tuple[str, PrepareItems])
        host.rpc.register("txn-whole", self._whole, tuple[str, PrepareItems])
        host.rpc.register("txn-settle", self._settle, tuple[str, Finish])
        host.rpc.register("txn-commit", self._commit, tuple[str, Finish])
        host.rpc.register("txn-cancel", self._cancel, tuple[str, Finish])
        host.rpc.register("txn-read", self._read, tuple[str, tuple[bytes, ...]])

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

        if replica.dormant and pass_on(self._host, replica, keys[0], again, eventual=False):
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
        replica.proposer.met = lambda key: self._met(replica, key)

    def _look_later(self) -> None:
        if not self._look_due:
            self._look_due = True
            self._host.world.call_at(self._host.world.now() + LOOK_S, self._look)

    def _look(self) -> None:
        self._look_due = False
        for replica in self._host.replicas.values():
            for key in replica.proposer.held if replica.leading and not replica.dormant else ():
                if not is_side(key):
                    self._look_later()
                    self._met(replica, key)
        self._seen = {place: seen for place, seen in self._seen.items() if self._is_held(*place)}

    def _is_held(self, group: str, key: bytes) -> bool:
        return group in self._host.replicas and key in self._host.replicas[group].proposer.held

    def _met(self, replica: Replica, key: bytes) -> None:
        now = self._host.world.now()
        row = replica.proposer.held[key]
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
        self._host.rpc.notify(router, "txn-pending", report)


class _Accepted(NamedTuple):
    """The per-item images, intents and votes for a group's part of a transaction, when every item was accepted."""

    current: list[bytes | None]
    held: list[Pending | None]
    votes: list[Vote]
    pending: list[Pending]


def _ask(
    machine: Proposer, request: PrepareItems, keys: Sequence[bytes], done: Done, again: Callable[[], None]
) -> _Accepted | None:
    """Vote on a group's part of a transaction. None: it was refused and ``done`` is told, or rows must be read first,
    after which ``again`` is called."""
    if not machine.admits(done):
        return None
    current = machine.gather(keys, again)
    if current is None:
        return None
    held = [_held(machine, key) for key in keys]
    votes, pending = decide_all(request, current, held, machine.deleted_at, CODEC)
    if pending is not None and machine.outbox is not None:
        each = zip(request.commands, current, pending, votes, strict=True)
        votes = [_index_vote(machine.outbox, *one) for one in each]
        if any(vote.code for vote in votes):
            pending = None
    if pending is not None:
        return _Accepted(current, held, votes, pending)
    for key, row in zip(keys, held, strict=True):
        if row is not None and row.id != request.id:
            machine.met(key)
    machine.after_proposals(keys, votes, done)
    return None


def prepare(machine: Proposer, request: PrepareItems, keys: Sequence[bytes], done: Done) -> None:
    """Vote on a group's part of a transaction and, if all of it is accepted, hold its items; answers with the votes."""
    part = _ask(machine, request, keys, done, lambda: prepare(machine, request, keys, done))
    if part is None:
        return
    wanted = [(key, row) for key, before, row in zip(keys, part.held, part.pending, strict=True) if row != before]
    if not wanted:  # all of it was held already
        machine.after_proposals(keys, part.votes, done)
        return
    for key, row in wanted:
        machine.hold(
            key, pack_pending(row if machine.cipher is None else row._replace(image=machine.stored(row.image)))
        )
    machine.after_batch(lambda code: done(code, None if code else part.votes))


def _carry_out(machine: Proposer, key: bytes, current: bytes | None, pending: Pending) -> None:
    machine.stage(key, current, result(pending, current), pending.stamp)
    if current is None and pending.image is None and not pending.check:
        machine.leave_tombstone(key)  # another region may have the item


def whole(machine: Proposer, request: PrepareItems, keys: Sequence[bytes], done: Done, home: bytes = b"") -> None:
    """Vote on a single-partition transaction and, if every item is accepted, commit it in the same log entry; reply
    with the votes. A transaction without an id is not recorded, since its outcome is never queried. ``home`` is the
    item that the record follows in a split."""
    place = record_key(request.id)
    if request.id and place in machine.held:  # it was carried out before
        if machine.admits(done):
            machine.after_proposals((place,), [Vote() for _ in keys], done)
        return
    part = _ask(machine, request, keys, done, lambda: whole(machine, request, keys, done, home))
    if part is None:
        return
    for key, image, before, row in zip(keys, part.current, part.held, part.pending, strict=True):
        _carry_out(machine, key, image, row)
        if before is not None:  # an attempt that was given up for this one
            machine.hold(key, None)
    if request.id:
        machine.hold(place, pack_pending(record(request.id, request.stamp, home)))
    machine.after_batch(lambda code: done(code, None if code else part.votes))


def settle(machine: Proposer, request: Finish, done: Done) -> None:
    """Reply whether a single-partition transaction was committed. After a negative reply, it can never commit."""
    if not machine.admits(done):
        return
    place = record_key(request.id)
    if place in machine.held:
        machine.after_proposals((place,), True, done)
        return
    current = machine.gather(request.keys, lambda: settle(machine, request, done))
    if current is None:
        return
    held = [_held(machine, key) for key in request.keys]
    at = bar(current, held, request.stamp)
    if at is None:
        done(OVERLOADED, None)  # nothing was done; to be asked again
    elif at < 0:
        machine.after_proposals(request.keys, False, done)
    else:
        machine.stage(request.keys[at], current[at], current[at], request.stamp)
        machine.after_batch(lambda code: done(code, None if code else False))


def _index_vote(outbox: IndexOutbox, command: Command, current: bytes | None, pending: Pending, vote: Vote) -> Vote:
    """Revise a transaction's vote on an item: refuse if the indexes cannot take the write, else add their units."""
    if pending.check:
        return vote
    if outbox.full:
        return Vote(THROTTLED)
    if pending.image is not None:
        try:
            outbox.check(pending.image, updating=command.kind == "update")
        except ApiError as error:
            return Vote("ValidationError", error.message, None, vote.size_before, vote.size_before)
    derived = outbox.indexes.derive(command.key, current, pending.image)
    return vote._replace(local_units=derived.local_units, global_units=derived.global_units)


def commit(machine: Proposer, request: Finish, done: Done) -> None:
    """Apply a transaction's intents in this group, then remove them and the transaction's record. Items without an
    intent were committed earlier."""
    if not machine.admits(done):
        return
    current = machine.gather(request.keys, lambda: commit(machine, request, done))
    if current is None:
        return
    staged = False
    for key, image in zip(request.keys, current, strict=True):
        pending = _held(machine, key)
        if pending is not None and holds(pending, request.id, request.stamp):
            _carry_out(machine, key, image, pending)
            machine.hold(key, None)
            staged = True
    place = record_key(request.id)
    if cancels(_held(machine, place), request.id, request.stamp):
        machine.hold(place, None)
        staged = True
    _answer(machine, request, staged, done)


def cancel(machine: Proposer, request: Finish, done: Done) -> None:
    """Remove a transaction's intents in this group, whether from this attempt or an earlier one."""
    if not machine.admits(done, needs_key=False):
        return
    staged = False
    for key in request.keys:
        if cancels(_held(machine, key), request.id, request.stamp):
            machine.hold(key, None)
            staged = True
    _answer(machine, request, staged, done)


def read(machine: Proposer, keys: Sequence[bytes], done: Done) -> None:
    """Items as a read transaction finds them; answers ``[Seen, ...]``."""
    if not machine.admits(done):
        return
    current = machine.gather(keys, lambda: read(machine, keys, done))
    if current is None:
        return
    seen = [see(image, _held(machine, key), machine.deleted_at) for key, image in zip(keys, current, strict=True)]
    for key, one in zip(keys, seen, strict=True):
        if one.ongoing:
            machine.met(key)
    machine.after_proposals(keys, seen, done)


def _answer(machine: Proposer, request: Finish, staged: bool, done: Done) -> None:
    if staged:
        machine.after_batch(lambda code: done(code, None if code else True))
    else:
        machine.after_proposals(request.keys, True, done)


def _held(machine: Proposer, key: bytes) -> Pending | None:
    row = machine.held.get(key) if machine.held else None
    if row is None:
        return None
    pending = unpack(row)
    if machine.cipher is None or machine.locked or pending.check:
        return pending
    return pending._replace(image=machine.cipher.decrypt(pending.image))
