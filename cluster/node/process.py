"""A node's lifecycle: build its role on a World, start it, and serve its status."""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any, Protocol, cast

import msgspec

from cluster.core.formats import NEWEST
from cluster.node import calls
from cluster.node.config import NodeConfig, Peer
from cluster.node.rpc import Responder, Rpc
from cluster.world import DiskFailed, World

if TYPE_CHECKING:
    from cluster.node.disk_trouble import DiskTrouble


class NodeRole(Protocol):
    """The interface that every node role implements: start, stop and status."""

    async def start(self) -> None: ...

    async def stop(self) -> None:
        """Prepare the node for a clean shutdown. No data is lost if this is never called."""

    def status(self) -> dict[str, Any]: ...


class HasReplicas(Protocol):
    """A node role whose ``stop`` takes the reason for giving up leadership (:mod:`cluster.core.paxos.causes`)."""

    async def stop(self, why: str = ...) -> None: ...


# By name, so that a node loads the code of its own role only: a cluster starts dozens of them at once.
ROLES: dict[str, tuple[str, str]] = {
    "storage": ("cluster.node.storage.node", "StorageNode"),
    "router": ("cluster.node.router.node", "Router"),
    "memds": ("cluster.node.memds", "MemDS"),
    "autoadmin": ("cluster.node.control.node", "ControlPlaneNode"),
    "gac": ("cluster.node.gac", "GlobalAdmissionControl"),
    "identity": ("cluster.node.identity", "IdentityService"),
    "archive": ("cluster.node.object_store", "ObjectStoreNode"),
}


WITH_REPLICAS = ("storage", "autoadmin")
"""Roles whose disk holds what they promised to others."""


def _within_disk(config: NodeConfig, world: World) -> NodeConfig:
    try:
        size = world.log.space().size
    except DiskFailed:
        return config  # the node restarts once its disk works
    return msgspec.structs.replace(config, limits=config.limits.within(size))


class Node:
    """One node of whatever role. ``usage`` reports what the process has used; only a real one can say."""

    def __init__(self, world: World, config: NodeConfig, usage: Any = dict) -> None:
        if config.role not in ROLES:
            raise ValueError(f"node configuration: role {config.role!r} is none of {', '.join(ROLES)}")
        self.world = world
        config = config.at_home()  # with a list of peers of its own: it may learn of more
        if config.role in WITH_REPLICAS:
            config = _within_disk(config, world)
        self.config = config
        self.rpc = Rpc(world)
        self._usage = usage
        self._started_at = world.now()
        module, name = ROLES[config.role]
        self.role: NodeRole = getattr(import_module(module), name)(world, config, self.rpc)
        self.disk: DiskTrouble | None = None
        if config.role in WITH_REPLICAS:
            from cluster.node.disk_trouble import DiskTrouble  # it needs the log's module, which others do without

            self.disk = DiskTrouble(world, self.rpc, cast("HasReplicas", self.role).stop)
        self.rpc.register(calls.STATUS, self._status)
        self.rpc.register(calls.ADD_PEERS, self._add_peers, list[Peer])

    async def run(self) -> None:
        """Start the role; returns once it serves."""
        if self.disk is not None:
            await self.disk.wait_until_sound()
        await self.role.start()
        if self.disk is not None:
            self.disk.serving = True
        self.world.event("ready", role=self.config.role)

    async def stop(self) -> None:
        await self.role.stop()

    def _add_peers(self, sender: str, added: list[Peer], responder: Responder) -> None:
        for peer in added:
            if self.config.peer(peer.name) is None:
                self.config.peers.append(peer)
                self.world.add_peer(peer.name, peer.address)
        responder.reply()

    def _status(self, sender: str, params: Any, responder: Responder) -> None:
        responder.reply(self.status())

    def status(self) -> dict[str, Any]:
        """Return the node's status: identity, uptime, resource usage, disk health and role-specific fields."""
        config = self.config
        return {
            "name": config.name,
            "role": config.role,
            "az": config.az,
            "rack": config.rack,
            "cluster": config.cluster,
            **({"region": config.region} if config.later_region else {}),
            "uptime_s": self.world.now() - self._started_at,
            "malformed": self.rpc.malformed,
            "plant": config.plant,
            "reads_format": NEWEST,
            "replicas": [],
            **self._usage(),
            **(self.disk.status() if self.disk is not None else {}),
            **(self.role.status() if self.disk is None or self.disk.serving or not self.disk.what else {}),
        }
