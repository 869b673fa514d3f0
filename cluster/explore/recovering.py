"""Recovering simulated databases, with the steps and the decision of ``blackstart cluster recover``."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

from cluster.admin import recovery
from cluster.admin.recovery import CONTROL, STORAGE, Answers, Survivors
from cluster.core.remains import RestoreSource
from cluster.node.config import NodeConfig
from cluster.node.inventory import Inventory, take_inventory
from cluster.node.rpc import RpcError
from cluster.sim.deploy import begin_anew
from cluster.sim.objects import ROLE
from cluster.sim.simulation import ConditionNotMet, Simulation
from cluster.sim.world import SimWorld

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


class Inspection(NamedTuple):
    """What the command knows when it decides."""

    found: Inventory
    standing: Survivors


def inspect(db: RecoverableCluster, *, past_gaps: bool = False) -> Inspection:
    """Ask the running nodes and read the archive. Raises :class:`~cluster.node.inventory.NothingArchived`."""
    known = recovery.expected(statuses(db), generation_of(db))
    found = inventory(db, expected=known, past_gaps=past_gaps)
    return Inspection(found, recovery.judge(statuses(db), {one.group: one.table for one in found.found}, {}))


def statuses(db: RecoverableCluster) -> Answers:
    """The statuses of the running storage and control plane nodes. Calls that the network loses are repeated."""
    answers: dict[str, Any] = {}

    def all_answered() -> bool:
        for name in of_role(db, STORAGE, CONTROL):
            if name in db.sim.running() and name not in answers:
                try:
                    answers[name] = db.sim.call(name, "status")
                except RpcError:
                    return False
        return True

    until(db, all_answered, 30)
    return answers


def generation_of(db: RecoverableCluster) -> int:
    """The newest generation that was begun."""
    return max(config.generation for config in db.configs)


def damage(db: RecoverableCluster, name: str, how: str) -> None:
    """Remove an archived object (``remove``), halve it (``truncate``) or flip a bit in its middle (``flip``)."""
    log = ArchiveDisk(db).log
    data = bytearray(log.read_small(name) or b"")
    middle = len(data) // 2
    if how == "remove":
        log.remove(name)
    elif how == "truncate":
        log.write_small(name, bytes(data[:middle]))
    else:
        data[middle] ^= 1
        log.write_small(name, bytes(data))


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
