"""Placement and naming of the storage nodes that are added to a cluster. Does no I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple, Protocol

from cluster.topology import RACK_NODES_MAX


class Located(Protocol):
    """The role, zone and rack of an existing node."""

    @property
    def role(self) -> str: ...
    @property
    def az(self) -> str: ...
    @property
    def rack(self) -> str: ...


class Added(NamedTuple):
    """The name and location of a storage node that is to be added."""

    name: str
    az: str
    rack: str
    role: str = "storage"


def plan_growth(nodes: Sequence[Located], places: Sequence[str]) -> list[Added]:
    """Plan one new storage node per place: a rack, or a zone's rack with the fewest such nodes. Raises ValueError."""
    added: list[Added] = []
    for place in places:
        there = [node for node in (*nodes, *added) if node.rack and node.role != "client"]
        zones = {node.rack: node.az for node in there}
        racks = sorted(rack for rack, az in zones.items() if place in (rack, az))
        if not racks:
            raise ValueError(f"there is no zone or rack '{place}'; the racks are {', '.join(sorted(zones))}")
        taken, storage = Counter(n.rack for n in there), Counter(n.rack for n in there if n.role == "storage")
        free = [rack for rack in racks if taken[rack] < RACK_NODES_MAX]
        if not free:
            raise ValueError(f"'{place}' is full: the address plan has room for {RACK_NODES_MAX} nodes in a rack")
        rack = min(free, key=storage.__getitem__)
        number = 1 + sum(count for other, count in storage.items() if zones[other] == zones[rack])
        added.append(Added(f"storage-{zones[rack]}{number}", zones[rack], rack))
    return added
