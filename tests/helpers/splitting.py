"""Splitting partitions of a simulated database, and looking at what came of it."""

from __future__ import annotations

from typing import Any

from cluster.explore.database import TABLE
from cluster.node.control.catalog import Catalog
from cluster.node.rpc import RpcError
from tests.helpers.database import SimDatabase


def acting(db: SimDatabase) -> Any:
    """The control plane on the node that acts, once one does."""

    def found() -> list[Any]:
        admins = [getattr(db.nodes[name].role, "admin", None) for name in db.sim.running() if name in db.nodes]
        return [admin for admin in admins if admin is not None and admin.state.catalog is not None]

    if not found():
        db.sim.run_until(lambda: bool(found()), 20)
    return found()[0]


def catalog(db: SimDatabase) -> Catalog:
    found: Catalog = acting(db).state.catalog
    return found


def plan(db: SimDatabase, table: str = TABLE, **what: Any) -> dict[str, str]:
    """Have a split planned as soon as nothing is in its way; the names of the three groups."""
    deadline = db.sim.now + 20
    while True:
        try:
            return dict(db.sim.call(acting(db).state.config.name, "split", {"table": table, **what}))
        except RpcError:
            if db.sim.now > deadline:
                raise
        db.sim.run_for(0.2)


def split(db: SimDatabase, table: str = TABLE, **what: Any) -> dict[str, str]:
    """The same, until the catalog has the children in their parent's place."""
    names = plan(db, table, **what)
    db.sim.run_until(lambda: db.sim.count("partition-split", group=names["group"]) > 0, 20)
    return names


def until_retired(db: SimDatabase, limit_s: float = 40) -> None:
    """Until no split is under way, and nodes hold nothing of one."""
    db.until(lambda: not catalog(db).splitting() and db.by_group().keys() <= catalog(db).groups.keys(), limit_s)
