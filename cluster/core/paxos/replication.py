"""Phase 2: the leader's log is copied to every member, in order, and what a quorum has durably is decided.

A follower takes entries only where it has the entry before them. Otherwise its answer says from which slot on it needs
them (``need``), and the leader goes back to there. What is sent, and when again, is in
:mod:`cluster.core.paxos.sending`.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.core.paxos import causes, leadership, membership
from cluster.core.paxos.ballot import NO_BALLOT
from cluster.core.paxos.configuration import Member
from cluster.core.paxos.errors import Busy, NotLeader, ProtocolBroken
from cluster.core.paxos.log import weight
from cluster.core.paxos.messages import (
    DATA,
    NOOP,
    OUTBID,
    Accept,
    AcceptReply,
    Decided,
    Entry,
    Installed,
    Refuse,
    Snapshot,
)
from cluster.core.paxos.quorum import Quorum
from cluster.core.paxos.state import Candidacy, Leading, MemberProgress, PaxosState, check_payloads

# --- the leader -------------------------------------------------------------------------------------------------------


def lead(state: PaxosState, candidacy: Candidacy, adopted: Sequence[Entry], now: float) -> None:
    """Become leader after a quorum has promised: accept the adopted log entries, and open the ballot with a NOOP."""
    for entry in adopted:
        if not state.log.holds(entry.slot, entry.ballot):
            state.accept(entry)
    if adopted and state.log.end != (adopted[-1].ballot, adopted[-1].slot):
        raise ProtocolBroken(f"{state.group}: adopting up to {adopted[-1].slot} ended at {state.log.last_slot}")
    known = max([answer.commit for answer in candidacy.answers.values()], default=0)
    state.commit_to(max(state.commit, known))
    log = state.log
    leading = Leading(log.last_slot + 1, candidacy.cause, lease_deadline=now + state.options.step_down_s)
    state.candidacy, state.deadline, state.attempts, state.sought = None, None, 0, None
    state.ask_factor = 1
    state.leading, state.leader = leading, state.promised
    state.changed = True
    for member in log.config.members():
        if member.replica != state.me:
            progress = leading.progress[member.replica] = MemberProgress(member, next=log.last_slot + 1)
            answer = candidacy.answers.get(member.replica)
            if answer is not None:
                same = log.holds(answer.end[1], answer.end[0])
                progress.matched = answer.end[1] if same else answer.commit
                progress.next = progress.matched + 1
                leading.acked[member.replica] = progress.matched
    leading.uncommitted_bytes = weight(log.slice(state.commit + 1, log.last_slot))
    state.append(leading, [(NOOP, b"")])


def propose(state: PaxosState, payloads: Sequence[bytes], now: float) -> int:
    """Append data entries to the leader's log. See :meth:`cluster.core.paxos.group.Group.propose`."""
    state.now = now
    leading = state.leading
    if leading is None:
        raise NotLeader(state.leader_node())
    check_payloads(payloads)
    if leading.uncommitted_bytes >= state.options.uncommitted_bytes:
        raise Busy(f"{leading.uncommitted_bytes} bytes are proposed and not committed; wait for commits")
    return state.append(leading, [(DATA, payload) for payload in payloads])


def expect_member(state: PaxosState, member: Member, now: float) -> None:
    """See :meth:`cluster.core.paxos.group.Group.expect_member`."""
    leading = state.leading
    if leading is None or leading.newcomer == member or member.replica == state.me or not state.quorum.crowded:
        return
    state.now, state.changed, leading.newcomer = now, True, member
    leading.progress.setdefault(member.replica, MemberProgress(member, next=state.log.last_slot + 1)).poke = True
    decide(state, leading)


def on_persisted(state: PaxosState, now: float) -> None:
    """Count the leader's newly durable entries towards the quorum, and advance the commit index if possible."""
    leading = state.leading
    if leading is None:
        return
    if state.stable_slot > leading.acked.get(state.me, 0):
        leading.acked[state.me] = state.stable_slot
        decide(state, leading)


def decide(state: PaxosState, leading: Leading) -> None:
    """Commit what a quorum has durably, once that includes an entry of the own ballot: a majority holding an *older*
    ballot's entry proves nothing (Ongaro, section 3.6.2), since a greater log may still replace it."""
    quorum = state.quorum if leading.newcomer is None else Quorum(state.log.config, leading.newcomer)
    slot = quorum.decided(leading.acked)
    if slot > state.commit and slot >= leading.first_slot:
        leading.uncommitted_bytes -= weight(state.log.slice(state.commit + 1, slot))
        state.commit_to(slot)
        # An Accept that is still to be acknowledged will be followed by others, and they tell of the commit, too. Where
        # none is, followers would serve old values to eventual reads for as long as this waits.
        riding = slot < state.log.last_slot
        at = state.now + (state.options.commit_delay_s if riding else 0.0)
        leading.commit_at = at if leading.commit_at is None else min(leading.commit_at, at)
        membership.on_commit(state, leading)


def on_accept_reply(state: PaxosState, sender: int, message: AcceptReply, now: float) -> None:
    state.now = now
    leading = state.leading
    if leading is None or message.ballot != state.promised:
        return
    progress = leading.progress.get(sender)
    if progress is None:
        return
    state.missing.pop(sender, None)
    progress.heard_at = now
    progress.commit = max(progress.commit, message.commit)
    if message.epoch:
        _note_confirmation(state, progress, message, now)
    if message.matched > progress.matched:
        _advance(state, leading, progress, message.matched)
    if message.need:
        _resend_from(state, progress, message.need, now)


def _resend_from(state: PaxosState, progress: MemberProgress, need: int, now: float) -> None:
    """Resend entries to a follower that reports a gap. After a restart it may ask for slots that it already
    acknowledged, not knowing how far its log matches the leader's; the entry after ``matched`` settles that. Every
    Accept in flight reports the same gap again, so resends are rate-limited."""
    slot = max(need, progress.matched + 1)
    again = slot == progress.rewound or need <= progress.matched
    if again and now < progress.rewound_at + state.options.resend_s:
        return
    progress.rewound, progress.rewound_at = slot, now
    progress.rewind(slot)


def _advance(state: PaxosState, leading: Leading, progress: MemberProgress, matched: int) -> None:
    if matched > state.log.last_slot:
        last = state.log.last_slot
        raise ProtocolBroken(f"{state.group}: {progress.member} claims slot {matched} of a log that ends at {last}")
    progress.matched = matched
    progress.next = max(progress.next, matched + 1)
    while progress.in_flight and progress.in_flight[0][0] <= matched:
        progress.in_flight_bytes -= progress.in_flight.popleft()[1]
    if state.can_send_from(matched + 1):
        state.behind.pop(progress.member.replica, None)
    leading.acked[progress.member.replica] = matched
    if matched > state.commit:
        decide(state, leading)


def _note_confirmation(state: PaxosState, progress: MemberProgress, message: AcceptReply, now: float) -> None:
    confirmed = (message.epoch, message.incarnation)
    if confirmed[0] >= progress.confirmed[0] and confirmed[1] >= progress.confirmed[1]:
        progress.confirmed = confirmed
    granted = state.leases.granted(progress.member.node, now)
    if granted is not None and progress.confirmed == (granted.epoch, granted.incarnation):
        progress.unconfirmed = False
        leadership.watch_lease(state, now)


# --- the follower -----------------------------------------------------------------------------------------------------


def on_accept(state: PaxosState, sender: int, message: Accept, now: float) -> None:
    state.now = now
    ballot = message.ballot
    if ballot.replica != sender:
        return
    if ballot < state.promised:
        state.learn(sender, message.node)
        state.send(sender, Refuse(ballot, state.promised, OUTBID, state.leader, 0.0), state.vote_seq)
        return
    if ballot > state.promised:
        state.promise(ballot)
    if state.obligation is not None and state.obligation.ballot < ballot:
        state.obligation = None  # this ballot's quorum proves that the older lease is over
    if state.leader != ballot:
        state.learn(sender, message.node)
        state.leader, state.changed = ballot, True
        state.sought = None  # this leader has it, or a snapshot
    state.reply_due = True
    state.reply_need = _take_entries(state, message)
    commit = min(message.commit, state.matched)
    if commit > state.commit:
        state.commit_to(commit)
    epoch = leadership.confirm(state, message, now)
    if epoch:
        state.reply_epoch = epoch
    state.attempts, state.ask_factor = 0, 1
    if leadership.settled(state, now):
        state.deadline = state.asking = None
        state.doubt = causes.NONE
    elif state.deadline is None:
        state.unsettle(now)  # doubts already under way go on: a leader without a lease may be a lost one


def on_decided(state: PaxosState, sender: int, message: Decided, now: float) -> None:
    """Apply a commit notice from the current leader; ignore any other, which says nothing about this log."""
    state.now = now
    if message.ballot != state.promised or message.ballot != state.leader or message.ballot.replica != sender:
        return
    commit = min(message.slot, state.matched)
    if commit > state.commit:
        state.commit_to(commit)


def _take_entries(state: PaxosState, message: Accept) -> int:
    """Append an Accept's entries if they continue this log. Return the slot to resend from, or 0 on success."""
    log = state.log
    if message.prev_slot > log.last_slot:
        return log.last_slot + 1 if state.matched == log.last_slot else state.commit + 1
    if message.prev_slot > state.commit and log.ballot_at(message.prev_slot) != message.prev_ballot:
        return state.commit + 1  # all below is decided, hence the same in the leader's log
    matched = message.prev_slot
    for entry in message.entries:
        matched = entry.slot
        if entry.slot > log.last_slot or (entry.slot > log.base_slot and log.ballot_at(entry.slot) != entry.ballot):
            state.accept(entry)
    state.matched = max(state.matched, matched)
    return 0


# --- snapshots and trimming -------------------------------------------------------------------------------------------


def install(state: PaxosState, snapshot: Snapshot, now: float) -> None:
    """Move the log's base to a snapshot. See :meth:`cluster.core.paxos.group.Group.snapshot_installed`."""
    state.now = now
    slot, config, ballot = snapshot.slot, snapshot.config, snapshot.ballot
    if state.amnesiac or state.leading is not None:
        return
    if slot <= state.commit:
        state.emitted = max(state.emitted, slot)  # the log is further, but the state machine was not
        return
    log = state.log
    known = max(ballot, snapshot.as_of)
    if known > state.promised:
        state.promise(known)
        state.unsettle(now)
    log.install(slot, config, ballot)
    state.vote_seq = state.write(Installed(slot, ballot, config))
    state.commit = state.emitted = slot
    if log.last_slot == slot:
        state.unstable.clear()
        state.stable_slot = slot
    else:
        state.stable_slot = max(state.stable_slot, slot)
    state.recorded_commit = max(state.recorded_commit, slot)
    state.matched = max(state.matched, slot)
    state.note_config()
    if state.leader != NO_BALLOT:
        state.reply_due = True


def trim(state: PaxosState, slot: int) -> None:
    """Discard applied log entries up to ``slot``. See :meth:`cluster.core.paxos.group.Group.trim`."""
    log = state.log
    slot = min(slot, state.emitted)
    if slot > log.base_slot:
        log.trim(slot)
        state.write(Installed(log.base_slot, log.base_ballot, log.base_config))
