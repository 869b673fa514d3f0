"""Changes of the configuration: one at a time, each an entry of the log, voters by way of a joint configuration.

A change is proposed only by a leader that has committed an entry of its own ballot, and only once the configuration
before it is committed. So of the configurations that different leaders may act under at one time, any two are the
same or neighbours in the chain, whose quorums intersect; without the first condition two leaders could each be one
change away from a third configuration and two from each other (Ongaro's message of 2015 on single-server changes).
"""

from __future__ import annotations

from cluster.core.paxos import causes, configuration, leadership
from cluster.core.paxos.causes import Cause
from cluster.core.paxos.configuration import Change, Configuration
from cluster.core.paxos.effects import Send
from cluster.core.paxos.errors import ChangeRefused, NotLeader
from cluster.core.paxos.messages import CONFIG, Accept
from cluster.core.paxos.state import Leading, MemberProgress, PaxosState


def propose_config(state: PaxosState, change: Change, now: float) -> int:
    """Propose a membership change. See :meth:`cluster.core.paxos.group.Group.propose_config`."""
    state.now = now
    leading = state.leading
    if leading is None:
        raise NotLeader(state.leader_node())
    if state.commit < leading.first_slot:
        raise ChangeRefused("the leader has committed nothing under its own ballot yet; try again in a moment")
    if state.log.config_slot > state.commit:
        raise ChangeRefused("the last change of membership is not committed yet; try again in a moment")
    return _append(state, leading, configuration.successor(state.log.config, change))


def on_commit(state: PaxosState, leading: Leading) -> None:
    """Act on a committed configuration: exit a joint one, or drop removed members, the leader included."""
    log = state.log
    if leading.seen_through is log.config or log.config_slot > state.commit or state.commit < leading.first_slot:
        return
    leading.seen_through = log.config
    if log.config.joint:
        _append(state, leading, configuration.left(log.config))
        return
    if leading.newcomer not in log.config.learners:
        leading.newcomer = None
    gone = [replica for replica in leading.progress if log.config.find(replica) is None]
    for replica in gone:
        _tell_removed(state, leading.progress[replica])
        del leading.progress[replica]
        leading.acked.pop(replica, None)
        state.missing.pop(replica, None)
        state.behind.pop(replica, None)
    if not log.config.votes(state.me):
        for progress in leading.progress.values():
            progress.poke = True  # with the commit position: whoever learns it knows that we are out
        leadership.relinquish(state, state.now, None, Cause(causes.REMOVED))


def _append(state: PaxosState, leading: Leading, config: Configuration) -> int:
    slot = state.append(leading, [(CONFIG, configuration.encode(config))])
    for member in config.members():
        if member.replica != state.me and member.replica not in leading.progress:
            leading.progress[member.replica] = MemberProgress(member, next=slot)
    leadership.forget_lease(state, state.now)
    return slot


def _tell_removed(state: PaxosState, progress: MemberProgress) -> None:
    """Send a removed member a last commit notice, so that it learns of its removal if it has that entry; otherwise its
    node learns of it from placement."""
    last = min(progress.matched, state.commit)
    if last >= state.log.base_slot:
        ballot = state.log.ballot_at(last)
        message = Accept(state.promised, state.leases.node, last, ballot, (), state.commit, 0)
        state.sends.append(Send(progress.member, message, 0))
