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


class Loss(NamedTuple):
    member: Candidate
    why: str
    candidates: Sequence[Sequence[Candidate]]
    """Where its successor may go: each list is tried if those before it have no room."""


class GroupView(NamedTuple):
    """A group none of whose replicas is being replaced."""

    name: str
    members: Sequence[Candidate]
    loss: Loss | None = None
    healthy: bool = True
    """Whether replicas that are not lost may leave."""
    settled: bool = True
    """Whether they may do so merely for balance."""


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
    if group.loss is not None:
        lost, why, choices = group.loss
        for candidates in choices:
            if target := destination(group.members, lost, candidates, weighted(load, fleet.weights)):
                yield Move(group.name, lost.node, target, why)


def _evacuate(group: GroupView, fleet: FleetView, load: Mapping[str, int]) -> Iterator[Move]:
    if group.healthy and group.loss is None:
        shares = weighted(load, fleet.weights)
        if pair := spread(fleet.candidates, shares, group.members):
            yield Move(group.name, pair[0].node, pair[1], CROWDED)
        for member in (member for member in group.members if member.node in fleet.drained):
            if target := destination(group.members, member, fleet.candidates, shares):
                yield Move(group.name, member.node, target, DRAINED)


def _fill(group: GroupView, fleet: FleetView, load: Mapping[str, int]) -> Iterator[Move]:
    for target in fleet.filling if group.healthy and group.settled and group.loss is None else ():
        if source := share(load, group.members, target, fleet.weights):
            yield Move(group.name, source.node, target, BALANCE)
