"""The archive of a child begins with a pointer to its parent's, which scrubs and recoveries follow."""

from __future__ import annotations

import pytest

from cluster.explore.database import TABLE
from cluster.explore.recovering import CONTROL, STORAGE, begin, finish, inventory, lose
from cluster.gameday.evidence.scrub import ScrubTarget, partitions, scrub_one
from cluster.gameday.simulated.scrub import SimCalls, SimReader
from cluster.gameday.watch import placement
from cluster.node.archive.holes import LACKING_MAX_S, Holes
from cluster.node.config import ScrubConfig
from cluster.node.replicas.replica import Replica
from cluster.sim.deploy import peers
from reports.rundir import ScrubGroup
from tests.helpers.database import SimDatabase
from tests.helpers.programs import slow_except
from tests.helpers.splitting import acting, catalog, split, until_retired
from tests.sim.test_recovery import ARCHIVED_S, forget, rows

pytestmark = pytest.mark.long


def twice_split(seed: int) -> SimDatabase:
    """The archived catalog knows the table, and nothing of its splits yet."""
    db = SimDatabase(seed, partitions=1, nodes=peers(archive=True))
    db.rate = 3
    db.sim.run_for(ARCHIVED_S)
    split(db, group=split(db)["left"])
    db.sim.run_for(1)
    db.rate = 0
    return db


def scrubbed(db: SimDatabase) -> list[ScrubGroup]:
    roles = {config.name: config.role for config in db.configs}
    target = ScrubTarget(db.configs[0].cluster, roles, {}, SimReader(db.sim))
    return [db.sim.run(scrub_one(SimCalls(db.sim), target, part), 99) for part in partitions(placement(db.sim, roles))]


@pytest.mark.parametrize("roles", [(STORAGE, CONTROL), (CONTROL,)])
@pytest.mark.parametrize("catalog_knows", slow_except([True, False], False))
def test_a_recovery_follows_splits(roles: tuple[str, ...], catalog_knows: bool) -> None:
    db = twice_split(1)
    if not catalog_knows:
        lose(db, CONTROL)
    db.sim.run_for(ARCHIVED_S)
    before = rows(db)
    lose(db, *roles)
    found = inventory(db)
    assert sorted(len(one.ancestors) for one in found.found) == [1, 2, 2]
    assert not found.lost()
    begin(db, found, *roles)
    finish(db)
    until_retired(db)
    db.settle()
    assert rows(db) == before
    split(db)
    until_retired(db)
    assert all(check.result == "ok" for check in db.finish())


def test_the_scrub_and_a_recovery_say_what_is_missing_of_an_ancestor() -> None:
    db = twice_split(2)
    until_retired(db)
    for group in scrubbed(db):
        assert group.reference is not None
        assert {replica.digest for replica in group.replicas} == {group.reference.digest}
    place, _ = inventory(db).found[0].logs[0]
    forget(db, place, 1)
    for group in scrubbed(db):
        assert group.reference is not None
        assert f"its parent {place.group}" in group.reference.problems[0]
    assert [(group, lost.first) for _, group, lost in inventory(db).lost()] == [(place.group, 1)]
    assert [source.length for source in inventory(db).sources(past_gaps=False).values()] == [0, 0, 0]


def test_a_parent_stays_until_it_is_archived() -> None:
    db = SimDatabase(3, partitions=1, nodes=peers(archive=True))
    db.power_off(["archive"])
    parent = split(db)["group"]
    db.sim.run_for(15)
    assert parent in catalog(db).groups
    db.power_on(["archive"])
    until_retired(db)
    archived = [e["group"] for e in db.sim.events if e["event"] == "archived" and e["group"] != "system"]
    assert archived[0] == parent


def split_while_the_archive_is_away(seed: int) -> tuple[SimDatabase, dict[str, str]]:
    """No replica of the parent has its first entries any more."""
    db = SimDatabase(seed, partitions=1, nodes=peers(archive=True))
    db.power_off(["archive"])
    db.rate = 10
    db.sim.run_for(1)
    names = split(db)
    db.sim.run_for(2)
    db.settle()
    let_go(db.by_group()[names["group"]])
    return db, names


def let_go(replicas: list[Replica]) -> None:
    for replica in replicas:
        replica.group.trim(replica.applied - 1)
        assert replica.group.first_slot > 1


def test_log_that_every_replica_lacks_is_not_waited_for() -> None:
    """Seeds 5350 and 6724: restores hung for a wait in the parent and another in each child."""
    db, names = split_while_the_archive_is_away(5)
    let_go(db.by_group()[names["left"]])
    db.power_on(["archive"])
    db.until(lambda: db.sim.count("archive-restarted") == 2, LACKING_MAX_S / 2)


def test_a_child_that_lacks_log_like_its_parent_is_not_as_patient_once_more(monkeypatch: pytest.MonkeyPatch) -> None:
    """Among replicas that do not say what they lack."""
    monkeypatch.setattr(Holes, "_on_lacks", lambda self, sender, params, responder: responder.refuse("no-method"))
    db, names = split_while_the_archive_is_away(5)
    let_go(db.by_group()[names["left"]])
    db.power_on(["archive"])
    db.until(lambda: db.sim.count("archive-restarted") == 2, 60)
    parent, child = [event for event in db.sim.events if event["event"] == "archive-restarted"]
    assert (parent["group"], child["group"]) == (names["group"], names["left"])
    assert parent["t"] > LACKING_MAX_S
    assert child["t"] - parent["t"] < LACKING_MAX_S / 2


def test_followers_of_a_child_get_their_turn_however_long_its_parent_took() -> None:
    db, names = split_while_the_archive_is_away(5)
    let_go([replica for replica in db.by_group()[names["left"]] if replica.leading])
    db.power_on(["archive"])
    db.until(lambda: db.sim.count("archived", group=names["left"]) > 0, 60)
    db.sim.run_for(LACKING_MAX_S)
    assert [event["group"] for event in db.sim.events if event["event"] == "archive-restarted"] == [names["group"]]


def test_a_follower_uploads_the_open_segment_of_an_idle_group_whose_leader_lacks_it() -> None:
    db = SimDatabase(1, partitions=1, nodes=peers(archive=True))
    db.rate = 5
    db.sim.run_for(1)
    db.rate = 0
    db.sim.run_for(0.5)
    (leader,) = db.leaders()
    let_go([leader])
    db.until(lambda: db.sim.count("archived", group=leader.spec.group) > 0, LACKING_MAX_S)
    assert not db.sim.count("archive-restarted")


def test_the_count_of_items_stays_the_same() -> None:
    db = SimDatabase(4, partitions=1, scrub=ScrubConfig(bytes_per_s=1 << 20, every_s=1))
    db.rate = 15
    db.sim.run_for(2)
    db.rate = 0
    db.sim.run_for(4)
    items = len(rows(db))
    split(db)
    for _ in range(24):
        told = db.sim.call(acting(db).state.config.name, "control", ("DescribeTable", {"name": TABLE}))
        assert told["description"]["ItemCount"] == items
        db.sim.run_for(0.5)
