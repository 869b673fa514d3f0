"""The leader's side of a replica: commands in, log entries out, answers once what they rest on is committed.

A command is decided over *uncommitted* state: the rows as they will be once all that was proposed is committed. Its
answer, a failed condition and a returned value included, waits until the proposals it rests on are committed; reads and
refusals also need the lease to hold at that moment (writes do not: a committed write is committed, whoever leads).
Writes gather in a batch, which becomes one log entry as soon as few enough earlier ones are under way: alone, a write
waits for nobody; under load the batches grow by themselves, and what an entry costs is shared by many writes.

Each write of an item is stamped with the group's clock: the wall clock in microseconds, made to rise strictly. What was
given out stands in the group's own rows with the entry that used it, so that the next leader goes on above it, whatever
its own wall clock says.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from cluster.core.access.directory import Envelope
from cluster.core.capacity.room import Shortage
from cluster.core.commands import Command, Outcome, evaluate
from cluster.core.errors import ApiError
from cluster.core.expiry import Removal
from cluster.core.indexes import Derived, IndexChange
from cluster.core.items import stamped
from cluster.core.partition import entry_kinds
from cluster.core.partition.encoding import Cipher, Encoding
from cluster.core.partition.index_outbox import IndexOutbox
from cluster.core.partition.memtable import MISS, Miss, Rows, Write
from cluster.core.partition.write_batch import WriteBatch
from cluster.core.paxos.ballot import Ballot
from cluster.core.probes import probe
from cluster.core.shape import Shape, StreamShape
from cluster.core.side import CLOCK, TXN, is_side, rest
from cluster.core.streams.records import CLIENT, EXPIRY, differ
from cluster.core.transactions import ONGOING

Done = Callable[[str, Any], None]
"""``done(code, result)``: code empty and an :class:`Outcome`, or why there is none. ``unknown``: it may have happened.
"""

NOT_LEADER = "not-leader"
UNKNOWN = "unknown"
OVERLOADED = "overloaded"

PIPELINE_BATCHES = 2
"""Entries under way before further writes gather: one being made durable while the next one travels."""

BATCH_BYTES = 256 * 1024
"""A batch this large gains nothing by growing; it becomes an entry at once."""

UNCOMMITTED_BATCHES_MAX = 1024
"""Beyond this many entries in flight the group is not keeping up; further commands are refused before anything is
proposed."""


class Proposer:
    """Decides commands for one replica while it leads."""

    def __init__(
        self,
        rows: Rows,
        encoding: Encoding,
        serving: Callable[[], bool],
        load: Callable[[bytes, Callable[[], None]], None],
        wall: Callable[[], float],
    ) -> None:
        self._rows = rows
        self._encoding = encoding
        self.codec = encoding.items
        self._serving = serving  # leads, has applied an entry of its own ballot, and holds its lease right now
        self._load = load  # load(key, then): bring a row into memory, then call back
        self._wall = wall  # seconds since the epoch; may step
        self.clock = 0
        """The greatest stamp given out in this group, as far as is known here."""
        self.deleted_at = 0
        """No item that is missing in uncommitted state was deleted later than this."""
        self.intents: dict[bytes, bytes] = {}
        """By item, in uncommitted state: the row of the transaction in progress on it."""
        self.on_conflict: Callable[[bytes], None] = lambda key: None
        """Told of an item on which a transaction in progress turned somebody away."""
        self.outbox: IndexOutbox | None = None
        """What keeps the table's indexes, where it has any."""
        self.stream: StreamShape | None = None
        self.replicate: Callable[[bytes, bytes | None], None] | None = None
        """In a cluster of several regions: told of what is written here to an item of a global table."""
        self.envelope: Envelope | None = None
        self.cipher: Cipher | None = None
        """Of an encrypted table. Commands are decided over plain images; all that goes into a batch is encrypted."""
        self.cipher_of: Callable[[Envelope], Cipher]
        """Set by the node's keyring."""
        self.shortage: Shortage | None = None
        """The writes for which the members' disks have no room."""
        self.lingering = False
        """Writes gather although there is room for another entry (:mod:`cluster.node.replicas.linger`)."""
        self._applied_intents: dict[bytes, bytes] = {}
        self._batch = WriteBatch()
        self._in_flight: dict[int, WriteBatch] = {}
        self._proposed: dict[bytes, tuple[bytes | None, WriteBatch]] = {}

    @property
    def batch_due(self) -> bool:
        """Whether the current write batch should be proposed as a log entry now."""
        batch = self._batch
        if self.lingering or len(self._in_flight) >= PIPELINE_BATCHES:
            return batch.bytes >= BATCH_BYTES
        return bool(batch.writes)

    @property
    def gathering(self) -> bool:
        """Whether the current batch holds writes that have not been proposed yet."""
        return bool(self._batch.writes)

    @property
    def concurrent(self) -> bool:
        """Whether there are concurrent writers: several wait for the current batch, or an entry is in flight."""
        return len(self._batch.waiters) > 1 or bool(self._in_flight)

    @property
    def idle(self) -> bool:
        """Whether this leader has no uncommitted writes, either batched or in flight."""
        return not self._in_flight and not self._batch.writes

    def unapplied(self) -> list[Write]:
        """This leader's uncommitted writes, in flight or batched, in order."""
        return [write for batch in (*self._in_flight.values(), self._batch) for write in batch.writes]

    def execute(self, command: Command, done: Done) -> None:
        """Decide ``command`` and answer through ``done``, at once or later, exactly once."""
        if not self._serving():
            done(NOT_LEADER, None)
            return
        if len(self._in_flight) >= UNCOMMITTED_BATCHES_MAX or (self._rows.congested and command.kind != "get"):
            done(OVERLOADED, None)
            return
        key = command.key
        if self.intents and key in self.intents and command.kind != "get":
            self.on_conflict(key)
            done("", Outcome(None, "TransactionConflictException", ONGOING))
            return
        proposed = self._proposed.get(key)
        current = proposed[0] if proposed is not None else self._rows.get(key)
        if current is MISS:
            self._load(key, lambda: self.execute(command, done))
            return
        if self.cipher is not None:
            if not self.admits(done):
                return
            current = self.cipher.decrypt(current)  # type: ignore[type-var]
        decision = evaluate(command, current, self.codec)  # type: ignore[arg-type]
        outcome = decision.outcome
        # Another region may have the item, so a delete leaves its tombstone also where there is none.
        if decision.write or (command.kind == "delete" and outcome.error is None and self._is_global):
            if self.shortage is not None and self.shortage.refuses(current, decision.image):  # type: ignore[arg-type]
                done(OVERLOADED, self.shortage.why)
                return
            if self.outbox is not None:
                try:
                    self.outbox.check(decision.image, updating=command.kind == "update")
                except ApiError as error:
                    size = outcome.size_before
                    refusal = Outcome(None, error.kind, error.message, size, size, None, self.outbox.behind())
                    self.after_proposals((key,), refusal, done)
                    return
            origin = EXPIRY if type(command) is Removal else CLIENT
            derived = self.stage(key, current, decision.image, 0, origin)  # type: ignore[arg-type]
            if derived is not None:
                outcome = outcome._replace(local_units=derived.local_units, global_units=derived.global_units)
            self._batch.waiters.append(lambda code: done(code, None if code else outcome))
        elif proposed is not None:
            proposed[1].waiters.append(lambda code: self._answer_read(code, outcome, done))
        else:
            done("", outcome)  # nothing was applied since the lease was checked, so it was true then

    def stage(
        self, key: bytes, before: bytes | None, after: bytes | None, stamp: int = 0, origin: str = CLIENT
    ) -> Derived | None:
        """Put a write of one item into the batch, stamped: the one way by which items change, whoever asks for it.

        ``before`` is its image in uncommitted state, ``after`` the new one, or None for its deletion. A ``stamp`` given
        is a transaction's, greater than the item's own; else the group's clock gives the next one. Where the table has
        indexes, what the write does to them goes into the same batch, and is returned; that they can hold the item has
        been checked (:meth:`IndexOutbox.check`). Where it has a stream, so does the note of a change.
        """
        only_stamped = stamp and after is before
        if not stamp:
            stamp = int(self._wall() * 1e6)
            if stamp <= self.clock:
                stamp = self.clock + 1
        if stamp > self.clock:
            self.clock = stamp
        if after is not None:
            after = stamped(after, stamp)
        elif stamp > self.deleted_at:
            self.deleted_at = stamp
        batch = self._batch
        batch.stamped = True
        stored, cipher = after, self.cipher
        if cipher is not None:
            stored, before, after = cipher.encrypt(after), cipher.decrypt(before), cipher.decrypt(after)
        batch.add(key, stored)
        self._proposed[key] = (stored, batch)
        self._rows.expect(len(stored or b""))
        if self.stream is not None and differ(before, after, self.codec):
            batch.note(self.stream, self.envelope, self.stored(before), origin)
        if self.replicate is not None and self._is_global and origin in (CLIENT, EXPIRY) and not only_stamped:
            self.replicate(key, after)
        if self.outbox is None:
            return None
        derived = self.outbox.indexes.derive(key, before, after)
        for row, image in derived.rows:
            batch.add(row, self.stored(image))
        if derived.changes:
            self.send_to_indexes(key, derived.changes)
        return derived

    def leave_tombstone(self, key: bytes) -> None:
        """Replicate a transaction's delete of a missing item, which :meth:`stage` takes for a condition check."""
        if self.replicate is not None and self._is_global:
            self.replicate(key, None)

    @property
    def _is_global(self) -> bool:
        return self.stream is not None and bool(self.stream.links)

    def stored(self, image: bytes | None) -> bytes | None:
        """Return an item image in the form written to the log: encrypted if the table is."""
        return image if self.cipher is None else self.cipher.encrypt(image)

    @property
    def locked(self) -> tuple[str, str] | None:
        """While an encrypted table's key is not here: the code and the detail with which requests are refused."""
        return None if self.cipher is None else self.cipher.refusal

    def send_to_indexes(self, key: bytes, changes: list[IndexChange]) -> None:
        """Put changes of global indexes into the batch, numbered by the group's clock: an item's stamp would not do, as
        a transaction's may be older than what other items have been given."""
        assert self.outbox is not None, "only a table with indexes has changes of them"
        self.clock += 1
        self._batch.stamped = True
        if self.cipher is not None:
            changes = [change._replace(image=self.stored(change.image)) for change in changes]
        self.outbox.put(self._batch, self.clock, key, changes)

    def reshape(self, shape: Shape | None) -> None:
        """Update the encryption, stream and index settings from the applied partition schema."""
        self.envelope = shape.envelope if shape is not None else None
        self.cipher = self.cipher_of(self.envelope) if self.envelope is not None else None
        self.stream = shape.streamed if shape is not None else None
        if self.outbox is not None and shape is not None:
            self.outbox.reshape(shape)
        elif shape is not None and shape.indexed:
            self.outbox = IndexOutbox(shape, self._encoding)

    # --- what transactions need, see participant.py ---

    def admits(self, done: Done, *, needs_key: bool = True, new_writes: bool = False) -> bool:
        """Whether a command of several items can be decided now; else ``done`` is told why not. Congestion refuses only
        ``new_writes``: a read adds no rows, and a commit adds only those that were prepared."""
        if not self._serving():
            done(NOT_LEADER, None)
        elif len(self._in_flight) >= UNCOMMITTED_BATCHES_MAX or (new_writes and self._rows.congested):
            done(OVERLOADED, None)
        elif self.cipher is not None and self.cipher.refusal is not None and needs_key:
            done(*self.cipher.refusal)
        else:
            return True
        return False

    def gather(self, keys: Sequence[bytes], again: Callable[[], None]) -> list[bytes | None] | None:
        """Return item images including uncommitted writes, decrypted unless the table is :attr:`locked`. If some must
        first be read from disk, return None and call ``again`` once they are loaded."""
        found = [self._look(key) for key in keys]
        if MISS not in found:
            images: list[bytes | None] = found  # type: ignore[assignment]
            if self.cipher is None or self.locked:
                return images
            return [one if is_side(key) else self.cipher.decrypt(one) for key, one in zip(keys, images, strict=True)]
        left = len(keys)

        def loaded() -> None:
            nonlocal left
            left -= 1
            if not left:
                again()

        for key in keys:  # cached ones too, which may be evicted meanwhile
            self._load(key, loaded)
        return None

    def _look(self, key: bytes) -> bytes | Miss | None:
        proposed = self._proposed.get(key)
        return proposed[0] if proposed is not None else self._rows.get(key)

    def hold(self, key: bytes, row: bytes | None) -> None:
        """Add a transaction's intent on an item to the write batch. A ``row`` of None removes the intent."""
        batch, side_key = self._batch, TXN + key
        batch.kind = entry_kinds.TRANSACTIONS
        batch.add(side_key, row)
        self._proposed[side_key] = (row, batch)
        self._refresh_intent(key)

    @probe("intent-apply")
    def intent_applied(self, key: bytes, row: bytes | None) -> None:
        """Record that a transaction's intent on an item, or its removal, was applied from the log."""
        if row is None:
            self._applied_intents.pop(key, None)
        else:
            self._applied_intents[key] = row
        self._refresh_intent(key)

    def load_intents(self, rows: Mapping[bytes, bytes]) -> None:
        """Load transaction intents read from the B-tree. Newer applied values in memory take precedence."""
        for side_key, row in rows.items():
            later = self._rows.get(side_key)
            self.intent_applied(rest(side_key), row if later is MISS else later)  # type: ignore[arg-type]

    def clear_intents(self) -> None:
        """Forget all transaction intents when a newer snapshot replaces the rows; :meth:`load_intents` follows."""
        self._applied_intents.clear()
        self.intents.clear()

    def _refresh_intent(self, key: bytes) -> None:
        proposed = self._proposed.get(TXN + key)
        row = proposed[0] if proposed is not None else self._applied_intents.get(key)
        if row is None:
            self.intents.pop(key, None)
        else:
            self.intents[key] = row

    def after_batch(self, answer: Callable[[str], None]) -> None:
        """Call ``answer`` when the current write batch is committed, or with an error code if it fails."""
        self._batch.waiters.append(answer)

    def after_proposals(self, keys: Sequence[bytes], result: Any, done: Done) -> None:
        """Pass ``result`` to ``done`` once the uncommitted writes to ``keys`` that it depends on are committed."""
        newest: WriteBatch | None = None
        for key in keys:
            for proposed in (self._proposed.get(key), self._proposed.get(TXN + key)):
                if proposed is not None and (newest is None or proposed[1].number > newest.number):
                    newest = proposed[1]
        if newest is None:
            self._answer_read("", result, done)
        else:
            newest.waiters.append(lambda code: self._answer_read(code, result, done))

    def observe(self, clock: int) -> None:
        """Advance the group's clock to ``clock``, a timestamp found in an applied entry or in stored rows."""
        if clock > self.clock:  # another leader's
            self.clock = self.deleted_at = clock

    def write(self, writes: list[Write], done: Callable[[str], None] | None = None) -> None:
        """Propose rows as they are, not stamped; the caller has made sure that this replica serves."""
        batch = self._batch
        for key, image in writes:
            batch.add(key, image)
            self._proposed[key] = (image, batch)
        if done is not None:
            batch.waiters.append(done)

    def take_over(self, rows: Mapping[bytes, bytes | None], clock: int, done: Callable[[str], None]) -> None:
        """Propose rows restored from a predecessor group unchanged, and advance the clock to that group's."""
        self.observe(clock)
        batch = self._batch
        batch.stamped = True
        for key, image in rows.items():
            if key.startswith(TXN):
                self.hold(rest(key), image)
            else:
                batch.add(key, image)
                self._proposed[key] = (image, batch)
        batch.waiters.append(done)

    def _answer_read(self, code: str, outcome: Any, done: Done) -> None:
        """Answer a read if the lease holds. It is checked *after* the read, so it held while the result was true."""
        if code or not self._serving():
            # Nothing of this command was proposed, so that it may safely be sent to another leader.
            done(NOT_LEADER, None)
        else:
            done("", outcome)

    @probe("batch-take")
    def take_batch(self, wall_ms: int) -> bytes:
        """Encode the write batch as a log entry's payload; follow with :meth:`proposed` or :meth:`refused`."""
        if self._batch.stamped:
            self._batch.writes.append((CLOCK, self.clock.to_bytes(8, "big")))
        return self._encoding.pack(self._batch.entry(wall_ms))

    @probe("batch-propose")
    def proposed(self, slot: int, ballot: Ballot) -> None:
        """The batch has been given ``slot`` in the log, under the leader's ``ballot``."""
        batch, self._batch = self._batch, WriteBatch(self._batch.number + 1)
        batch.ballot = ballot
        self._in_flight[slot] = batch

    def refused(self) -> None:
        """Discard a write batch that could not be proposed, and fail its requests: none of them can take effect."""
        batch, self._batch = self._batch, WriteBatch(self._batch.number + 1)
        # The batch may have replaced writes that are still in flight.
        keys = [key for key, _ in batch.writes if key in self._proposed]
        for earlier in self._in_flight.values():
            self._proposed.update((key, (row, earlier)) for key, row in earlier.writes_to(keys))
        self._forget(batch)
        batch.finish(NOT_LEADER)

    def apply(self, slot: int, kind: int, writes: Sequence[Write]) -> None:
        """Apply the writes of a committed entry, on leader and followers alike."""
        apply = self._rows.apply
        key = row = None
        for key, row in writes:
            apply(slot, key, row)
        if key == CLOCK and row is not None:  # the last write of an entry with timestamps
            self.observe(int.from_bytes(row, "big"))
        if kind == entry_kinds.TRANSACTIONS:
            for key, row in writes:
                if key.startswith(TXN):
                    self.intent_applied(rest(key), row)

    def committed(self, slot: int, ballot: Ballot) -> None:
        """The entry of ``ballot`` at ``slot`` is committed and its rows are applied: answer those who waited.

        If it is not the entry that was proposed here, then that one can never happen any more.
        """
        batch = self._in_flight.pop(slot, None)
        if batch is not None:
            self._forget(batch)
            batch.finish("" if batch.ballot == ballot else NOT_LEADER)

    def deposed(self) -> None:
        """Fail pending writes on losing leadership; those in flight as unknown, since a successor may commit them."""
        batches, self._in_flight = self._in_flight, {}
        self._proposed.clear()
        self.intents = dict(self._applied_intents)
        self.deleted_at = self.clock  # the next leader's deletions may bear lower stamps than were given out in vain
        for batch in batches.values():
            batch.finish(UNKNOWN)
        if self._batch.waiters or self._batch.writes:
            self.refused()
        if self.outbox is not None:
            self.outbox.reset()

    def _forget(self, batch: WriteBatch) -> None:
        for key, _ in batch.writes:
            proposed = self._proposed.get(key)
            if proposed is not None and proposed[1] is batch:
                del self._proposed[key]
            if batch.kind == entry_kinds.TRANSACTIONS and key.startswith(TXN):
                self._refresh_intent(rest(key))
