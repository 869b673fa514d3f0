"""The cluster observer reports no loss of redundancy while a healthy cluster does planned work."""

from __future__ import annotations

from copy import deepcopy

import pytest

from cluster.api import OPERATIONS
from cluster.explore.database import TABLE
from cluster.gameday.watch import POLL_S, WATCHED, Memory
from loadgen.dynamodb.schema import table_body
from tests.helpers.database import SimDatabase
from tests.helpers.splitting import acting

STEP_S = 0.001


def shortages(db: SimDatabase, until_event: str) -> set[str]:
    """Every reason for a lack of redundancy that a poll would give, whichever millisecond it fell into."""
    roles = {config.name: config.role for config in db.configs if config.role in WATCHED}
    memory, found, seen = Memory(), set(), db.sim.count(until_event)
    for _ in range(20):
        ended = db.sim.count(until_event) > seen
        for step in range(round(POLL_S / STEP_S)):
            answers = {name: {"replicas": db.nodes[name].role.services.status()} for name in roles}
            view = (deepcopy(memory) if step else memory).digest(answers, roles)
            found |= {group.why for group in view.groups if not group.full}
            db.sim.run_for(STEP_S)
        if ended:
            return found
    raise AssertionError(f"no event {until_event}")


@pytest.mark.parametrize("ends_with", ["table-active", "partition-split", "replica-destroyed"])
def test_no_poll_finds_a_shortage_during_a_creation_a_split_or_a_drain(ends_with: str) -> None:
    db = SimDatabase(3, partitions=2)
    db.settle()
    db.sim.run_for(2)
    table = OPERATIONS["CreateTable"].check(table_body(db.profile, "other", 2))
    method, params = {
        "table-active": ("control", ("CreateTable", table)),
        "partition-split": ("split", {"table": TABLE}),
        "replica-destroyed": ("drain", {"nodes": [db.leaders()[0].host.name]}),
    }[ends_with]
    db.sim.ask(acting(db).state.config.name, method, params, 5.0)
    assert shortages(db, ends_with) == set()
