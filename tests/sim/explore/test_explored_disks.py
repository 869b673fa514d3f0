"""What befalls disks in explored scenarios, and that the cluster survives it: each by a schedule made for it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults
from cluster.explore.play import ScenarioOutcome, play
from cluster.explore.scenario import LEADER, Action, Scenario
from cluster.store.memory import MemoryDisk
from cluster.world import DiskFailed

VICTIM = "storage-c1"


def rot(at: float, place: str, mode: str, then: str, target: str = VICTIM, count: int = 1) -> Action:
    options = {"place": place, "mode": mode, "count": count, "then": then, "seed": 7}
    return Action("bit-rot", at, 0.2, [target], options)


def played(*method: Action, on_end: Callable[[ExploredCluster, ExploredFaults], None] | None = None) -> ScenarioOutcome:
    # Four nodes: where one gives up a replica, another one can take it.
    scenario = Scenario(seed=3, storage=4, clients=2, rate=40.0, keys=12, safety_s=10.0, method=list(method))
    outcome = play(scenario, on_end=on_end)
    assert outcome.finding is None, outcome.finding
    return outcome


@pytest.mark.parametrize("mode", ["bit-flip", "chunk-copy", "old-chunk"])
def test_a_log_that_rots_is_found_at_the_restart_and_the_node_votes_no_more(mode: str) -> None:
    events = played(rot(3.0, "log", mode, "restart")).seen["events"]
    assert events["log-damage"] >= 1
    assert events["replica-quarantined"] >= 1
    assert events["replacement-done"] >= 1


def test_a_log_that_rots_is_mended_by_a_scrub_from_memory() -> None:
    events = played(rot(3.0, "log", "bit-flip", "scrub"), Action("power-off", 5.0, 0.3, [VICTIM])).seen["events"]
    assert events["log-damage"] >= 1
    assert events["log-renewed"] >= 1
    assert "replica-quarantined" not in events


@pytest.mark.parametrize("then", ["scrub", "restart"])
def test_a_btree_that_rots_is_rebuilt(then: str) -> None:
    events = played(rot(6.0, "btree", "bit-flip", then, count=3)).seen["events"]
    assert events["tree-damage"] >= 1
    assert events.get("rebuild-began", 0) + events["recovered"] >= 1
    assert "replica-quarantined" not in events


@pytest.mark.parametrize(
    ("kind", "options"),
    [
        ("disk-full", {}),
        ("disk-full", {"left-mib": 1}),
        ("disk-error", {"fails": "syncs"}),
        ("disk-error", {"fails": "writes"}),
        ("disk-error", {"once": True}),
        ("disk-read-only", {}),
    ],
)
def test_a_leader_whose_disk_takes_no_writes_hands_over_at_once_and_comes_back(kind: str, options: Any) -> None:
    told: list[dict[str, Any]] = []
    played(Action(kind, 3.0, 1.5, [LEADER], options), on_end=lambda cluster, faults: told.extend(cluster.sim.events))
    trouble = next(event for event in told if event["event"] == "disk-trouble")
    after = [event for event in told if event["t"] >= trouble["t"]]
    elected = next(event for event in after if event["event"] == "leader-elected")
    assert elected["node"] != trouble["node"]
    assert elected["t"] - trouble["t"] < 0.1  # a lease lasts 1.5 s
    assert any(event["event"] == "ready" and event["node"] == trouble["node"] for event in after)


def test_a_disk_that_cannot_be_read_during_a_rebuild_is_waited_for() -> None:
    """Seed 30: the failure escaped the task that rebuilds, and was taken for a bug."""
    rotten, unreadable = (
        rot(6.0, "btree", "bit-flip", "scrub"),
        Action("disk-error", 6.0001, 0.5, [VICTIM], {"fails": "reads"}),
    )
    events = played(rotten, unreadable).seen["events"]
    assert events["disk-trouble"] >= 1


def test_rows_outlive_a_time_in_which_no_disk_of_their_group_can_be_read() -> None:
    """Seed 5708: each replica took its B-tree for damaged and removed it, with the log trimmed and no peer left."""
    nodes = ["storage-a1", "storage-b1", "storage-c1"]
    method = [Action("power-off", 5.0, 0.1, nodes), Action("disk-error", 5.2, 6.0, nodes, {"fails": "reads"})]
    outcome = play(Scenario(seed=3, storage=3, rate=40.0, keys=200, small_limits=True, safety_s=12.0, method=method))
    assert outcome.finding is None, outcome.finding
    assert outcome.seen["events"]["disk-trouble"] >= len(nodes)
    assert "tree-damage" not in outcome.seen["events"]


def test_a_disk_is_lost_while_another_replica_is_off_but_not_before_a_lost_one_is_replaced() -> None:
    off = Action("power-off", 1.0, 3.0, ["storage-b1"])
    first, second = (Action("power-off", 1.5, 0.2, [name], {"wipe": True}) for name in (VICTIM, "storage-a1"))
    outcome = play(Scenario(seed=3, safety_s=4.0, method=[off, first, second]))
    assert outcome.finding is None
    assert [line.split()[1] for line in outcome.unplayed] == ["3"]


def test_rot_stays_on_one_node() -> None:
    outcome = played(rot(3.0, "log", "bit-flip", ""), rot(4.0, "log", "bit-flip", "restart", "storage-a1"))
    assert outcome.seen["faults"] == {"bit-rot": 2}
    assert outcome.seen["events"]["log-damage"] >= 2  # the second action meant another node, and met this one


@pytest.mark.parametrize("how", ["fail_reads", "fail_writes", "read_only"])
def test_a_failing_disk_works_again(how: str) -> None:
    disk = MemoryDisk()
    disk.pages.open("rows", create=True).write(0, b"old")

    def use() -> None:
        file = disk.pages.open("rows", create=True)
        assert file.read(0, 3) == b"old"
        file.write(3, b"new")

    setattr(disk, how, True)
    with pytest.raises(DiskFailed):
        use()
    disk.works()
    use()


def test_on_a_full_disk_what_is_there_can_be_written_anew() -> None:
    disk = MemoryDisk()
    file = disk.pages.open("rows", create=True)
    file.write(0, b"old")
    disk.fill()
    file.write(0, b"new")
    assert file.read(0, 3) == b"new"
    with pytest.raises(DiskFailed, match="no space"):
        file.write(1, b"new")
    disk.empty()
    file.write(1, b"new")


def test_what_a_failed_sync_lost_is_seen_until_the_cache_forgets_it_and_no_later_sync_saves_it() -> None:
    disk = MemoryDisk()
    file = disk.pages.open("rows", create=True)
    file.write(0, b"one")
    file.sync()
    file.write(3, b"two")
    disk.fail_one_sync = True
    with pytest.raises(DiskFailed, match="fdatasync"):
        file.sync()
    again = disk.pages.open("rows", create=False)
    again.write(6, b"three")
    again.sync()
    assert again.read(0, 11) == b"onetwothree"
    assert disk.pages.contents["rows"].synced_end == 3
    again.drop_cache()
    assert again.read(0, 11) == b"one\0\0\0three"
