"""A partition is split under load, and whatever fails at whichever step, no acknowledged write is lost."""

from __future__ import annotations

import pytest

from cluster.core.paxos.messages import DATA
from cluster.core.side import TXN, is_side
from cluster.core.transactions import Pending, pack_pending, record, record_key
from cluster.explore.database import TABLE
from cluster.node.config import Limits
from cluster.node.control.repair import GIVEN_UP_AFTER_S
from cluster.node.replicas import payload
from cluster.node.rpc import RpcError
from cluster.sim.disk import DiskProfile
from cluster.world import Space
from tests.helpers.database import SimDatabase
from tests.helpers.indexed import NAME, IndexedDatabase
from tests.helpers.pauses import Writers
from tests.helpers.programs import slow_except
from tests.helpers.splitting import acting, catalog, plan, split, until_retired


def loaded(seed: int) -> SimDatabase:
    db = SimDatabase(seed, partitions=1)
    db.rate = 15
    db.sim.run_for(1.5)
    return db


def judge(db: SimDatabase) -> None:
    db.rate = 0
    until_retired(db)
    assert [result.result for result in db.finish()] == ["ok"] * 3
    assert all(len({one["digest"] for one in digests}) == 1 for digests in db.digests().values())


def test_clients_notice_nothing_of_splits() -> None:
    db = loaded(1)
    first = split(db)
    second = split(db, group=first["right"])
    db.sim.run_for(0.5)
    parent = db.by_group()[first["group"]][0]
    last = [entry for entry in parent.group.decided(1, parent.applied) if entry.kind == DATA][-1]
    assert payload.split_of(payload.decode(last.payload)).slot == last.slot
    judge(db)
    table = catalog(db).tables[TABLE]
    assert table.groups == (first["left"], second["left"], second["right"])
    assert [one.parent.group for one in catalog(db).lineage(table)] == [first["group"], first["right"]]
    assert {op.status for op in db.history} <= {200, 400}
    assert db.sim.count("rebuild-began") == 0


def test_writes_pause_no_longer_than_for_a_hand_over_even_without_a_control_plane() -> None:
    db = SimDatabase(2, partitions=1)
    for node in db.sim.nodes.values():
        node.disk.profile = DiskProfile(0.0005, 0.002, 0.0)  # no stalls
    writers = Writers(db)
    leader = db.leaders()[0]
    db.sim.call(leader.host.name, "transfer", {"group": leader.spec.group})
    db.sim.run_for(1.5)
    hand_over_s = writers.longest_s()
    parent = db.leaders()[0]
    plan(db)
    db.sim.run_until(lambda: parent.inactive, 10)
    db.power_off(["autoadmin-a", "autoadmin-b", "autoadmin-c"])
    db.sim.run_for(1.0)
    assert parent.split is not None
    assert db.sim.count("partition-split") == 0
    assert writers.longest_s() <= hand_over_s + 0.005
    assert writers.failed == []


@pytest.mark.parametrize("victims", ["leader", "region"])
@pytest.mark.parametrize("step", slow_except(["copying", "proposed", "decided", "born"], "proposed"))
def test_a_power_cut_at_any_step_loses_nothing(step: str, victims: str) -> None:
    db = loaded(3)
    parent = db.leaders()[0]
    left = plan(db)["left"]
    reached = {
        "copying": lambda: parent.tap is not None,
        "proposed": lambda: parent.inactive and parent.proposer.idle and parent.group.last_slot > parent.applied,
        "decided": lambda: parent.split is not None,
        "born": lambda: parent.split is not None and parent.host.replicas[left].serving,
    }
    db.sim.run_until(reached[step], 10)
    names = [parent.host.name] if victims == "leader" else [host.name for host in db.hosts()]
    db.power_off(names)
    db.rate = 3
    db.sim.run_for(3)
    db.power_on(names)
    db.sim.run_for(3)
    judge(db)
    assert len(catalog(db).tables[TABLE].groups) == 2


def test_a_plan_that_was_given_up_cannot_split_later() -> None:
    db = SimDatabase(4, partitions=1)
    parent = db.leaders()[0]
    follower = next(one.host.name for one in db.by_group()[parent.spec.group] if one is not parent)
    plan(db)
    planned = catalog(db).splits[parent.spec.group].split
    db.power_off([follower])
    db.sim.run_until(lambda: db.sim.count("split-given-up") == 1, 20)
    db.power_on([follower])
    db.settle()
    state = acting(db).state
    late = state.world.spawn(state.rpc.call(db.leaders()[0].host.name, "split-now", planned), "late")
    db.sim.run_until(late.done, 5)
    assert late.result() is None
    split(db)


def test_a_child_takes_nothing_from_a_copy_that_a_restart_cut_short() -> None:
    db = SimDatabase(10, partitions=1)
    parent = db.leaders()[0]
    node, item = parent.host.name, b"\xee" * 20
    parent.proposer.hold(item, pack_pending(Pending("soon over", 1, True, None)))
    parent.host.touch(parent)
    right = plan(db)["right"]
    db.sim.run_until(lambda: parent.tap is not None, 5)
    db.sim.run_for(0.05)
    db.sim.crash(node, lose_unsynced=False)
    db.power_on([node])
    db.sim.run_until(lambda: db.sim.count("recovered", node=node) == 2, 5)
    (child,) = (replica for replica in db.replicas(node) if replica.spec.group == right)
    assert child.tree.get(TXN + item) is not None
    assert child.proposer.intents == {}


def test_a_split_never_fills_a_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    db = SimDatabase(8, partitions=1)
    host = db.leaders()[0].host
    monkeypatch.setattr(host.world.log, "space", lambda: Space(100 << 20, 1000 << 20))
    group = plan(db)["group"]
    db.sim.run_until(lambda: f"{host.name} has no room" in acting(db).splits.doing(catalog(db), group), 5)
    until_retired(db)
    assert catalog(db).tables[TABLE].groups == (group,)


def test_children_get_log_replicas_and_outlive_all_their_first_disks() -> None:
    db = loaded(9)
    split(db)
    db.rate = 1
    first = [replica.host.name for replica in db.by_group()[db.leaders()[0].spec.group]]
    for node in first:
        db.power_off([node])
        db.sim.run_until(lambda: sum(bool(leader.group.config.held()) for leader in db.leaders()) == 2, 10)
        db.power_on([node], wipe=True)
        db.until(db.whole, 30)
    judge(db)


def test_indexes_follow_splits_of_the_table_and_of_their_own() -> None:
    db = IndexedDatabase(5)
    db.rate = 10
    db.sim.run_for(1.5)
    for table in (NAME, f"{NAME}/by-g", f"{NAME}/by-h"):
        plan(db, table)
    db.sim.run_until(lambda: db.sim.count("partition-split") == 3, 10)
    db.sim.run_for(1)
    db.rate = 0
    until_retired(db)
    assert db.judge().result == "ok"
    assert db.refusals == {}
    with pytest.raises(RpcError, match="local indexes"):
        db.sim.call(acting(db).state.config.name, "split", {"table": NAME, "key": b"\x77" * 20})


def test_a_deleted_table_takes_its_splits_along() -> None:
    db = SimDatabase(6, partitions=1)
    plan(db, group=split(db)["left"])
    assert db.ask_control("DeleteTable", {"name": TABLE})
    db.until(lambda: list(db.by_group()) == ["system"], 20)
    assert catalog(db).splits == {}


def test_replicas_of_planned_children_that_are_not_made_yet_are_not_taken_for_lost() -> None:
    db = SimDatabase(4, partitions=1)
    rpc = db.leaders()[0].host.rpc
    create = rpc._methods.pop("create-replica")
    plan(db)
    planned = dict(catalog(db).groups)
    db.sim.run_for(GIVEN_UP_AFTER_S + 2)
    assert catalog(db).groups == planned
    rpc._methods["create-replica"] = create
    db.sim.run_until(lambda: db.sim.count("partition-split") == 1, 5)


@pytest.mark.parametrize(("age_s", "waits"), [(1, True), (3600, False)])
def test_the_record_of_a_transaction_from_before_splits_is_let_go_of_first(age_s: int, waits: bool) -> None:
    """Seed 7682: both children inherited it, and one kept it for ever."""
    db = SimDatabase(1, partitions=1)
    [leader] = db.leaders()

    def hold(row: bytes | None) -> None:
        leader.proposer.hold(record_key("t1"), row)
        leader.host.touch(leader)

    hold(pack_pending(record("t1", (leader.time.now_ms() - 1000 * age_s) * 1000)))
    plan(db)
    db.sim.run_for(3)
    assert db.sim.count("partition-split") == (not waits)
    if waits:
        hold(None)
        db.sim.run_until(lambda: db.sim.count("partition-split") == 1, 5)


def copying_slowly():
    db = SimDatabase(1, partitions=1, limits=Limits(scan_rows=2, copy_bytes_per_s=4000))
    db.rate = 60
    db.sim.run_for(4)
    parent, names = db.leaders()[0], plan(db)
    db.sim.run_until(lambda: parent.tap is not None, 10)
    db.sim.run_for(0.3)
    assert parent.host.world.pages.exists(f"{names['left']}~.db")
    return db, parent, [parent.host.replicas[names[side]] for side in ("left", "right")]


def test_writes_before_and_behind_the_cursor_of_a_copy_reach_the_children():
    db, parent, children = copying_slowly()
    copy, applied = db.nodes[parent.host.name].role.splits._copies[parent.spec.group], parent.applied
    db.sim.run_until(lambda: copy.ready, 60)
    assert parent.applied > applied + 20
    db.rate = 0
    db.sim.run_until(lambda: all(child.birth for child in children), 20)
    rows = [[row for row in db.sim.run(it.rows_all()) if not is_side(row[0])] for it in (parent, *children)]
    assert rows[0] == rows[1] + rows[2] != []
    judge(db)


def test_a_child_is_rebuilt_during_the_copy():
    """Both want the child's staging tree."""
    db, parent, (left, _) = copying_slowly()
    parent.host.transfer.rebuild(left, "test")
    db.sim.run_until(lambda: not left.damaged, 20)
    judge(db)
    assert [name for name in parent.host.world.pages.list() if "~" in name] == []
