"""Which replica leaves a node that is too busy or too full, and where it goes [P22 §4].

A node over its threshold offers the replicas that weigh most on it. One of them moves within its zone, since a group
has one replica in each. The receiver must end up clearly below where the giver was: so every move lowers the load of
the fuller of the two, and under a steady load moves come to an end.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from cluster.core.capacity.limits import Capacity, CapacityBudget
from cluster.core.capacity.room import CRAMPED, FOR_GROWTH, REPORTED, DiskReport
from cluster.core.placement import Candidate

OFFERS_MAX = 16
MARGIN = 0.1
"""Of a node's budget. Loads that differ by less may do so by chance."""


class Usage(NamedTuple):
    """A storage node's load report: its total capacity usage, and the replicas that it offers to move away."""

    total: CapacityBudget
    offers: dict[str, CapacityBudget]
    """By group: replicas that it would be rid of; none while it is below its threshold."""


class Move(NamedTuple):
    """A planned move of one replica from the node ``source`` to another node."""

    group: str
    source: str
    target: Candidate
    why: str


def usage_of(replicas: Mapping[str, CapacityBudget], budget: CapacityBudget, threshold: float) -> Usage:
    """A node's usage, from that of its replicas."""
    total = CapacityBudget()
    for used in replicas.values():
        total = total.plus(used)
    share = total.share_of(budget)
    if share <= threshold:
        return Usage(total, {})
    left = sorted((total.plus(used.times(-1)).share_of(budget), group) for group, used in replicas.items())
    return Usage(total, {group: replicas[group] for after, group in left[:OFFERS_MAX] if after < share})


def usage_of_disk(report: DiskReport | None, size: int) -> Usage:
    """A node's usage of a disk of ``size`` bytes. One without a report is taken to have as much as it may."""
    if report is None:
        return Usage(CapacityBudget(bytes=int((1 - REPORTED) * size)), {})
    # No more than full, or a receiver that ends up below the giver might still be refusing growth.
    used = min(report.use.size - report.use.room, int((1 - FOR_GROWTH) * size))
    offers = {} if report.use.leaves(CRAMPED) else report.large
    return Usage(CapacityBudget(bytes=used), {group: CapacityBudget(bytes=each) for group, each in offers.items()})


def next_move(
    usages: Mapping[str, Usage],
    movable: Mapping[str, Sequence[Candidate]],
    candidates: Sequence[Candidate],
    capacity: Capacity,
) -> Move | None:
    """The best move for the fullest node that can be helped. ``movable`` has the members of groups that may change."""

    def share(node: str, more: CapacityBudget) -> float:
        return usages[node].total.plus(more).share_of(capacity.of_node(node))

    for before, source in sorted(((share(node, CapacityBudget()), node) for node in usages), reverse=True):
        options = [
            (max(share(target.node, used), share(source, used.times(-1))), share(target.node, used), group, target)
            for group, used in usages[source].offers.items()
            for target in _places(source, movable.get(group, ()), candidates)
            if target.node in usages and share(target.node, used) <= before - MARGIN
        ]
        if options:
            _, _, group, target = min(options)
            return Move(group, source, target, _why(usages[source].total, capacity.of_node(source)))
    return None


def _places(source: str, members: Sequence[Candidate], candidates: Sequence[Candidate]) -> list[Candidate]:
    zones = [member.az for member in members if member.node == source]
    racks = [member.rack for member in members if member.node != source]
    return [it for it in candidates if it.az in zones and it.rack not in racks and it.node != source]


def _why(total: CapacityBudget, budget: CapacityBudget) -> str:
    named = zip(total, budget, ("reads", "writes", "size"), strict=True)
    share, what = max((used / most, name) for used, most, name in named if most)
    return f"its node is at {100 * share:.0f} % of its {what}"
