"""A group may move while its table is still being made, as when an added node is slow to take its first replica."""

from __future__ import annotations

from typing import Any

from cluster.api import OPERATIONS
from cluster.node.rpc import Responder
from loadgen.dynamodb.schema import table_body
from tests.helpers.database import MIXED, SimDatabase


def test_no_replica_begins_with_another_configuration_than_its_group() -> None:
    db = SimDatabase(8, partitions=1)
    planned: dict[str, set[str]] = {}

    def refuse(sender: str, plan: list[Any], responder: Responder) -> None:
        planned.setdefault(plan[2], set()).add(str(plan[-1]))
        responder.refuse("stale-plan")

    db.nodes["storage-b2"].rpc.register("create-replica", refuse)
    assert db.ask_control("CreateTable", OPERATIONS["CreateTable"].check(table_body(MIXED, "late", 1)))
    db.sim.run_until(lambda: bool(planned), 5)
    acting = next(name for name, node in db.nodes.items() if node.status().get("acting"))
    db.sim.call(acting, "drain", {"nodes": ["storage-c2"]})
    db.sim.run_until(lambda: db.sim.count("replacement-done") > 0, 20)
    db.sim.run_for(2)
    assert {len(configurations) for configurations in planned.values()} == {1}
