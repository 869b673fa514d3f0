"""Deploys a cluster into a simulation: the same names, roles and configurations as the other runtimes give."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Mapping, Sequence
from hashlib import sha256
from typing import Any, Final

import msgspec

from cluster.core.capacity.limits import Capacity
from cluster.core.formats import NEWEST
from cluster.node.config import (
    ArchiveConfig,
    IdentityConfig,
    LeaseTiming,
    Limits,
    NodeConfig,
    Peer,
    Region,
    ScrubConfig,
    SlownessConfig,
)
from cluster.sim import objects
from cluster.sim.simulation import Simulation
from cluster.sim.world import SimWorld

RunNode = Callable[[SimWorld, NodeConfig], Coroutine[Any, Any, Any]]
"""The main coroutine of a node of any role."""

ZONES: Final = ("a", "b", "c")
SINGLE_ROLES: Final = (("router", 1), ("memds", 1), ("identity", 1), ("autoadmin", 2), ("gac", 2))
"""Roles of which a zone has one node, with the rack it stands in."""
ARCHIVING: Final = ("storage", "autoadmin")
ACCESS_KEY: Final = "SIMULATEDACCESSKEY00"
SECRET_KEY: Final = "simulated-secret-key"
ARCHIVE: Final = ArchiveConfig("sim://archive")


def peers(
    zones: Sequence[str] = ZONES,
    *,
    storage_per_zone: int = 2,
    roles: Sequence[str] = ("router", "memds", "identity", "autoadmin", "gac"),
    clients: bool = True,
    archive: bool = False,
) -> list[Peer]:
    """The nodes of a cluster with two racks a zone. Fewer roles make a smaller cluster, for quicker simulations."""
    found: list[Peer] = []
    for zone in zones:
        names = [(f"storage-{zone}{n}", "storage", f"{zone}{1 + (n - 1) % 2}") for n in range(1, storage_per_zone + 1)]
        names += [(f"{role}-{zone}", role, f"{zone}{rack}") for role, rack in SINGLE_ROLES if role in roles]
        if clients:
            names.append((f"client-{zone}", "client", f"{zone}1"))
        for name, role, rack in names:
            found.append(Peer(name, role, zone, rack, f"198.18.0.{16 + len(found)}"))
    if archive:
        found.append(Peer(objects.ROLE, objects.ROLE, "", "", "198.18.0.240"))
    return found


def configs(
    seed: int,
    nodes: list[Peer],
    timing: LeaseTiming | None = None,
    plant: str | None = None,
    scrub: ScrubConfig | None = None,
    archive: ArchiveConfig = ARCHIVE,
    limits: Limits | None = None,
    format: int = NEWEST,
    slow: SlownessConfig | None = None,
) -> list[NodeConfig]:
    """A configuration for each node, as the deployment would write it. Where an archive is among them, nodes with
    replicas are told of it."""
    archived = any(peer.role == objects.ROLE for peer in nodes)
    key = sha256(f"simulation {seed}".encode()).hexdigest()
    return [
        NodeConfig(
            cluster=f"bs{seed & 0xFFFFFF:06x}",
            region="simulated-1",
            name=peer.name,
            role=peer.role,
            az=peer.az,
            rack=peer.rack,
            listen=peer.address,
            data="",
            events="",
            key=key,
            peers=nodes,
            identity=IdentityConfig(ACCESS_KEY, SECRET_KEY) if peer.role == "identity" else None,
            timing=timing or LeaseTiming(),
            archive=archive if archived and peer.role in ARCHIVING else None,
            scrub=scrub if scrub is not None and peer.role == "storage" else ScrubConfig(),
            limits=limits or Limits(),
            slow=slow or SlownessConfig(),
            plant=plant,
            format=format,
        )
        for peer in nodes
    ]


def deploy(
    simulation: Simulation,
    run_node: RunNode,
    nodes: list[Peer] | None = None,
    *,
    timing: LeaseTiming | None = None,
    plant: str | None = None,
    scrub: ScrubConfig | None = None,
    archive: ArchiveConfig = ARCHIVE,
    limits: Limits | None = None,
    format: int = NEWEST,
    slow: SlownessConfig | None = None,
    capacity: Capacity | None = None,
    regions: Sequence[dict[str, Any]] = (),
    disks: Mapping[str, int | None] | None = None,
    describe_wait_s: float = 0.0,
) -> list[NodeConfig]:
    """Add and start every node but the clients, which belong to whoever simulates the load. ``disks`` has the sizes of
    the nodes' disks, by role."""
    made = configs(
        simulation.seed, nodes if nodes is not None else peers(), timing, plant, scrub, archive, limits, format, slow
    )
    made = [msgspec.structs.replace(config, describe_wait_s=describe_wait_s) for config in made]
    if capacity is not None:
        made = [msgspec.structs.replace(config, capacity=capacity) for config in made]
    if regions:
        made = [msgspec.structs.replace(config, regions=tuple(Region(**one) for one in regions)) for config in made]
    start(simulation, run_node, made, disks)
    return made


def start(
    simulation: Simulation, run_node: RunNode, made: list[NodeConfig], disks: Mapping[str, int | None] | None = None
) -> None:
    """Add and start the nodes of these configurations, but for the clients."""
    for config in sorted(made, key=lambda config: config.role != objects.ROLE):  # the store before those that use it
        for peer, seconds in config.latencies().items():
            simulation.network.set_distance(config.name, peer, seconds)
        if config.role == objects.ROLE:
            simulation.add_node(config.name, lambda world: objects.serve(world, simulation))
        elif config.role != "client":
            simulation.add_node(config.name, _factory(run_node, config))
        if disks is not None and (size := disks.get(config.role)):
            simulation.nodes[config.name].disk.memory.size = size


def grow(simulation: Simulation, run_node: RunNode, made: list[NodeConfig], added: Sequence[Peer]) -> None:
    """Start more simulated storage nodes and append their configurations to ``made``. As in a real cluster, nodes
    started later find them in their configuration, and running nodes learn of them from the control plane."""
    for peer in added:
        like = min((config for config in made if config.role == "storage"), key=lambda config: config.az != peer.az)
        region = [config for config in made if config.peer(like.name) is not None]
        for config in region:
            if config.peer(peer.name) is None:
                config.peers.append(peer)
        made.append(msgspec.structs.replace(like, name=peer.name, az=peer.az, rack=peer.rack, listen=peer.address))
        start(simulation, run_node, made[-1:], {"storage": simulation.nodes[like.name].disk.memory.size})
        for config in region:
            if config.role == "autoadmin":
                _introduce(simulation, config.name, peer)


def _introduce(simulation: Simulation, admin: str, peer: Peer) -> None:
    def answered(call: asyncio.Future[Any]) -> None:
        if not call.cancelled() and call.exception() is not None:
            _introduce(simulation, admin, peer)

    simulation.ask(admin, "introduce", [peer], 1.0).add_done_callback(answered, context=simulation.loop.harness)


def begin_anew(simulation: Simulation, run_node: RunNode, config: NodeConfig, generation: int) -> NodeConfig:
    """Restart a stopped node with an empty disk in a later cluster generation; return its new configuration."""
    made = msgspec.structs.replace(config, generation=generation)
    simulation.nodes[config.name].factory = _factory(run_node, made)
    simulation.restart(config.name, wipe=True)
    return made


def _factory(run_node: RunNode, config: NodeConfig) -> Callable[[SimWorld], Coroutine[Any, Any, Any]]:
    return lambda world: run_node(world, config)
