"""Recovering simulated databases, step by step as ``blackstart cluster recover`` does it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

from cluster.core.remains import RestoreSource
from cluster.node.config import NodeConfig
from cluster.node.inventory import Inventory, take_inventory
from cluster.node.rpc import RpcError
from cluster.sim.deploy import begin_anew
from cluster.sim.objects import ROLE
from cluster.sim.simulation import ConditionNotMet, Simulation
from cluster.sim.world import SimWorld

CONTROL, STORAGE = "autoadmin", "storage"
AGAIN = ("not-leader", "timeout", "deposed", "cannot-place")


class RecoverableCluster(Protocol):
    """The interface that a simulated cluster needs in order to be recovered from its archive."""

    sim: Simulation
    configs: list[NodeConfig]

    async def run_node(self, world: SimWorld, config: NodeConfig) -> None: ...


class ArchiveDisk:
    """Reads archived objects directly from the simulated archive node's disk, bypassing the network."""

    def __init__(self, db: RecoverableCluster) -> None:
        self.log = db.sim.nodes[ROLE].disk.memory.log

    async def get(self, name: str) -> bytes | None:
        return self.log.read_small(name)

    async def list(self, prefix: str) -> list[str]:
        return [name for name in self.log.list() if name.startswith(prefix + "/")]


def of_role(db: RecoverableCluster, *roles: str) -> list[str]:
    return [config.name for config in db.configs if config.role in roles]


def lose(db: RecoverableCluster, *roles: str) -> None:
    """Power off all nodes with these roles; :func:`begin` replaces their disks."""
    for name in of_role(db, *roles):
        if name in db.sim.running():
            db.sim.crash(name)


def inventory(db: RecoverableCluster, **how: Any) -> Inventory:
    found: Inventory = db.sim.run(take_inventory(ArchiveDisk(db), db.configs[0].cluster, **how))
    return found


def begin(db: RecoverableCluster, found: Inventory, *roles: str, past_gaps: bool = False, generation: int = 2) -> None:
    """Start a recovery: restart nodes of these roles on new disks and send the control plane the archived catalog."""
    for at, config in enumerate(db.configs):
        if config.role in roles:
            db.configs[at] = begin_anew(db.sim, db.run_node, config, generation)
    seed(db, found, found.sources(past_gaps=past_gaps) if STORAGE in roles else None)


def seed(db: RecoverableCluster, found: Inventory, sources: dict[str, RestoreSource] | None) -> None:
    """Send the archived catalog to the waiting control plane."""
    params = (found.catalog_rows, sources)

    def begun() -> bool:
        for name in of_role(db, CONTROL):
            try:
                db.sim.call(name, "recover", params, 5.0)
                return True
            except RpcError as error:
                if error.code not in AGAIN:
                    raise
        return False

    until(db, begun, 30)


def until(db: RecoverableCluster, condition: Callable[[], bool], limit_s: float) -> None:
    """Run the simulation until ``condition``, which may itself advance time, holds; raise after ``limit_s``."""
    deadline = db.sim.now + limit_s
    while not condition():
        if db.sim.now >= deadline:
            raise ConditionNotMet(f"seed {db.sim.seed}: not within {limit_s} s")
        db.sim.run_for(0.2)


def progress(db: RecoverableCluster) -> dict[str, Any]:
    """The control-plane leader's recovery status."""
    for name in of_role(db, CONTROL):
        try:
            told: dict[str, Any] = db.sim.call(name, "recovery")
            return told
        except RpcError:
            continue
    return {"awaited": True, "tables": {}, "groups": []}


def finish(db: RecoverableCluster, limit_s: float = 60) -> None:
    """Wait until every table is ACTIVE."""

    def done() -> bool:
        tables = progress(db)["tables"]
        return bool(tables) and all(status == "ACTIVE" for status in tables.values())

    until(db, done, limit_s)
