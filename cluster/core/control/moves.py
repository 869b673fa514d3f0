"""Plans which replicas move where: lost ones first, then those in crowded zones, on drained nodes, and for balance."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from cluster.core.placement import Candidate, replacement, share, spread, weighted

MOVES_MAX: Final = 4
REPAIRS_MAX: Final = 2 * MOVES_MAX
"""Copies under way at one time. Lost replicas have the higher limit, so they never wait for a drain."""

CROWDED: Final = "its zone held two"
DRAINED: Final = "its node is drained"
BALANCE: Final = "balance"


class MemberState(NamedTuple):
    """A member of a group, as the control plane hears of it."""

    member: Candidate
    disk: str | None
    """The disk that its node reports; None while the node is silent."""
    silent_s: float = 0.0
    is_missing: bool = False
    """Whether its node has gone on reporting without it."""


class Loss(NamedTuple):
    member: Candidate
    why: str


class GroupView(NamedTuple):
    """A group none of whose replicas is being replaced."""

    name: str
    members: Sequence[Candidate]
    losses: Sequence[Loss] = ()
    healthy: bool = True
    """Whether replicas that are not lost may leave."""
    settled: bool = True
    """Whether they may do so merely for balance."""
    refuges: Sequence[Sequence[Candidate]] = ()
    """Where the successor of a lost member may go: each list is tried if those before it have no room."""


class FleetView(NamedTuple):
    candidates: Sequence[Candidate]
    load: Mapping[str, int]
    """Replicas by node, as they will be when the moves under way are done."""
    weights: Mapping[str, float]
    drained: Collection[str] = ()
    filling: Sequence[Candidate] = ()
    """Nodes that were added or undrained, and are to get their share."""
    under_way: int = 0


class Move(NamedTuple):
    group: str
    source: str
    target: Candidate
    why: str


def losses(members: Sequence[MemberState], replace_after_s: float) -> list[Loss]:
    """All members that are to be replaced. The silent ones come last, since they may still return with their data."""
    gone, silent = [], []
    for member, disk, silent_s, is_missing in members:
        if disk is None:
            if silent_s > replace_after_s:
                silent.append(Loss(member, f"its node has been silent for {replace_after_s:g} s"))
        elif disk != member.disk:
            gone.append(Loss(member, "its disk is another one"))
        elif is_missing:
            # Without its disk, so that its successor may use that same disk under a new id.
            gone.append(Loss(member._replace(disk=""), "its node has lost it"))
    return gone + silent


def plan(groups: Sequence[GroupView], fleet: FleetView) -> list[Move]:
    """The moves to begin now, at most one for each group, so that they can be carried out concurrently."""
    load, moves = Counter(fleet.load), dict[str, Move]()
    for choose, limit in ((_repair, REPAIRS_MAX), (_evacuate, MOVES_MAX), (_fill, MOVES_MAX)):
        for group in groups:
            if fleet.under_way + len(moves) >= limit:
                break
            if group.name not in moves and (move := next(choose(group, fleet, load), None)):
                moves[group.name] = move
                load[move.source] -= 1
                load[move.target.node] += 1
    return list(moves.values())


def destination(
    members: Sequence[Candidate], leaving: Candidate, candidates: Sequence[Candidate], shares: Mapping[str, float]
) -> Candidate | None:
    """Where one of a group's replicas would go; None if there is no room."""
    return replacement(candidates, shares, [it for it in members if it.node != leaving.node], leaving)


def _repair(group: GroupView, fleet: FleetView, load: Mapping[str, int]) -> Iterator[Move]:
    for lost, why in group.losses:
        for candidates in group.refuges:
            if target := destination(group.members, lost, candidates, weighted(load, fleet.weights)):
                yield Move(group.name, lost.node, target, why)


def _evacuate(group: GroupView, fleet: FleetView, load: Mapping[str, int]) -> Iterator[Move]:
    if group.healthy and not group.losses:
        shares = weighted(load, fleet.weights)
        if pair := spread(fleet.candidates, shares, group.members):
            yield Move(group.name, pair[0].node, pair[1], CROWDED)
        for member in (member for member in group.members if member.node in fleet.drained):
            if target := destination(group.members, member, fleet.candidates, shares):
                yield Move(group.name, member.node, target, DRAINED)


def _fill(group: GroupView, fleet: FleetView, load: Mapping[str, int]) -> Iterator[Move]:
    for target in fleet.filling if group.healthy and group.settled and not group.losses else ():
        if source := share(load, group.members, target, fleet.weights):
            yield Move(group.name, source.node, target, BALANCE)
