"""On a crowded machine a leader lets the writes of several gather; it keeps nobody waiting who gains nothing by it."""

from __future__ import annotations

from itertools import pairwise

import msgspec
import pytest

from cluster.explore.database import ITEM_BYTES, TABLE
from cluster.node.replicas.linger import LINGER_S_MAX, linger_s
from loadgen.dynamodb.plan import PlannedOperation, key_name
from loadgen.dynamodb.translate import API, body_of
from tests.helpers.database import SimDatabase

CROWDED_S = 0.001
PUTS = 20


class Burst:
    """Some writers in closed loops on one partition, played until each has had its last answer."""

    def __init__(self, writers: int, core_wait_s: float) -> None:
        self.db = db = SimDatabase(7, partitions=1)
        db.sim.run_for(1)
        db.sim.core_wait_s = core_wait_s
        [self.leader] = db.leaders()
        self.proposed_at: list[float] = []
        self._watch()
        began = db.sim.now
        tasks = [db.clients[0].world.spawn(self._write(key_name(each)), "writer") for each in range(writers)]
        db.sim.run_until(lambda: all(task.done() for task in tasks), 10)
        self.took_s = db.sim.now - began

    def _watch(self) -> None:
        proposed = self.leader.proposer.proposed

        def noted(*entry) -> None:
            self.proposed_at.append(self.leader.host.world.now())
            proposed(*entry)

        self.leader.proposer.proposed = noted

    async def _write(self, key: str) -> None:
        for number in range(PUTS):
            body = msgspec.json.decode(body_of(PlannedOperation("put", TABLE, key, f"v{number}", None), ITEM_BYTES))
            assert (await self.db.clients[0].carry_out(API["put"], body))[0] == 200


def test_entries_of_several_writers_keep_their_distance_only_where_cores_are_scarce() -> None:
    crowded, spare = Burst(8, CROWDED_S), Burst(8, 0.0)
    gaps = [later - earlier for earlier, later in pairwise(crowded.proposed_at)]
    assert min(gaps[1:]) == pytest.approx(linger_s(CROWDED_S)), "the first writer seemed to be alone"
    assert len(crowded.proposed_at) <= PUTS + 2
    assert len(spare.proposed_at) > 2 * PUTS
    assert spare.took_s < crowded.took_s / 2


def test_a_lone_writer_never_waits() -> None:
    assert Burst(1, CROWDED_S).took_s == Burst(1, 0.0).took_s


def test_the_last_commit_of_a_burst_reaches_the_followers_at_once() -> None:
    burst = Burst(8, CROWDED_S)
    replicas = burst.db.by_group()[burst.leader.spec.group]
    burst.db.sim.run_until(lambda: all(replica.applied == burst.leader.applied for replica in replicas), 0.005)


@pytest.mark.parametrize(("core_wait_s", "expected_s"), [(0.0, 0.0), (0.00005, 0.0), (0.0005, 0.01), (5, LINGER_S_MAX)])
def test_the_time_follows_the_wait_for_a_core_within_bounds(core_wait_s: float, expected_s: float) -> None:
    assert linger_s(core_wait_s) == pytest.approx(expected_s)
