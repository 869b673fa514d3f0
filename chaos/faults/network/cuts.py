"""Computes which links between nodes a network partition cuts. Pure.

As in Jepsen, a partition is a grudge; here it is the set of ordered address pairs ``(sender, receiver)`` that are
cut, so that a one-way cut is a pair listed once.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from itertools import combinations, product
from typing import Literal

from blackstart.nodes import NodeRef, Pair

Direction = Literal["both", "inbound", "outbound"]


def between(targets: Sequence[NodeRef], others: Sequence[NodeRef], direction: Direction = "both") -> frozenset[Pair]:
    """The links to drop to cut ``targets`` off from ``others``. Links among the targets stay up."""
    inside = {node.name for node in targets}
    pairs: set[Pair] = set()
    for target, other in product(targets, others):
        if other.name in inside:
            continue
        if direction in ("both", "outbound"):
            pairs.add((target.name, other.name))
        if direction in ("both", "inbound"):
            pairs.add((other.name, target.name))
    return frozenset(pairs)


def each_alone(targets: Sequence[NodeRef], others: Sequence[NodeRef], direction: Direction = "both") -> frozenset[Pair]:
    """The links to drop to isolate each target from every node in ``others``, the other targets included."""
    pairs: set[Pair] = set()
    for target in targets:
        pairs |= between([target], [node for node in others if node.name != target.name], direction)
    return frozenset(pairs)


def components(parts: Sequence[Sequence[NodeRef]]) -> frozenset[Pair]:
    """The links to drop so that no set of nodes in ``parts`` can reach another."""
    pairs: set[Pair] = set()
    for left, right in combinations(parts, 2):
        pairs |= between(left, right)
    return frozenset(pairs)


def zones(nodes: Sequence[NodeRef]) -> frozenset[Pair]:
    """The links to drop so that no zone can reach another."""
    return components([[n for n in nodes if n.az == az] for az in sorted({n.az for n in nodes if n.az})])


def halves(nodes: Sequence[NodeRef], rng: random.Random) -> frozenset[Pair]:
    """The links to drop to partition the nodes into two random halves."""
    order = shuffled(nodes, rng)
    return components([order[: len(order) // 2], order[len(order) // 2 :]])


def majority_minority(nodes: Sequence[NodeRef], rng: random.Random) -> frozenset[Pair]:
    """The links to drop to cut a random minority of the largest possible size off from the other nodes."""
    order = shuffled(nodes, rng)
    smaller = (len(order) - 1) // 2
    return components([order[:smaller], order[smaller:]])


def bridge(nodes: Sequence[NodeRef], rng: random.Random) -> frozenset[Pair]:
    """The links to drop to partition the nodes into two random halves and one node that reaches both."""
    order = shuffled(nodes, rng)[1:]
    return components([order[: len(order) // 2], order[len(order) // 2 :]])


def majorities_ring(nodes: Sequence[NodeRef], rng: random.Random) -> frozenset[Pair]:
    """The links to drop so that each node reaches only its neighbours on a ring, a different majority for each."""
    order = shuffled(nodes, rng)
    count = len(order)
    reach = count // 2  # with itself: a majority
    pairs: set[Pair] = set()
    for i, j in combinations(range(count), 2):
        distance = min(j - i, count - (j - i))
        if distance > (reach + 1) // 2:
            pairs |= {(order[i].name, order[j].name), (order[j].name, order[i].name)}
    return frozenset(pairs)


def shuffled(nodes: Sequence[NodeRef], rng: random.Random) -> list[NodeRef]:
    order = sorted(nodes, key=lambda node: node.name)
    rng.shuffle(order)
    return order


def cut(
    kind: str,
    targets: Sequence[NodeRef],
    others: Sequence[NodeRef],
    direction: Direction,
    rng: random.Random,
) -> frozenset[Pair]:
    """The links that the named type of partition drops. Only ``isolate`` and ``isolate-each`` use ``others``."""
    if kind == "isolate":
        return between(targets, others, direction)
    if kind == "isolate-each":
        return each_alone(targets, others, direction)
    if kind == "zones":
        return zones(targets)
    shapes = {
        "halves": halves,
        "majority-minority": majority_minority,
        "bridge": bridge,
        "majorities-ring": majorities_ring,
    }
    return shapes[kind](targets, rng)
