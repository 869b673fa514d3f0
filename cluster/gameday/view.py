"""A snapshot of a cluster, with what only the database reports."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from chaos.engine.view import View

SYSTEM = "system"
"""The control plane's own table."""


@dataclass(frozen=True, slots=True)
class ClusterView(View):
    """The nodes and replication groups of a cluster, with its disk errors, splits, heat and drains."""

    aside: tuple[tuple[str, str], ...] = ()
    """Nodes that respond but are out of service until their disk works again, each with the disk error."""
    split: tuple[str, ...] = ()
    """Groups whose split was first seen in this poll."""
    heat: Mapping[str, Any] | None = None
    """Partition load, as reported by the control plane leader."""
    drained: tuple[str, ...] = ()
    """Drained nodes, as last reported by the control plane."""
    log_replicas: tuple[tuple[str, str], ...] = ()
    """The group and the node of each log replica that answers."""
    full_disks: tuple[str, ...] = ()
    """Nodes that have no room for more data, whether or not they are still in service."""

    def holders(self) -> dict[str, tuple[tuple[str, ...], tuple[str, ...]]]:
        """The nodes of each group's storage replicas, and those of its log replicas."""
        holders = {}
        for group in self.groups:
            logs = tuple(node for name, node in self.log_replicas if name == group.view.group)
            holders[group.view.group] = (group.view.voters, logs)
        return holders

    def serves(self, partitions: int) -> bool:
        """Whether all groups are fully replicated, and at least ``partitions`` of them hold table data."""
        data = [group for group in self.groups if group.view.table not in (SYSTEM, "")]
        return self.lacking == 0 and len(data) >= partitions


EMPTY = ClusterView(frozenset(), ())
