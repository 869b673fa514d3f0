"""Disks and links that stay slow in a whole cluster: their replicas move away, one after the other, under load."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from cluster.node.config import SlownessConfig
from tests.helpers.database import SimDatabase

SLOW = SlownessConfig(factor=10.0, after_s=5.0)
LATE_S = 0.04


def slow_disks(db: SimDatabase, names: list[str]) -> None:
    for name in names:
        profile = db.sim.nodes[name].disk.profile
        profile.sync_min_s = profile.sync_max_s = LATE_S


def database() -> SimDatabase:
    db = SimDatabase(4, slow=SLOW)
    db.rate = 60
    db.sim.run_for(3)
    return db


def replacements(db: SimDatabase) -> list[tuple[str, str]]:
    """What began and ended, in order, with the node that was left."""
    names = ("replacement-began", "replacement-done")
    return [(e["event"], e.get("lost", "")) for e in db.sim.events if e["event"] in names]


def test_replicas_leave_a_slow_disk_one_at_a_time() -> None:
    db = database()
    slow = db.leaders()[0].host.name
    slow_disks(db, [slow])
    db.sim.run_for(SLOW.after_s - 1)
    assert replacements(db) == [], "too early"
    db.sim.run_until(lambda: not any(r.spec.table for r in db.replicas(slow)), 60)
    told = replacements(db)
    assert told, "its replicas left"
    assert told == [("replacement-began", slow), ("replacement-done", "")] * (len(told) // 2)
    why = next(e["why"] for e in db.sim.events if e["event"] == "replacement-began")
    assert why.startswith("slow disk: 40.")
    assert [(r.name, r.result) for r in db.finish() if r.result != "ok"] == []


@pytest.mark.slow
@pytest.mark.parametrize("slowed", [lambda db: [n for n in db.nodes if n.startswith("storage")], lambda db: []])
def test_nobody_leaves_where_all_are_equally_slow(slowed: Callable[[SimDatabase], list[str]]) -> None:
    db = database()
    slow_disks(db, slowed(db))
    db.sim.run_for(3 * SLOW.after_s)
    assert replacements(db) == []


def test_a_follower_behind_a_slow_link_is_replaced() -> None:
    db = database()
    leader = db.leaders()[0]
    follower = next(m.node for m in leader.group.config.voters if m.node != leader.host.name)
    for ends in ((leader.host.name, follower), (follower, leader.host.name)):
        db.sim.network.shape(*ends, db.sim.network.default._replace(delay_s=LATE_S))
    db.sim.run_until(lambda: db.sim.count("replacement-done") >= 1, 30)
    began = next(e for e in db.sim.events if e["event"] == "replacement-began")
    assert (began["lost"], began["why"].split(":")[0]) == (follower, f"slow link {' to '.join(sorted(ends))}")
