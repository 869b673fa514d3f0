"""Executes the effects of a Paxos state machine: appends records to the log, sends messages and sets timers.

Shared by the two kinds of member, storage replicas (:mod:`cluster.node.replicas.replica`) and log replicas
(:mod:`cluster.node.replicas.log_replica`). A message that rests on a record is held back until that is durable.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Protocol

from cluster.core.probes import probe
from cluster.node.replicas import codec

if TYPE_CHECKING:
    from cluster.core.paxos.effects import Effects, Send
    from cluster.core.paxos.group import Group
    from cluster.core.paxos.messages import Message
    from cluster.node.replicas.codec import ReplicaSpec
    from cluster.store.wal import Wal
    from cluster.world import Handle, World


class Carrier(Protocol):
    """What a driver needs of the :class:`~cluster.node.replicas.host.ReplicaHost` that holds it."""

    world: World
    name: str
    wal: Wal

    def touch(self, replica: GroupDriver) -> None:
        """Schedule the replica to process its pending work."""

    def send(self, node: str, replica: GroupDriver, to: int, message: Message) -> None:
        """Queue a message for member ``to`` of the replica's group, to be sent with the current batch."""

    def appended(self, replica: GroupDriver) -> None:
        """Request a sync of the records that the replica appended to the write-ahead log."""


class GroupDriver:
    """Base class that runs the Paxos state machine of one local replica. Subclasses implement :meth:`turn`."""

    def __init__(self, host: Carrier, spec: ReplicaSpec, group: Group, stream: str) -> None:
        """Set up a replica's driver. ``stream`` names its records in the node's write-ahead log."""
        self.carrier = host
        self.spec = spec
        self.group = group
        self.stream = stream
        self.queued = False
        self.closed = False
        """It is gone from this node."""
        self.persisting: deque[tuple[int, int]] = deque()  # (log sequence, group sequence)
        self._durable_seq = 0
        self._held: deque[Send] = deque()
        self._timer: Handle | None = None
        self._timer_at = 0.0
        self._wake_at: float | None = None

    @probe("replica-turn")
    def turn(self, now: float) -> None:
        """Process the replica's pending work without blocking."""
        raise NotImplementedError

    def persisted(self, log_sequence: int, now: float) -> None:
        """Record that the log is durable up to ``log_sequence``, and send the messages that waited for that."""
        seq = 0
        while self.persisting and self.persisting[0][0] <= log_sequence:
            seq = self.persisting.popleft()[1]
        if seq:
            self._durable_seq = seq
            self.group.persisted(seq, now)
            while self._held and self._held[0].after <= seq:
                send = self._held.popleft()
                self.carrier.send(send.to.node, self, send.to.replica, send.message)
            self.stepped()

    def stepped(self) -> None:
        """Schedule this replica after a Paxos event, if there are effects to execute."""
        if self.group.has_effects:
            self.carrier.touch(self)

    def restate(self) -> int:
        """Append its whole state to the write-ahead log, which makes its earlier records needless. Returns the size."""
        return self.carrier.wal.restate(self.stream, codec.restatement(self.spec, self.group.hard_state()))

    def close(self) -> None:
        """Mark the replica as removed from this node, and cancel its timer."""
        self.closed = True
        if self._timer is not None:
            self._timer.cancel()

    # --- a turn's parts ---

    @probe("records-persist")
    def _persist(self, effects: Effects) -> None:
        if not effects.persist:
            return
        append, stream = self.carrier.wal.append, self.stream
        for seq, record in effects.persist:
            last = append(stream, codec.slot_of(record), codec.encode_record(record))
            self.persisting.append((last, seq))
        self.carrier.appended(self)

    def _send(self, effects: Effects) -> None:
        for send in effects.sends:
            if send.after <= self._durable_seq:
                self.carrier.send(send.to.node, self, send.to.replica, send.message)
            else:
                self._held.append(send)

    def _arm(self, wake_at: float | None) -> None:
        """Set a timer to wake the group at ``wake_at``. An earlier timer is kept and rearms itself when it fires:
        deadlines move often, mostly to later, so that is cheaper than a new timer each time."""
        self._wake_at = wake_at
        if wake_at is None or (self._timer is not None and self._timer_at <= wake_at):
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer_at = wake_at
        self._timer = self.carrier.world.call_at(wake_at, self._woken)

    def _woken(self) -> None:
        self._timer = None
        now = self.carrier.world.now()
        if self._wake_at is None or now < self._wake_at:
            self._arm(self._wake_at)
            return
        self._wake_at = None
        self.group.wake(now)
        self.carrier.touch(self)
