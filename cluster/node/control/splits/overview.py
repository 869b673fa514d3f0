"""Partitions as people see them: how hot each is, and what the control plane does about it."""

from __future__ import annotations

from typing import Any

from cluster.node.control.catalog import Catalog
from cluster.node.control.splits.planner import SplitPlanner
from cluster.node.control.state import ControlState

HOTTEST = 12
"""Partitions in a node's status, which is asked for several times a second."""


def condition(state: ControlState, planner: SplitPlanner, catalog: Catalog, name: str) -> dict[str, Any]:
    """Return a partition's served and throttled units per second; ``share`` is its demand divided by its limit."""
    heat, cap, group = state.heat.of(name), state.config.capacity.partition, catalog.groups[name]
    share = max((heat.reads + heat.throttled_reads) / cap.reads, (heat.writes + heat.throttled_writes) / cap.writes)
    doing = f"moving a replica to {group.swap.add.node}" if group.swap else planner.doing(catalog, name)
    return {
        "reads": round(heat.reads),
        "writes": round(heat.writes),
        "throttled": round(heat.throttled_reads + heat.throttled_writes + heat.shed),
        "share": round(share, 2),
        "doing": doing or ("one of its nodes is at its limit" if heat.shed else ""),
    }


def overview(state: ControlState, planner: SplitPlanner, catalog: Catalog) -> dict[str, Any]:
    """How many partitions there are, and those that most deserve a look."""
    serving = [catalog.groups[g] for table in catalog.tables.values() for g in table.groups if g in catalog.groups]
    warm = state.heat.warm()
    rows: list[dict[str, Any]] = [
        {"group": g.group, "table": g.table, "start": g.start[:2].hex(), "end": g.end[:2].hex()}
        | condition(state, planner, catalog, g.group)
        for g in serving
        if g.group in warm or g.swap is not None or planner.doing(catalog, g.group)
    ]
    rows.sort(key=lambda row: (not row["doing"], -row["share"], -row["reads"] - row["writes"]))
    return {"count": len(serving), "hottest": rows[:HOTTEST]}
