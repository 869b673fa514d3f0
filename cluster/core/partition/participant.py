"""A leader's steps in a transaction: prepare, commit, cancel and read.

The rules are in :mod:`cluster.core.transactions`. Like any command, a step is decided over uncommitted state, and its
answer waits for the writes that it depends on.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from cluster.core.capacity.buckets import THROTTLED
from cluster.core.commands import Command
from cluster.core.errors import ApiError
from cluster.core.partition.index_outbox import IndexOutbox
from cluster.core.partition.machine import OVERLOADED, Done, Proposer
from cluster.core.transactions import (
    Finish,
    Pending,
    PrepareItems,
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
    if not machine.admits(done, new_writes=True):
        return None
    current = machine.gather(keys, again)
    if current is None:
        return None
    held = [_intent(machine, key) for key in keys]
    votes, pending = decide_all(request, current, held, machine.deleted_at, machine.codec)
    if pending is not None and machine.outbox is not None:
        each = zip(request.commands, current, pending, votes, strict=True)
        votes = [_index_vote(machine.outbox, *one) for one in each]
        if any(vote.code for vote in votes):
            pending = None
    if pending is not None and machine.shortage is not None:
        changes = zip(current, held, pending, strict=True)
        if any(row != was and machine.shortage.refuses(image, row.image) for image, was, row in changes):
            done(OVERLOADED, machine.shortage.why)
            return None
    if pending is not None:
        return _Accepted(current, held, votes, pending)
    for key, row in zip(keys, held, strict=True):
        if row is not None and row.id != request.id:
            machine.on_conflict(key)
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
    if request.id and place in machine.intents:  # it was carried out before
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
    if place in machine.intents:
        machine.after_proposals((place,), True, done)
        return
    current = machine.gather(request.keys, lambda: settle(machine, request, done))
    if current is None:
        return
    held = [_intent(machine, key) for key in request.keys]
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
        pending = _intent(machine, key)
        if pending is not None and holds(pending, request.id, request.stamp):
            _carry_out(machine, key, image, pending)
            machine.hold(key, None)
            staged = True
    place = record_key(request.id)
    if cancels(_intent(machine, place), request.id, request.stamp):
        machine.hold(place, None)
        staged = True
    _answer(machine, request, staged, done)


def cancel(machine: Proposer, request: Finish, done: Done) -> None:
    """Remove a transaction's intents in this group, whether from this attempt or an earlier one."""
    if not machine.admits(done, needs_key=False):
        return
    staged = False
    for key in request.keys:
        if cancels(_intent(machine, key), request.id, request.stamp):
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
    seen = [see(image, _intent(machine, key), machine.deleted_at) for key, image in zip(keys, current, strict=True)]
    for key, one in zip(keys, seen, strict=True):
        if one.ongoing:
            machine.on_conflict(key)
    machine.after_proposals(keys, seen, done)


def _answer(machine: Proposer, request: Finish, staged: bool, done: Done) -> None:
    if staged:
        machine.after_batch(lambda code: done(code, None if code else True))
    else:
        machine.after_proposals(request.keys, True, done)


def _intent(machine: Proposer, key: bytes) -> Pending | None:
    row = machine.intents.get(key) if machine.intents else None
    if row is None:
        return None
    pending = unpack(row)
    if machine.cipher is None or machine.locked or pending.check:
        return pending
    return pending._replace(image=machine.cipher.decrypt(pending.image))
