"""What the pure machines ask their driver to do. The driver's duties are in :mod:`cluster.core.paxos.group` and
``lease``."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from cluster.core.paxos.ballot import Ballot
from cluster.core.paxos.configuration import Member
from cluster.core.paxos.messages import Entry, Heartbeat, Message, Record


class Send(NamedTuple):
    """Send ``message`` to ``to`` once everything persisted up to sequence number ``after`` is durable (0: at once).

    The same message object may appear in several sends, so that a driver may encode it once.
    """

    to: Member
    message: Message
    after: int


class MissingLog(NamedTuple):
    """Committed log entries that a candidate lacks and that no replica that promised its ballot still has: the slots
    above ``after`` up to ``upto``, whose entry has ``ballot``."""

    after: int
    upto: int
    ballot: Ballot


@dataclass(slots=True)
class Effects:
    """The output of :meth:`Group.take`: records to persist, messages to send, entries to apply, and a timer.

    ``persist``    records with their sequence numbers, in order; the numbers rise by one within a life of the group.
    ``sends``      messages, in order.
    ``committed``  entries decided since the last take, in slot order without gaps, of every kind.
    ``wake_at``    when to call :meth:`Group.wake`, in the caller's clock; None: nothing to wait for. Replaces the
    last one.
    ``changed``    role, leader, ballot or configuration changed since the last take.
    ``needs_snapshot``  members whose next entry was trimmed here: send them the state, see
    :meth:`Group.snapshot_point`.
    ``needs_log``  members whose next entry, at that slot, is on disk only: read it, and call :meth:`Group.supply`.
    ``missing_log``  log that only the archive still has: read it, and give it to :meth:`Group.fill`.
    ``missing``    members whose node said that it does not have them: they must be replaced under a new id.
    """

    persist: list[tuple[int, Record]] = field(default_factory=list)
    sends: list[Send] = field(default_factory=list)
    committed: list[Entry] = field(default_factory=list)
    wake_at: float | None = None
    changed: bool = False
    needs_snapshot: tuple[Member, ...] = ()
    needs_log: tuple[tuple[int, int], ...] = ()
    missing: tuple[Member, ...] = ()
    missing_log: MissingLog | None = None


@dataclass(slots=True)
class LivenessEffects:
    """The output of :class:`cluster.core.paxos.lease.Liveness`: heartbeats to send, lease changes, and a timer.

    ``sends``     (node, message) pairs; losing them only costs time.
    ``lapsed``    nodes that this one has stopped supporting: call ``Group.peer_lapsed`` on the groups shared with them.
    ``regained``  nodes that it supports in a new epoch: ``Group.peer_regained``.
    ``changed``   nodes whose support for this one began, ended, or changed epoch or incarnation:
    ``Group.support_changed``.
    ``wake_at``   when to call ``Liveness.tick``.
    """

    sends: list[tuple[str, Heartbeat]] = field(default_factory=list)
    lapsed: list[str] = field(default_factory=list)
    regained: list[str] = field(default_factory=list)
    changed: list[str] = field(default_factory=list)
    wake_at: float | None = None
