"""The leader's lease, and what a leader does beside replicating: having it confirmed, keeping time, stepping down.

The lease
---------
A member *confirms* ballot b under an epoch: "my node, in this incarnation, supports the leader's node in that epoch,
and until that ends I promise nobody else a ballot above b". That is its :class:`~cluster.core.paxos.state.Obligation`,
kept in memory only: should the node restart, its ``quiet_until`` stands in for it. The leader holds the lease while
members that are a majority of every active set of voters have confirmed b in exactly the epoch and incarnation in
which their nodes still support its own; it counts itself.

Why nobody else can be leader meanwhile: a higher ballot needs promises of a quorum, which shares a member with those.
That member confirmed b first (afterwards it would have refused the Accept of b), and then either still supports the
leader's node, and refuses; or had stopped, by when the leader had stopped counting on it; or is the leader itself,
which by promising ceases to lead. Three things release a member early, each only after the leader is no leader any
more: the leader says so (Relinquish, or an Ask or Prepare of its own), its node says that the replica is gone, or a
still higher ballot sends an Accept, whose quorum proves that the lease was over.
"""

from __future__ import annotations

from cluster.core.paxos import causes, sending
from cluster.core.paxos.ballot import NO_BALLOT
from cluster.core.paxos.causes import Cause
from cluster.core.paxos.effects import Send
from cluster.core.paxos.messages import LEASE, QUIET, Accept, Ask, Message, Prepare, Relinquish, gone_for
from cluster.core.paxos.state import Leading, Obligation, PaxosState

# --- as a member ------------------------------------------------------------------------------------------------------


def objection(state: PaxosState, candidate: int, now: float) -> tuple[int, float] | None:
    """Why this member may not promise ``candidate`` a higher ballot now (reason, seconds until it is worth asking
    again); None: it may. The member itself as a candidate is no exception."""
    if now < state.leases.quiet_until:
        return QUIET, state.leases.quiet_until - now
    if state.leading is not None and candidate != state.me and lease_until(state, now) > now:
        return LEASE, state.options.settle_s
    owed = state.obligation
    if owed is not None and owed.ballot.replica != candidate and state.leases.supporting(owed.node, owed.epoch, now):
        return LEASE, state.options.ask_s
    return None


def confirm(state: PaxosState, message: Accept, now: float) -> int:
    """Back the lease of the leader that sent ``message``, whose ballot is promised: the epoch confirmed, or 0."""
    if not message.epoch or not state.leases.supporting(message.node, message.epoch, now):
        return 0
    state.obligation = Obligation(message.ballot, message.node, message.epoch)
    return message.epoch


def settled(state: PaxosState, now: float) -> bool:
    """Whether this replica backs the lease of a leader that is still a member. If not, it needs an election timer."""
    owed = state.obligation
    return (
        owed is not None
        and owed.ballot == state.leader
        and state.log.config.find(owed.ballot.replica) is not None
        and state.leases.supporting(owed.node, owed.epoch, now)
    )


def answer_gone(state: PaxosState, sender: int, message: Message) -> None:
    """Reply ``Gone`` for a replica that has lost its state, so that its peers treat it as nonexistent."""
    if isinstance(message, Accept | Prepare | Ask):
        state.learn(sender, message.node)
        state.send(sender, gone_for(message))


# --- as the leader ----------------------------------------------------------------------------------------------------


def lease_until(state: PaxosState, now: float) -> float:
    """The end of the leader's lease, before which no other replica can become leader; 0.0 without a lease."""
    leading = state.leading
    if leading is None:
        return 0.0
    if leading.lease_until <= now:  # what was earned stays true, so it is worked out again only when it has run out
        leading.lease_until = _earned(state, leading, now)
    return leading.lease_until if leading.lease_until > now else 0.0


def _earned(state: PaxosState, leading: Leading, now: float) -> float:
    untils = {state.me: float("inf")}
    for replica, progress in leading.progress.items():
        granted = state.leases.granted(progress.member.node, now)
        if granted is not None and progress.confirmed == (granted.epoch, granted.incarnation):
            untils[replica] = granted.until
    return state.quorum.until(untils)


def forget_lease(state: PaxosState, now: float) -> None:
    """Discard and recompute the leader's lease, because the voters that must back it have changed."""
    if state.leading is not None:
        state.leading.lease_until = 0.0
        watch_lease(state, now)


def watch_lease(state: PaxosState, now: float) -> None:
    """Set a step-down deadline if the leader has no lease; clear the deadline if it has one."""
    leading = state.leading
    if leading is None:
        return
    if lease_until(state, now) > now:
        leading.lease_deadline = None
    elif leading.lease_deadline is None:
        leading.lease_deadline = now + state.options.step_down_s


def on_support_received_changed(state: PaxosState, node: str, now: float) -> None:
    """Recheck the leader's lease after the support from ``node`` ended or changed epoch or incarnation."""
    state.now = now
    leading = state.leading
    if leading is None:
        return
    for progress in leading.progress.values():
        if progress.member.node == node:
            granted = state.leases.granted(node, now)
            progress.unconfirmed = granted is None or progress.confirmed != (granted.epoch, granted.incarnation)
            if granted is not None:
                progress.poke = True
                progress.rewind(progress.matched + 1)
    watch_lease(state, now)


def doubted_by(state: PaxosState, sender: int) -> None:
    """Schedule a heartbeat and lease confirmation for a member whose pre-vote shows that it suspects this leader."""
    progress = state.leading.progress.get(sender) if state.leading is not None else None
    if progress is not None:
        progress.unconfirmed = progress.poke = True


def wake(state: PaxosState, now: float) -> None:
    """Handle the leader's expired timers: step down if the lease was not regained, else send what is due."""
    leading = state.leading
    if leading is None:
        return
    if leading.lease_deadline is not None and now >= leading.lease_deadline:
        leading.lease_deadline = None
        if lease_until(state, now) <= now:
            silent = [p.member.node for p in leading.progress.values() if p.unconfirmed and not p.member.log_only]
            relinquish(state, now, None, Cause(causes.LEASE_LOST, tuple(silent)))
            return
    sending.resend(state, leading, now)


def can_succeed(state: PaxosState, replica: int, now: float) -> bool:
    """Whether this leader can hand over to ``replica`` without anybody missing it: a voter whose node is alive, and
    which has all of the log durably, every entry decided."""
    leading = state.leading
    progress = leading.progress.get(replica) if leading is not None else None
    if progress is None or state.log.config.joint or not state.log.config.votes(replica):
        return False
    alive = state.leases.granted(progress.member.node, now) is not None
    return alive and progress.matched == state.log.last_slot == state.commit


def relinquish(state: PaxosState, now: float, to: int | None, cause: Cause) -> None:
    """Stop leading and tell everybody."""
    state.now = now
    leading = state.leading
    if leading is None:
        return
    voters = [m.replica for m in state.log.config.voting() if m.replica != state.me and not m.log_only]
    if to is not None and to not in voters:
        to = None
    if to is None and lease_until(state, now) > now and voters:
        alive = [r for r in voters if state.leases.granted(leading.progress[r].member.node, now) is not None]
        to = max(alive or voters, key=leading.matched)
    state.successor = None if to is None else (state.member(to).node, now)
    sending.flush(state)
    message = Relinquish(state.promised, to or 0)
    for progress in leading.progress.values():
        state.sends.append(Send(progress.member, message, 0))
    state.stepped_down = state.promised
    state.leading, state.leader = None, NO_BALLOT
    state.stopped, state.doubt = cause, Cause(causes.LEFT, (state.leases.node,))
    state.matched = state.commit
    state.missing.clear()
    state.behind.clear()
    state.changed = True
    state.unsettle(now)
