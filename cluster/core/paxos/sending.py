"""Builds a replica's outgoing replication messages, in one batch per ``Group.take``.

A leader sends without waiting for answers, within a window per follower: one Accept carries all that was proposed since
the last take. Followers hear of a commit with the next entries, or at once where none are under way. While one write
follows another, that notice needs no answer, because the acknowledgement of the next entries confirms it too. After a
pause it is an Accept, which is acknowledged.

One deadline repairs whatever a lost message costs. It runs only while a live member has yet to acknowledge entries, the
commit position or the lease.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.core.paxos.ballot import NO_BALLOT, Ballot
from cluster.core.paxos.effects import Send
from cluster.core.paxos.log import weight
from cluster.core.paxos.messages import Accept, AcceptReply, Decided, Entry
from cluster.core.paxos.state import Leading, MemberProgress, PaxosState


def flush(state: PaxosState) -> None:
    """Build messages for the log entries, commit notices and replies pending since the last ``Group.take``."""
    if state.reply_due:
        _reply(state)
    leading = state.leading
    if leading is None:
        return
    if leading.commit_at is not None and state.now >= leading.commit_at:
        _tell(state, leading)
    shared: dict[tuple[int, int], Accept] = {}
    last, untold, resent = state.log.last_slot, False, leading.resend_at is not None
    for progress in leading.progress.values():
        if progress.next <= last or progress.poke or progress.tell:
            _send_to(state, leading, progress, shared)
        untold = untold or progress.sent_commit < state.commit
        if not resent and _owed(state, progress) and state.leases.granted(progress.member.node, state.now) is not None:
            leading.resend_at, resent = state.now + state.options.resend_s, True
    if state.sends and not untold:
        leading.commit_at = None  # entries carried it


def is_due(state: PaxosState) -> bool:
    """Whether :func:`flush` may have messages to send or schedule. False positives occur, false negatives never."""
    if state.reply_due:
        return True
    leading = state.leading
    if leading is None:
        return False
    if leading.commit_at is not None and state.now >= leading.commit_at:
        return True
    last, resting = state.log.last_slot, leading.resend_at is None
    for progress in leading.progress.values():
        if progress.poke or progress.tell or progress.next <= last or (resting and _owed(state, progress)):
            return True
    return False


def resend(state: PaxosState, leading: Leading, now: float) -> None:
    """Send commit notices that no entries carried, and repeat what was not acknowledged."""
    state.now = now
    if leading.commit_at is not None and now >= leading.commit_at:
        _tell(state, leading)
    if leading.resend_at is not None and now >= leading.resend_at:
        leading.resend_at = None
        again = []
        for progress in leading.progress.values():
            if not _owed(state, progress):
                continue
            there = state.leases.granted(progress.member.node, now) is not None
            patient_until = progress.heard_at + state.options.resend_s
            if now >= patient_until:
                # A member that may be down gets an Accept without entries, and its answer says what it needs. Entries
                # would be sent over and over for as long as its zone is dark. So does one whose window is full:
                # it is probably busy, and a second copy would keep it so.
                if there and progress.in_flight_bytes < state.options.window_bytes:
                    progress.rewind(progress.matched + 1)
                progress.poke = True
            elif there:
                again.append(patient_until)
        if again:
            leading.resend_at = min(again)


def put_off_telling(state: PaxosState, now: float) -> None:
    """Briefly delay a commit notice that is due. See :meth:`cluster.core.paxos.group.Group.expect_entries`."""
    leading = state.leading
    if leading is not None and leading.commit_at is not None and leading.commit_at <= now:
        leading.commit_at = now + state.options.commit_delay_s


def _tell(state: PaxosState, leading: Leading) -> None:
    """Tell every follower of the commit now. A group that seldom writes asks for an answer with it: the
    acknowledgement of its next entries would come too late."""
    leading.commit_at = None
    seldom = state.now >= leading.told_at + state.options.resend_s
    leading.told_at = state.now
    for progress in leading.progress.values():
        if progress.sent_commit < state.commit:
            progress.tell = True
            progress.poke = progress.poke or seldom


def _owed(state: PaxosState, progress: MemberProgress) -> bool:
    """Whether the member has yet to acknowledge something."""
    return progress.matched < state.log.last_slot or progress.commit < state.commit or progress.unconfirmed


def _send_to(
    state: PaxosState, leading: Leading, progress: MemberProgress, shared: dict[tuple[int, int], Accept]
) -> None:
    """Send a follower its pending entries, heartbeat or commit notice. Identical messages share one object."""
    log, options = state.log, state.options
    replica = progress.member.replica
    if not state.can_send_from(progress.next):
        state.behind[replica] = progress.member
        progress.rewind(log.last_slot + 1)  # only a snapshot helps; its AcceptReply, or its need, gets us going again
    helpless = replica in state.behind
    while progress.next <= log.last_slot and progress.in_flight_bytes < options.window_bytes and not helpless:
        if progress.next <= log.base_slot:
            _ask_driver(state, progress)
            break
        _send_entries(state, progress, _accept(state, progress, shared, with_entries=True))
    if progress.poke:
        progress.poke = False
        state.sends.append(Send(progress.member, _accept(state, progress, shared, with_entries=False), 0))
    elif progress.tell and progress.sent_commit < state.commit:
        progress.sent_commit = state.commit
        notice = leading.notice
        if notice is None or notice.slot != state.commit:
            notice = leading.notice = Decided(state.promised, state.commit)
        state.sends.append(Send(progress.member, notice, 0))
    progress.tell = False


def _send_entries(state: PaxosState, progress: MemberProgress, message: Accept) -> None:
    size = weight(message.entries)
    progress.next += len(message.entries)
    progress.in_flight.append((progress.next - 1, size))
    progress.in_flight_bytes += size
    progress.poke = False
    state.sends.append(Send(progress.member, message, 0))


def _ask_driver(state: PaxosState, progress: MemberProgress) -> None:
    if not progress.is_being_read:
        progress.is_being_read = True
        state.needs_log[progress.member.replica] = progress.next


def supply(state: PaxosState, replica: int, prev_ballot: Ballot, entries: Sequence[Entry], now: float) -> None:
    """Send trimmed entries that the driver has read. See :meth:`cluster.core.paxos.group.Group.supply`."""
    state.now = now
    progress = state.leading.progress.get(replica) if state.leading is not None else None
    if progress is None:
        return
    progress.is_being_read = False
    if not entries or entries[0].slot != progress.next:
        return
    progress.sent_commit, epoch = state.commit, _epoch_for(state, progress)
    prev = progress.next - 1
    message = Accept(state.promised, state.leases.node, prev, prev_ballot, tuple(entries), state.commit, epoch)
    _send_entries(state, progress, message)


def _epoch_for(state: PaxosState, progress: MemberProgress) -> int:
    """The support epoch in which a member is asked to confirm the lease; 0 if it is not."""
    granted = state.leases.granted(progress.member.node, state.now) if progress.unconfirmed else None
    return granted.epoch if granted is not None else 0


def _accept(
    state: PaxosState, progress: MemberProgress, shared: dict[tuple[int, int], Accept], *, with_entries: bool
) -> Accept:
    epoch = _epoch_for(state, progress) if progress.unconfirmed else 0
    progress.sent_commit = state.commit
    key = (progress.next if with_entries else -progress.next, epoch)
    message = shared.get(key)
    if message is None:
        prev = max(progress.next - 1, state.log.base_slot)  # a member that lacks it says what it needs
        entries = state.log.chunk(progress.next, state.options.message_bytes) if with_entries else ()
        prev_ballot = state.log.ballot_at(prev)
        message = Accept(state.promised, state.leases.node, prev, prev_ballot, entries, state.commit, epoch)
        shared[key] = message
    return message


def _reply(state: PaxosState) -> None:
    state.reply_due = False
    if state.leader == NO_BALLOT:
        return  # it has relinquished meanwhile
    epoch, state.reply_epoch = state.reply_epoch, 0
    need, state.reply_need = state.reply_need, 0
    incarnation = state.leases.incarnation if epoch else 0
    message = AcceptReply(state.promised, state.matched, need, state.commit, epoch, incarnation)
    state.send(state.leader.replica, message, state.vote_seq)
