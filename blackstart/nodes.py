"""Describes nodes and replication groups to plans and faults, and matches nodes to selectors such as ``az=b``."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

Pair = tuple[str, str]
"""The names of a sender and a receiver."""
CLIENT = "client"


class NodeRef(NamedTuple):
    """A node's name, role and location, which selectors match. Role ``client`` is a zone's load drivers."""

    name: str
    role: str
    az: str
    rack: str
    address: str = ""
    region: str = ""
    """Empty for clients, which may turn to any region, and for the archive, which serves all."""


class GroupView(NamedTuple):
    """A replication group as its members report it."""

    group: str
    table: str
    voters: tuple[str, ...]
    leader: str | None


def select(selectors: Sequence[str], nodes: Iterable[NodeRef]) -> list[NodeRef]:
    """The nodes that match any of ``selectors``; within one selector every term must hold."""
    found = [node for node in nodes if any(matches(selector, node) for selector in selectors)]
    return sorted(found, key=lambda node: node.name)


def matches(selector: str, node: NodeRef) -> bool:
    """Whether one selector (``az=b,role=storage``, or ``all`` for every node of the cluster) matches ``node``."""
    if selector == "all":
        return node.role != CLIENT
    wanted: dict[str, set[str]] = {}
    for term in selector.split(","):
        key, _, value = term.partition("=")
        wanted.setdefault(key, set()).add(value)
    have = {"region": node.region, "az": node.az, "rack": node.rack, "role": node.role, "node": node.name}
    return all(have[key] in values for key, values in wanted.items())


def zones_within(zones: Mapping[str, str], names: Iterable[str]) -> tuple[str, ...]:
    """The zones whose nodes are all in ``names``, sorted. ``zones`` maps each node to its zone, if it has one."""
    chosen = set(names)
    kept = {az for name, az in zones.items() if name not in chosen}
    return tuple(sorted({az for az in zones.values() if az} - kept))


class Hurt(NamedTuple):
    """A replica whose disk was damaged and which the database has not repaired yet."""

    node: str
    group: str
    """:data:`ALL` where the damage may concern every replica of the node."""
    place: str
    """``log``: it may not vote again; ``btree``: it votes and holds the log, but cannot serve."""


ALL = "*"


class Disturbance(NamedTuple):
    """Nodes without power, ordered pairs of nodes whose packets are dropped, and damaged replicas, at one moment."""

    down: frozenset[str]
    dropped: frozenset[Pair]
    zones: frozenset[str]
    hurt: frozenset[Hurt] = frozenset()
    healable: frozenset[str] = frozenset()
    """Groups that can be repaired although every replica is damaged: in different places, with a complete log."""

    def and_also(self, other: Disturbance) -> Disturbance:
        return Disturbance(
            self.down | other.down,
            self.dropped | other.dropped,
            self.zones | other.zones,
            self.hurt | other.hurt,
            self.healable | other.healable,
        )


NOTHING = Disturbance(frozenset(), frozenset(), frozenset())
