"""When log replicas stand in for a storage replica that is away, and when they retire. Pure; a leader asks at any time.

A storage replica takes minutes to make anew, for its rows must be copied. An acceptor needs only the recent log, so it
joins within seconds, and every write is on as many disks as before [P22 §5, §6]. Each step is one change of
membership::

    away ──▶ log replicas join as learners, and copy the recent log
         ──▶ they vote in its place, and it goes on as a learner under its old id
    back, or healed elsewhere, and caught up ──▶ it votes again, and they retire

With a whole zone dark there is one in each surviving zone: of four voters three decide, so any one may fail, and the
group can still decide its own repair. Two storage replicas must be well, or the leader might be the only one whose rows
are up to date.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from cluster.core.paxos.configuration import AddLearner, Change, ChangeVoters, Configuration, Member, RemoveLearner
from cluster.core.placement import REPLICAS

STORAGE_WELL_MIN = 2


def absent(config: Configuration, well: Collection[int]) -> int:
    """The id of an unreachable storage replica that needs a log replica to vote in its place; 0 if none.

    ``well``: the replicas whose nodes answer the leader's, itself included."""
    voters = config.voters
    if config.joint or sum(m.replica in well and not m.log_only for m in voters) < STORAGE_WELL_MIN:
        return 0
    # A log replica that is away itself is replaced like the one whose place it holds.
    return next((m.stands_for or m.replica for m in voters if m.replica not in well), 0)


def places(config: Configuration, well: Collection[int], lost: int, open_zones: Collection[str]) -> tuple[str, ...]:
    """Choose the zones for log replicas that substitute for ``lost``: its own if possible, else every zone with a
    healthy voter, else any other. ``open_zones``: those with a node that could host one."""
    home = next((m.zone for m in config.voters if lost in (m.replica, m.stands_for) and m.replica not in well), "")
    if home in open_zones:
        return (home,)
    zones = sorted({m.zone for m in config.voters if m.replica in well})
    return tuple(zone for zone in zones if zone in open_zones) or tuple(sorted(open_zones)[:1])


def awaited(config: Configuration, well: Collection[int], made: Sequence[Member]) -> list[Member]:
    """Those of the log replicas ``made`` for an absent voter that are still to join.

    One that votes has joined. It would otherwise pass for the successor of another that is lost right afterwards."""
    lost = absent(config, well)
    usable = [member for member in made if member.stands_for == lost and member.replica in well]
    return [member for member in usable if not config.votes(member.replica)]


def droppable(acked: Mapping[int, int], well: Collection[int], base: int, archived: int | None) -> int:
    """The slot up to which log replicas may trim their log. ``acked``: each voting storage replica's last durable slot;
    ``base``: how far the leader has trimmed; ``archived``: None if there is no archive.

    What all of them have goes once it is archived, or the leader had to let go of it without that. What only those that
    are well have goes with the leader's: a candidate that lacks it reads it from the archive."""
    everybody = min(acked.values())
    if archived is None:
        return everybody
    present = min([slot for replica, slot in acked.items() if replica in well], default=0)
    return max(min(everybody, max(archived, base)), min(present, archived, base))


def next_change(
    config: Configuration, well: Collection[int], caught_up: Collection[int], ready: Sequence[Member]
) -> Change | None:
    """The next membership change to add or retire log replicas, or None. The configuration must be committed.

    ``caught_up``: learners that have nearly all of the leader's log. ``ready``: log replicas made for the absent one;
    all of them are to join."""
    if config.joint:
        return None
    standing = [m for m in config.voters if m.log_only]
    joining = [m for m in config.learners if m.log_only]
    if done := _retire(config, standing, well, caught_up):
        return done
    lost = absent(config, well)
    for member in joining:
        if member.stands_for != lost or member.replica not in well or member not in ready:
            return RemoveLearner(member.replica)
    if not lost or not ready:
        return None
    for member in ready:
        if config.find(member.replica) is None:
            return AddLearner(member)
    if any(member.replica not in caught_up for member in ready):
        return None
    gone = [m for m in config.voters if lost in (m.replica, m.stands_for) and m.replica not in well]
    return ChangeVoters(
        add=tuple(m.replica for m in ready),
        remove=tuple(m.replica for m in gone if m.log_only),
        demote=tuple(m.replica for m in gone if not m.log_only),
    )


def _retire(
    config: Configuration, standing: Sequence[Member], well: Collection[int], caught_up: Collection[int]
) -> ChangeVoters | None:
    """The single membership change that restores a recovered replica's vote and removes its log replicas, or None."""
    for member in standing:
        replica = member.stands_for
        replaced = config.find(replica) is None and len(config.voters) - len(standing) >= REPLICAS
        if config.votes(replica) or replaced:
            return ChangeVoters(remove=(member.replica,))
        if replica in well and replica in caught_up:
            relieved = tuple(m.replica for m in standing if m.stands_for == replica)
            return ChangeVoters(add=(replica,), remove=relieved)
    return None
