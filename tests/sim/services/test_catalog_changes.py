"""No change of the catalog undoes another one that was committed after it had read."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from cluster.api import OPERATIONS
from cluster.explore.database import TABLE
from cluster.node.control.autoadmin import AutoAdmin
from cluster.node.control.catalog import SYSTEM_GROUP
from cluster.node.control.node import ControlPlaneNode
from tests.helpers.database import SimDatabase


@pytest.fixture
def db() -> SimDatabase:
    database = SimDatabase(3, partitions=1)
    database.rate = 0.0
    database.sim.run_for(1)
    return database


def leading(db: SimDatabase) -> AutoAdmin:
    roles = [node.role for node in db.nodes.values() if isinstance(node.role, ControlPlaneNode)]
    (leader,) = [role for role in roles if role.host.replicas[SYSTEM_GROUP].serving]
    return leader.admin


async def tag(db: SimDatabase, admin: AutoAdmin, key: str, value: str = "") -> Any:
    request = {"name": TABLE, "arn": "", "tags": {key: value}}
    return await db.sim.call_async(admin.state.config.name, "control", ("TagResource", request))


def hand_over(db: SimDatabase, **to: int) -> None:
    db.sim.call(leading(db).state.config.name, "transfer", {"group": SYSTEM_GROUP, **to})
    db.sim.run_for(1)


def test_a_drain_that_follows_an_undrain_at_once_is_kept(db: SimDatabase) -> None:
    state = leading(db).state
    node = state.acting().groups[state.acting().tables[TABLE].groups[0]].members[0].node
    db.sim.call(state.config.name, "drain", {"nodes": [node]})
    db.sim.run_for(3)
    db.sim.ask(state.config.name, "drain", {"nodes": [node], "undo": True})
    assert node in db.sim.call(state.config.name, "drain", {"nodes": [node]})["drained"]
    db.sim.run_for(1)
    assert state.acting().drained == [node]


def test_a_leader_whose_loop_missed_another_term_does_not_write_from_its_old_catalog(db: SimDatabase) -> None:
    first = leading(db)
    db.sim.run(first._turn.acquire())  # as when its pass waits for a node that does not answer
    hand_over(db)
    db.sim.run(tag(db, leading(db), "between"))
    hand_over(db, to=first.state.host.replicas[SYSTEM_GROUP].spec.replica)
    db.sim.run(asyncio.wait([db.sim.loop.create_task(tag(db, first, "early"))]))
    first._turn.release()
    db.sim.run_for(1)
    db.sim.run(tag(db, first, "after"))
    assert {"between", "after"} <= set(first.state.acting().tables[TABLE].tags)


def test_clients_that_change_a_table_without_a_pause_do_not_starve_its_index_or_its_stream(db: SimDatabase) -> None:
    admin = leading(db)

    async def tag_for_ever(key: str) -> None:
        while True:
            await tag(db, admin, key, str(db.sim.now))

    def update(**members: Any) -> None:
        request = OPERATIONS["UpdateTable"].check({"TableName": TABLE, **members})
        db.sim.call(admin.state.config.name, "control", ("UpdateTable", request))

    taggers = [db.sim.loop.create_task(tag_for_ever(key)) for key in "abc"]
    update(StreamSpecification={"StreamEnabled": True, "StreamViewType": "KEYS_ONLY"})
    db.sim.run_until(lambda: db.sim.count("table-updated"), 3)
    key = [{"AttributeName": "by", "KeyType": "HASH"}]
    index = {"IndexName": "later", "KeySchema": key, "Projection": {"ProjectionType": "ALL"}}
    update(
        AttributeDefinitions=[{"AttributeName": "by", "AttributeType": "S"}],
        GlobalSecondaryIndexUpdates=[{"Create": index}],
    )
    db.sim.run_until(lambda: db.sim.count("index-active"), 5)
    assert all(tagger.cancel() for tagger in taggers)
