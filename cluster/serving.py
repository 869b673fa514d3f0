"""Checks, before anything is started, that a topology has the nodes needed to serve tables.

The format itself allows less: a trial of a runtime, or a test of one role, starts a region of a few nodes on purpose.
"""

from __future__ import annotations

from cluster.core.placement import Candidate, CannotPlace, place
from cluster.topology import NodeSpec, Topology, TopologyError

NEEDED = {
    "router": "clients send their requests to one",
    "memds": "it tells routers where partitions are",
    "identity": "routers use it to look up access keys",
    "autoadmin": "it creates tables",
}
"""Roles without which no request is answered, and why. Without a gac, routers admit what they can by themselves."""


def lacking(topology: Topology) -> list[str]:
    """What is missing before each region can serve a table, in the words of the database; empty where nothing is."""
    return [
        f"in {region}, {problem}" if topology.regions else problem
        for region, zones in topology.zones_by_region.items()
        for problem in _lacking([node for node in topology.nodes() if node.az in zones])
    ]


def _lacking(nodes: list[NodeSpec]) -> list[str]:
    there = {node.role for node in nodes}
    problems = [f"there is no {role} node: {why}" for role, why in NEEDED.items() if role not in there]
    try:
        place([Candidate(node.name, node.az, node.rack, "") for node in nodes if node.role == "storage"], {})
    except CannotPlace as error:
        problems.append(str(error))
    return problems


def refuse(problems: list[str], file: str) -> None:
    """Raise :class:`TopologyError` where the zones of the topology in ``file`` have problems."""
    if problems:
        hint = "'blackstart schema topologies --example' prints a complete topology."
        raise TopologyError(file, [f"zones: {problem}" for problem in problems], hint=hint)
