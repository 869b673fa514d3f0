"""The properties of repair and cost: each passes a small scenario, and fails it with a bug."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cluster.explore.plants import planted
from cluster.explore.play import play
from cluster.explore.scenario import ARCHIVE, HIT, Action, Scenario, Trigger
from cluster.node.replicas.transfer import Transfer

CALM = Scenario(seed=3, clients=1, rate=10.0, safety_s=3.0, preloaded=True)
A = ["storage-a1"]
SHORT_LOG = {"tail_step_bytes": 300, "tail_steps": 1, "checkpoint_s": 0.2, "checkpoint_log_bytes": 500}
WRITING = replace(CALM, ops={"put": 1.0}, knobs=SHORT_LOG | {"snapshot_rows": 1})
CASES = {
    "unreadable-means-damaged": ("false-damage", replace(
        CALM, scrub_bytes_per_s=1 << 20, method=[Action("disk-error", 0.5, 2, A, {"fails": "reads"})],
        partitions=2, knobs={"open_trees": 1, "cache_bytes": 300, "flush_after_s": 0.1},
    )),
    "ignore-lower-incarnation": ("quiet", replace(
        CALM, method=[Action("clock-skew", 0.5, 0, A, {"stays": True, "by": 600, "direction": "back"}),
                      Action("power-off", 1, 0.1, A, {"wipe": True})],
    )),
    "wait-for-lost-log": ("archive-lag", replace(
        WRITING, archive=True, small_limits=True, rate=50.0, method=[Action("power-off", 0.1, 9, [ARCHIVE])],
    )),
    "unpinned-snapshot": ("one-copy", replace(
        WRITING, keys=20, delay_s=0.03, steady_load=True, rate=25.0, method=[Action("power-off", 0.1, 9, A)],
    )),
    "scrub-ignores-rate": ("scrub-rate", replace(WRITING, scrub_bytes_per_s=100, delay_s=0.03, rate=30.0)),
    "stale-on-any-change": ("interference", replace(
        CALM, unrelated=[Action("pause", 0, 3, ["memds-a"]), Action("make-table", 0, 0, [], {"pick": 0})],
    )),
}  # fmt: skip


@pytest.mark.parametrize("bug", CASES)
def test_a_property_fails_only_with_its_bug(bug):
    prop, scenario = CASES[bug]
    assert play(scenario).finding is None
    assert play(scenario, planted(bug)).finding.prop == prop


def test_an_abandoned_snapshot_is_released(monkeypatch):
    """Its receiver loses power, and then its group is split and retired."""
    method = [
        Action("power-off", 0.1, 4.5, A),
        Action("power-off", 0.1, 0.1, [HIT], when=Trigger("call:snapshot-read")),
        Action("split", 7, 1, [], {"of": 0, "again": False, "after_s": 0, "off": ""}),
    ]
    scenario = replace(WRITING, splits=True, leak_check=True, retries=20, safety_s=8.0, method=method)
    assert play(scenario).finding is None
    monkeypatch.setattr(Transfer, "_close_when_idle", lambda self, number: None)
    assert play(scenario).finding.prop == "leaks"


def test_a_transaction_whose_items_exceed_the_row_cache_is_answered():
    """Loading one item used to evict another, for ever."""
    knobs, ops = {"cache_bytes": 1, "flush_after_s": 0.1}, {"twrite": 1.0, "tread": 1.0}
    outcome = play(replace(CALM, transactions="bank", ops=ops, safety_s=1.0, knobs=knobs))
    assert outcome.finding is None
    assert outcome.seen["answers"]["tread ok"]


def test_a_new_replica_of_a_split_child_is_rebuilt_from_members_that_it_learns_of_later():
    """With one entry in a message, it applies the child's first entry before the one that names the members."""
    split = Action("split", 1.2, 1, [], {"of": 0, "again": False, "after_s": 0, "off": ""})
    knobs = {"message_bytes": 1, "window_bytes": 1, "parent_linger_s": 0.1}
    method = [split, Action("power-off", 2.9, 0.05, A, {"wipe": True})]
    outcome = play(replace(CALM, splits=True, delay_s=0.005, knobs=knobs, method=method))
    assert outcome.finding is None
    assert outcome.seen["probes"]["split-child-without-copy"]
