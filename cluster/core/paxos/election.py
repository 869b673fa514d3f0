"""Leader election (Paxos phase 1): suspecting the leader, holding a pre-vote, and collecting promises.

States of a member that does not lead::

    settled ──support for leader's node ends──▶ waiting ──deadline──▶ asking ──quorum is free──▶ candidate ──▶ leader
       ▲                                          │ ▲                   │                           │
       └───── backs the leader's lease (Accept) ──┘ └◀── not enough ────┴◀── refused, outbid, late ─┘

A voter is either *settled* (it backs a leader's lease, see :mod:`cluster.core.paxos.leadership`) and has no deadline,
or it has one; a log replica never leads, and never has one. Asking does two things at once: it keeps a member that
alone has lost sight of the leader from disturbing anybody (gray failures: DynamoDB 2022, section 5.2), and, because no
ballot is raised before a quorum is free to promise, it keeps such a member from coming back with a ballot that nobody
can work with (Ongaro's pre-vote, section 9.6).

What makes it safe is in :func:`on_prepare` (promise only what is not owed elsewhere; speak only when durable) and in
:func:`_try_to_win` (adopt the greatest log of a quorum *of the configuration in that log*).
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.core.paxos import causes, leadership, replication
from cluster.core.paxos.ballot import NO_BALLOT, Ballot
from cluster.core.paxos.causes import Cause
from cluster.core.paxos.configuration import LOG_REPLICAS_FROM, Configuration
from cluster.core.paxos.configuration import decode as decode_config
from cluster.core.paxos.effects import MissingLog
from cluster.core.paxos.errors import ProtocolBroken
from cluster.core.paxos.messages import (
    CONFIG,
    LEASE,
    OUTBID,
    QUIET,
    Ask,
    AskReply,
    Entry,
    Gone,
    Prepare,
    Promise,
    Refuse,
    Relinquish,
)
from cluster.core.paxos.quorum import Quorum
from cluster.core.paxos.state import Asking, Candidacy, GatheredPromise, PaxosState

ASK_FACTOR_MAX = 8

# --- waiting ----------------------------------------------------------------------------------------------------------


def start(state: PaxosState, now: float) -> None:
    """Set the election timer of a replica that starts or restarts with no known leader."""
    state.now = now
    if not state.amnesiac and state.may_lead:
        state.wait(max(now, state.leases.quiet_until), state.options.settle_s)


def on_support_given_changed(state: PaxosState, node: str, now: float) -> None:
    """Schedule a pre-vote if this node's lease support for the leader's node has ended or changed epoch."""
    state.now = now
    owed = state.obligation
    if state.amnesiac or owed is None or owed.node != node or state.leases.supporting(node, owed.epoch, now):
        return
    state.doubts(causes.SILENT, node)
    if state.leading is None and state.candidacy is None and state.asking is None and state.may_lead:
        if state.leases.support_epoch(node, now):
            state.unsettle(now)  # the node is back already: its leader may only have to have its lease confirmed anew
        else:
            state.deadline = now + state.rng.random() * state.options.ask_s


def wake(state: PaxosState, now: float) -> None:
    """Handle a non-leader's election timer, if it has expired."""
    state.now = now
    if state.leading is not None or state.deadline is None or now < state.deadline:
        return
    if state.candidacy is not None:
        _press_on(state, state.candidacy, now)
    elif state.asking is not None:
        state.asking = None
        _back_off(state, now)
    elif leadership.settled(state, now):
        state.deadline = None
    else:
        _ask(state, now)


def _back_off(state: PaxosState, now: float, at_least_s: float = 0.0) -> None:
    pause = min(state.options.retry_max_s, state.options.retry_s * 2.0 ** min(state.attempts, 10))
    state.attempts += 1
    state.deadline = now + max(at_least_s, pause * (0.5 + state.rng.random()))


# --- asking -----------------------------------------------------------------------------------------------------------


def _ask(state: PaxosState, now: float) -> None:
    """Start a pre-vote: ask every voter, and the leader whose lease this replica backs, if it is free to vote."""
    may_lead = state.may_lead
    if not may_lead and not state.owes_farewell:
        state.deadline = None
        return
    state.token += 1
    state.asking = Asking(state.token, set())
    state.deadline = now + state.options.ask_s * state.ask_factor
    if may_lead and leadership.objection(state, state.me, now) is None:
        state.asking.free.add(state.me)
        if state.quorum.won(state.asking.free):
            campaign(state, now)
            return
    # An Ask renounces its ballot for good, so it waits until a restart could not make us use that ballot again.
    question = Ask(state.promised, state.leases.node, state.token)
    asked = [member.replica for member in state.log.config.voting()]
    if state.obligation is not None and state.obligation.ballot.replica not in asked:
        asked.append(state.obligation.ballot.replica)
    for replica in asked:
        if replica != state.me:
            state.send(replica, question, state.vote_seq)


def on_ask(state: PaxosState, sender: int, message: Ask, now: float) -> None:
    state.now = now
    state.learn(sender, message.node)
    _release(state, sender, message.ballot, now)
    objection = leadership.objection(state, sender, now)
    leader = state.promised if state.leading is not None else state.leader
    wait_s = 0.0 if objection is None else objection[1]
    state.send(sender, AskReply(message.token, state.promised, objection is None, leader, wait_s), state.vote_seq)
    if state.leading is not None:
        leadership.doubted_by(state, sender)
    elif objection is None and state.deadline is not None and state.asking is None and state.candidacy is None:
        state.deadline = max(state.deadline, now + state.options.ask_s * (1 + state.rng.random()))  # let it go first


def on_ask_reply(state: PaxosState, sender: int, message: AskReply, now: float) -> None:
    state.now = now
    state.round_seen = max(state.round_seen, message.promised.round)
    if message.promised > state.stepped_down:
        state.stepped_down = NO_BALLOT  # somebody else took over, or is about to
    asking = state.asking
    if not message.free:
        return
    if asking is None or message.token != asking.token:
        if state.candidacy is None and state.deadline is not None:
            # Or nobody could ever be elected where a round trip takes longer than the wait.
            state.ask_factor = min(2 * state.ask_factor, ASK_FACTOR_MAX)
        return
    asking.free.add(sender)
    if state.me in asking.free and state.quorum.won(asking.free):
        campaign(state, now)


def on_relinquish(state: PaxosState, sender: int, message: Relinquish, now: float) -> None:
    state.now = now
    if message.ballot.replica != sender:
        return
    _release(state, sender, message.ballot, now)
    if message.successor == state.me and message.ballot >= state.promised:
        campaign(state, now, Cause(causes.HANDED_OVER, (state.member(sender).node,)))


def on_gone(state: PaxosState, sender: int, message: Gone, now: float) -> None:
    state.now = now
    leading = state.leading
    if leading is not None and sender in leading.progress:
        state.missing[sender] = leading.progress[sender].member
    elif leading is None:
        _on_gone_for_good(state, sender, message.token, now)


def _on_gone_for_good(state: PaxosState, sender: int, token: int, now: float) -> None:
    """Stop backing the lease of a leader whose replica is reported not to exist. Only a reply to a pre-vote sent after
    the lease was backed counts: an older report could predate the replica's creation."""
    owed = state.obligation
    if owed is not None and owed.ballot.replica == sender and state.asking is not None and state.asking.token == token:
        _release(state, sender, owed.ballot, now, causes.GONE)


def _release(state: PaxosState, owner: int, ballot: Ballot, now: float, why: str = causes.LEFT) -> None:
    """Stop following ``owner`` and backing its lease: it will never again lead under ``ballot`` or a lower one."""
    owed = state.obligation
    released = owed is not None and owed.ballot.replica == owner and owed.ballot <= ballot
    if released:
        state.obligation = None
    if state.leader.replica == owner and state.leader <= ballot and state.leader != NO_BALLOT:
        state.leader = NO_BALLOT
        state.changed = released = True
    if released:
        state.doubts(why, state.member(owner).node)
    if released and state.leading is None and state.candidacy is None and state.asking is None:
        state.unsettle(now)


# --- candidacy --------------------------------------------------------------------------------------------------------


def campaign(state: PaxosState, now: float, cause: Cause | None = None) -> None:
    """Start an election (Paxos phase 1a): promise a ballot above all seen, and send Prepare to the other voters.
    ``cause`` gives the reason, if other than this replica suspecting the leader."""
    state.now = now
    if state.amnesiac or state.leading is not None or state.candidacy is not None or not state.may_lead:
        return
    objection = leadership.objection(state, state.me, now)
    if objection is not None:
        state.asking = None
        _back_off(state, now, objection[1])
        return
    ballot = Ballot(max(state.promised.round, state.round_seen) + 1, state.me)
    state.promise(ballot)
    state.obligation = None
    give_up_at = now + state.options.candidacy_s * (1 + state.rng.random())
    candidacy = Candidacy(ballot, state.vote_seq, give_up_at, cause or state.doubt)
    state.candidacy = candidacy
    state.deadline = now + state.options.resend_s
    _prepare(state, candidacy, state.log.config)


def on_persisted(state: PaxosState, now: float) -> None:
    state.now = now
    candidacy = state.candidacy
    if candidacy is not None and not candidacy.own_durable and state.durable_seq >= candidacy.seq:
        candidacy.own_durable = True
        _try_to_win(state, candidacy, now)


def on_prepare(state: PaxosState, sender: int, message: Prepare, now: float) -> None:
    """Handle Prepare (Paxos phase 1b): promise, unless a higher ballot is promised or a leader's lease forbids it."""
    state.now = now
    state.learn(sender, message.node)
    ballot = message.ballot
    if ballot.replica != sender:
        return
    state.round_seen = max(state.round_seen, ballot.round)
    if ballot < state.promised:
        state.send(sender, Refuse(ballot, state.promised, OUTBID, state.leader, 0.0), state.vote_seq)
        return
    if ballot > state.promised:
        objection = leadership.objection(state, sender, now)
        if objection is not None:
            leader = state.promised if state.leading is not None else state.leader
            state.send(sender, Refuse(ballot, state.promised, objection[0], leader, objection[1]), state.vote_seq)
            return
        state.promise(ballot)
        state.obligation = None
        state.unsettle(now)
    log = state.log
    prev_slot, prev_ballot, entries = state.commit, NO_BALLOT, tuple[Entry, ...]()
    if log.end > (message.last_ballot, message.last_slot):
        first = min(max(message.from_slot, log.base_slot + 1), log.last_slot + 1)
        prev_slot, prev_ballot = first - 1, log.ballot_at(first - 1)
        entries = log.chunk(first, state.options.message_bytes)
    promise = Promise(ballot, state.commit, log.last_slot, log.last_ballot, prev_slot, prev_ballot, entries)
    state.send(sender, promise, state.vote_seq)


def on_promise(state: PaxosState, sender: int, message: Promise, now: float) -> None:
    state.now = now
    candidacy = state.candidacy
    if candidacy is None or message.ballot != candidacy.ballot:
        return
    answer = candidacy.answers.get(sender)
    if answer is None:
        end = (message.last_ballot, message.last_slot)
        entries = list(message.entries)
        candidacy.answers[sender] = GatheredPromise(
            message.commit, end, message.prev_slot, message.prev_ballot, entries
        )
    elif answer.entries and message.entries and message.prev_slot == answer.entries[-1].slot:
        answer.entries.extend(message.entries)
    else:
        return
    candidacy.refused.discard(sender)
    _try_to_win(state, candidacy, now)


def on_refuse(state: PaxosState, sender: int, message: Refuse, now: float) -> None:
    state.now = now
    state.round_seen = max(state.round_seen, message.promised.round)
    if state.leading is not None:
        if message.reason == OUTBID and message.ballot == state.promised < message.promised:
            _on_outbid(state, now)
        return
    candidacy = state.candidacy
    if candidacy is None or message.ballot != candidacy.ballot:
        return
    candidacy.refused.add(sender)
    hopeful = {replica for replica in candidacy.asked if replica not in candidacy.refused} | {state.me}
    if message.reason == OUTBID or not state.quorum.won(hopeful):
        _give_up(state, candidacy, now, message.wait_s if message.reason in (LEASE, QUIET) else 0.0)


def _on_outbid(state: PaxosState, now: float) -> None:
    """As leader, handle a member's promise of a higher ballot. While the lease holds, that ballot cannot have won, so
    campaign with a higher one that the member can follow. Otherwise it may have won, so step down."""
    if state.may_lead and leadership.lease_until(state, now) > now:
        state.leading = None
        state.stopped = Cause(causes.OUTBID)
        campaign(state, now, state.stopped)
    else:
        leadership.relinquish(state, now, None, Cause(causes.OUTBID))


def _press_on(state: PaxosState, candidacy: Candidacy, now: float) -> None:
    if now >= candidacy.give_up_at:
        _give_up(state, candidacy, now)
        return
    state.deadline = min(candidacy.give_up_at, now + state.options.resend_s)
    best = _best(state, candidacy)
    for replica in list(candidacy.asked):
        if replica not in candidacy.answers:
            _prepare_one(state, candidacy, replica, state.commit + 1)
        elif replica == best and not candidacy.answers[replica].complete:
            _ask_for_more(state, candidacy, replica)


def _give_up(state: PaxosState, candidacy: Candidacy, now: float, wait_s: float = 0.0, successor: int = 0) -> None:
    """Abandon this candidacy's ballot for good, and ask a better placed ``successor``, if given, to campaign."""
    state.candidacy = None
    state.changed = True
    if successor:
        state.send(successor, Relinquish(candidacy.ballot, successor))
    _back_off(state, now, max(wait_s, state.options.settle_s if successor else 0.0))


def _prepare(state: PaxosState, candidacy: Candidacy, config: Configuration) -> None:
    for member in config.voting():
        if member.replica != state.me and member.replica not in candidacy.asked:
            candidacy.asked[member.replica] = member
            state.known.setdefault(member.replica, member)
            _prepare_one(state, candidacy, member.replica, state.commit + 1)


def _prepare_one(state: PaxosState, candidacy: Candidacy, replica: int, from_slot: int) -> None:
    log = state.log
    message = Prepare(candidacy.ballot, state.leases.node, from_slot, log.last_slot, log.last_ballot)
    state.send(replica, message, candidacy.seq)


def _ask_for_more(state: PaxosState, candidacy: Candidacy, replica: int) -> None:
    answer = candidacy.answers[replica]
    _prepare_one(state, candidacy, replica, (answer.entries[-1].slot if answer.entries else answer.prev_slot) + 1)


def _best(state: PaxosState, candidacy: Candidacy) -> int:
    """The replica with the most up-to-date log among those that promised; this replica if none is ahead of it."""
    best, end = state.me, state.log.end
    for replica, answer in candidacy.answers.items():
        if answer.end > end:
            best, end = replica, answer.end
    return best


def _heir(state: PaxosState, candidacy: Candidacy) -> int:
    """The storage replica with the most up-to-date log among those that promised, if ahead of this one; else 0."""
    heir, end = 0, state.log.end
    for replica, answer in candidacy.answers.items():
        if answer.end > end and replica < LOG_REPLICAS_FROM:
            heir, end = replica, answer.end
    return heir


def _try_to_win(state: PaxosState, candidacy: Candidacy, now: float) -> None:
    """Become leader with the most up-to-date log if a quorum of the configuration in *that* log has promised."""
    if not candidacy.own_durable:
        return
    best = _best(state, candidacy)
    config = state.log.config
    if best != state.me:
        answer = candidacy.answers[best]
        if not state.log.holds(answer.prev_slot, answer.prev_ballot):
            # What we lack is trimmed there: somebody else should lead, or the driver fetches it.
            heir = _heir(state, candidacy)
            if not heir:
                if not state.quorum.won({state.me, *candidacy.answers}):
                    return  # who has yet to answer may have it
                state.sought = MissingLog(state.commit, answer.prev_slot, answer.prev_ballot)
            _give_up(state, candidacy, now, successor=heir)
            return
        if not answer.complete:
            _ask_for_more(state, candidacy, best)
            return
        config = state.log.config_at(answer.prev_slot)
        for entry in answer.entries:
            if entry.kind == CONFIG:
                config = decode_config(entry.payload)
    if not config.votes(state.me):
        _give_up(state, candidacy, now, successor=_heir(state, candidacy))
        return
    if Quorum(config).won({state.me, *candidacy.answers}):
        entries = candidacy.answers[best].entries if best != state.me else []
        replication.lead(state, candidacy, entries, now)
    else:
        _prepare(state, candidacy, config)


def fill(state: PaxosState, entries: Sequence[Entry], now: float) -> None:
    """Add decided entries that a candidate's log lacks. See :meth:`cluster.core.paxos.group.Group.fill`.

    It is safe because whoever let go of it had promised our ballot: all of it was decided under lower ones, and we
    have promised no less since."""
    state.now = now
    missing = state.missing_log
    if missing is None or state.amnesiac or state.leading is not None:
        return
    for entry in entries:
        if entry.slot > state.commit + 1 and not state.log.holds(entry.slot, entry.ballot):
            break  # nothing says that what this log has before it is decided
        if state.commit < entry.slot <= missing.upto:
            if entry.slot == missing.upto and entry.ballot != missing.ballot:
                raise ProtocolBroken(
                    f"{state.group}: slot {missing.upto} is of {missing.ballot}, and archived as {entry.ballot}"
                )
            if not state.log.holds(entry.slot, entry.ballot):
                state.accept(entry)
            state.commit_to(entry.slot)
    state.matched = max(state.matched, state.commit)
    if state.missing_log is not None:
        return
    state.attempts = 0
    if state.candidacy is not None:
        _try_to_win(state, state.candidacy, now)
    elif state.deadline is not None and state.asking is None:
        state.deadline = now
