"""Leader balancing: spreads leaders evenly over zones, then over their nodes, and off nodes being drained.

Theory
------
Which node leads which group is a flow: one unit from each group to one of its members, on to that node's zone, and to
the whole. Each leader more on a node, or in a zone, costs more than the one before, so the cheapest flow is the evenest
spread. A flow is the cheapest exactly if its residual graph has no cycle of negative cost (Klein, "A primal method for
minimal cost flows", 1967). Such a cycle is a short series of hand-overs after which the spread is more even. Mostly it
is a single one; where a zone has its share but one of its nodes has too many, two groups exchange their leaders' zones.

Every series makes the spread strictly better, so that who carries them out comes to an end, and never goes to and fro.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple


class Led(NamedTuple):
    """A group, the node that leads it, and the nodes that could take over at once."""

    group: str
    leader: str
    successors: tuple[str, ...]


class HandOver(NamedTuple):
    """A planned transfer of the leadership of ``group`` to the node ``to``."""

    group: str
    to: str


class _Edge(NamedTuple):
    source: str
    target: str
    cost: int
    hand_over: HandOver | None = None


_ALL = "*"


def spread_leaders(groups: Sequence[Led], zones: Mapping[str, str], leave: Collection[str] = ()) -> list[HandOver]:
    """Plan the next leadership transfers, in execution order; empty if leaders cannot be balanced better.

    ``zones`` has every node that could lead. Leaders go away from the nodes in ``leave`` before anything else; that
    nobody goes there is the caller's affair (:attr:`Led.successors`).
    """
    edges = _residual(groups, zones, leave)
    cycle = _negative_cycle([*sorted(zones), *(f"{_ALL}{zone}" for zone in sorted(set(zones.values()))), _ALL], edges)
    # The last one first: a node gives before it takes.
    return [edge.hand_over for edge in reversed(cycle) if edge.hand_over is not None]


def _residual(groups: Sequence[Led], zones: Mapping[str, str], leave: Collection[str]) -> list[_Edge]:
    """Build the residual graph for leader balancing, with the cost of each single change. Costs rank, most significant
    first: leaders on nodes being drained, zone balance, node balance, and leadership transfers."""
    base = 4 * (len(groups) + 2) * (len(zones) + 2)
    on_node, in_zone = dict.fromkeys(zones, 0), dict.fromkeys(zones.values(), 0)
    edges: dict[tuple[str, str], _Edge] = {}
    for group in sorted(groups):
        if group.leader not in zones:
            continue
        on_node[group.leader] += 1
        in_zone[zones[group.leader]] += 1
        for node in group.successors:
            if node in zones and node != group.leader:
                edges.setdefault((group.leader, node), _Edge(group.leader, node, 1, HandOver(group.group, node)))
    found = list(edges.values())
    for node, count in sorted(on_node.items()):
        left, zone = base**3 if node in leave else 0, f"{_ALL}{zones[node]}"
        found.append(_Edge(node, zone, (2 * count + 1) * base + left))
        if count:
            found.append(_Edge(zone, node, -(2 * count - 1) * base - left))
    for name, count in sorted(in_zone.items()):
        found.append(_Edge(f"{_ALL}{name}", _ALL, (2 * count + 1) * base**2))
        if count:
            found.append(_Edge(_ALL, f"{_ALL}{name}", -(2 * count - 1) * base**2))
    return found


def _negative_cycle(vertices: Sequence[str], edges: Sequence[_Edge]) -> list[_Edge]:
    """The edges of a cycle whose costs add up to less than nothing, in order; empty where there is none (Bellman and
    Ford's algorithm)."""
    distance = dict.fromkeys(vertices, 0)
    reached: dict[str, _Edge] = {}
    last = ""
    for _ in vertices:
        last = ""
        for edge in edges:
            if distance[edge.source] + edge.cost < distance[edge.target]:
                distance[edge.target] = distance[edge.source] + edge.cost
                reached[edge.target] = edge
                last = edge.target
        if not last:
            return []
    for _ in vertices:  # back from a vertex that still gets nearer, one is on the cycle after so many steps
        last = reached[last].source
    cycle = [reached[last]]
    while cycle[-1].source != last:
        cycle.append(reached[cycle[-1].source])
    return cycle[::-1]
