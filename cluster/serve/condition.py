"""In-process checks of whether an embedded cluster is available and fully replicated.

Startup, fault injection and fault reversal wait on these checks before their next step. ``away`` names the targets of
active faults, which the checks ignore.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from typing import Final

from cluster.core.routing import RESTORING
from cluster.node.control.autoadmin import AutoAdmin
from cluster.node.control.catalog import CREATING, FILLING, SYSTEM_GROUP, Catalog
from cluster.node.control.node import ControlPlaneNode
from cluster.node.memds import MemDS
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica
from cluster.node.storage.node import StorageNode
from cluster.sim.objects import ROLE as ARCHIVE
from cluster.sim.simulation import Simulation

LOOK_S: Final = 0.02
"""Polling interval."""
UNSERVED: Final = (CREATING, RESTORING, FILLING, "DELETING")
"""Table states in which groups need no leader."""

LetRun = Callable[[float, Callable[[], bool]], None]
"""``let_run(seconds, until)`` advances the simulation."""


class Condition:
    """Checks and waits for an embedded cluster's health. ``running`` keeps a stopped node's last incarnation."""

    def __init__(self, sim: Simulation, running: dict[str, Node], let_run: LetRun) -> None:
        self._sim = sim
        self._running = running
        self._let_run = let_run
        self._ready: dict[str, Node] = {}

    def begun(self, node: Node) -> None:
        """Record that a node has finished starting."""
        self._ready[node.config.name] = node

    @property
    def regions(self) -> list[str]:
        """The sorted names of the cluster's regions. The first region's name is the empty string."""
        return sorted({"", *(node.config.later_region for node in self._running.values())})

    def acting(self, region: str = "") -> tuple[str, AutoAdmin] | None:
        """The leader of a region's control plane."""
        for name, role in self._up(region):
            if isinstance(role, ControlPlaneNode) and role.admin.state.catalog is not None:
                system = role.host.replicas.get(SYSTEM_GROUP)
                if system is not None and system.serving:
                    return name, role.admin
        return None

    def wait_until_served(self, limit_s: float, away: Collection[str] = ()) -> str:
        """Wait until all nodes are ready and all groups have a serving leader, as far as possible without the nodes
        ``away``. Returns the unmet condition on timeout, otherwise an empty string."""
        return self._wait(lambda region: self._unserved(region, away), limit_s)

    def wait_until_whole(self, limit_s: float, away: Collection[str] = ()) -> str:
        """Wait until all groups have a serving leader and each replica outside ``away`` has caught up and can vote.
        Returns the unmet condition on timeout, otherwise an empty string."""
        decided: dict[tuple[str, str], int] = {}
        return self._wait(lambda region: self._unserved(region, away) or self._behind(region, away, decided), limit_s)

    def _wait(self, lacking: Callable[[str], str], limit_s: float) -> str:
        end = self._sim.now + limit_s
        while (why := next(filter(None, map(lacking, self.regions)), "")) and self._sim.now < end:
            self._let_run(LOOK_S, lambda: False)
        return why

    def _up(self, region: str | None = None) -> Iterator[tuple[str, object]]:
        """The nodes that run, with their roles: all, or those of one region."""
        for name, node in self._ready.items():
            machine = self._sim.nodes[name]
            if region not in (None, node.config.later_region):
                continue
            if machine.state == "running" and machine.world is node.world:  # and has not restarted since
                yield name, node.role

    def _unserved(self, region: str, away: Collection[str]) -> str:
        up = dict(self._up())
        for name, node in self._sim.nodes.items():
            if name not in up and name not in away and name != ARCHIVE and node.state != "exited":
                return f"{name} has not started"
        for name, role in up.items():
            if isinstance(role, MemDS) and role.map.version < 0 and name not in away:
                return f"{name} knows no tables"
        acting = self.acting(region)
        if acting is None:
            admins = [node.config for node in self._running.values() if isinstance(node.role, ControlPlaneNode)]
            system = [admin.name for admin in admins if admin.later_region == region]
            return "the control plane has no leader" if most(system, away) else ""
        catalog = acting[1].state.catalog
        assert catalog is not None
        leaders = self._leaders(region)
        for group, members in served(catalog):
            if group not in leaders and most(members, away):
                return f"{group} of {catalog.groups[group].table} has no leader"
        return ""

    def _leaders(self, region: str) -> dict[str, Replica]:
        hosts = [role.host for _, role in self._up(region) if isinstance(role, StorageNode | ControlPlaneNode)]
        return {group: one for host in hosts for group, one in host.replicas.items() if one.leading and one.serving}

    def _behind(self, region: str, away: Collection[str], decided: dict[tuple[str, str], int]) -> str:
        """Describe the first lagging replica of a group with a leader. ``decided`` caches initial commit slots."""
        leaders, acting = self._leaders(region), self.acting(region)
        if acting is None or acting[1].state.catalog is None:
            return ""
        for group in [SYSTEM_GROUP, *(group for group, _ in served(acting[1].state.catalog))]:
            leader = leaders.get(group)
            if leader is None:
                continue
            machine = leader.group
            slot, config = decided.setdefault((region, group), machine.commit), machine.config
            if config.joint:
                return f"{group} changes its members"
            for member in config.members():
                if member.log_only or member.node in away:
                    continue
                if not config.votes(member.replica) or machine.acked(member.replica) < slot:
                    return f"{group} on {member.node} has not caught up"
                if self._is_quiet(member.node):
                    return f"{member.node} may not vote yet"
        return ""

    def _is_quiet(self, name: str) -> bool:
        """Whether a node is waiting for leases from before its restart to expire."""
        node = self._running[name]
        host = node.role.host if isinstance(node.role, StorageNode | ControlPlaneNode) else None
        return host is not None and node.world.now() < host.liveness.quiet_until


def served(catalog: Catalog) -> Iterator[tuple[str, list[str]]]:
    """The groups of usable tables, each with its member nodes."""
    for table in catalog.tables.values():
        if table.status not in UNSERVED:
            for group in table.groups:
                yield group, [member.node for member in catalog.groups[group].members]


def most(members: Collection[str], away: Collection[str]) -> bool:
    """Whether the members not in ``away`` form a majority."""
    return 2 * sum(name not in away for name in members) > len(members)
