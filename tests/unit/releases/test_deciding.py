"""The decisions of a deployment, on a made-up cluster of one group."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from blackstart.nodes import NodeRef
from chaos.errors import FileProblems
from chaos.playbook.load import parse
from cluster.gameday.releases.decide import Observation, begin, decide, finish, take_over
from cluster.gameday.releases.health import Health
from cluster.gameday.releases.ledger import Ledger, Superseded
from cluster.gameday.releases.plan import Deployment, RollbackLimits, waves_of
from cluster.gameday.releases.signals import WINDOW_S, Signals
from cluster.runtime.releases import Release

NODES = [NodeRef(f"{role}-{az}", role, az, f"{az}1", "") for az in "abc" for role in ("router", "storage")]
VOTERS = ["storage-a", "storage-b", "storage-c"]
LIMITS = RollbackLimits(0.005, 0.25)


def health(*off: str) -> Health:
    def said(node: NodeRef) -> dict[str, Any]:
        replica = {"group": "g", "leader": node.az == "c", "voters": VOTERS, "joint": False, "commit": 0, "acked": {}}
        return {"role": node.role, "uptime_s": 9, "replicas": [replica] if node.name in VOTERS else []}

    return Health({node.name: None if node.name in off else said(node) for node in NODES}, off)


def deployment(number: int = 1) -> Deployment:
    previous = {node.name: Release("old", 1) for node in NODES}
    waves = waves_of(NODES, {}, "rack", 3, 3)
    return Deployment(
        number=number, release=Release("new", 1), previous=previous, waves=waves, limits=LIMITS, patience_s=20
    )


def go(it: Deployment, seconds: int, *off: str, **seen: Any) -> list[list[str]]:
    """The batches that it changes in so many looks, a second apart."""
    batches = []
    for _ in range(seconds):
        if it.under_way and (batch := decide(it, Observation(1.0, health(*off), **seen))):
            begin(it, batch)
            finish(it)
            batches.append(batch)
    return batches


def test_one_node_then_its_zone_then_the_others_with_time_between() -> None:
    it = deployment()
    assert go(it, 3) == [["storage-a"]]
    assert go(it, 3) == [["router-a"]]
    assert go(it, 6) == [["router-b", "storage-b"], ["router-c", "storage-c"]]
    assert it.state == "rolling", "the last zone bakes, too"
    go(it, 1)
    assert it.state == "done"


def test_a_paused_deployment_stands_still_but_heeds_alarms() -> None:
    it = deployment()
    go(it, 4)
    assert (go(it, 99, order="pause"), it.state) == ([], "paused")
    assert go(it, 1, order="pause", alarms=["cfa-zone-a"]) == [["router-a"]]
    assert (go(it, 9), it.state) == ([["storage-a"]], "rolled-back"), "though the alarm has cleared"


def test_it_does_not_begin_during_an_alarm_and_gives_up_in_the_end() -> None:
    it = deployment()
    assert (go(it, 30, alarms=["cfa-zone-a"]), it.state) == ([], "rolled-back")
    assert "spent 20 s waiting: the alarm cfa-zone-a is on" in it.says()


def test_time_in_which_a_node_is_away_is_no_baking() -> None:
    it = deployment()
    go(it, 1)
    assert go(it, 10, "storage-b") + go(it, 2) == []


def test_a_rollback_never_takes_a_quorum_away() -> None:
    it = deployment()
    go(it, 4)
    assert go(it, 10, "storage-b", order="abort") == [["router-a"]]
    assert "g would have no quorum without storage-a" in it.doing
    assert (go(it, 30, "storage-b"), it.state) == ([], "stuck")


def test_a_node_that_dies_of_the_release_takes_it_back_and_goes_first() -> None:
    it = deployment()
    go(it, 7)
    assert (go(it, 5, "storage-a", under_fault=["storage-a"]), it.state) == ([], "rolling")
    assert go(it, 1, "storage-a") == [["storage-a"]]
    assert "storage-a ended by itself" in it.says()


def test_a_batch_that_a_dead_deployer_had_in_hand_is_changed_again() -> None:
    it = deployment()
    begin(it, ["storage-a"])
    assert (go(it, 1, "storage-a"), it.state) == ([["storage-a"]], "rolling")


def test_a_plan_that_replaced_an_unfinished_one_takes_that_back_too() -> None:
    before, it = deployment(), deployment(2)
    go(before, 4)
    it.previous |= dict.fromkeys(before.changed, before.release)
    take_over(it, before)
    assert go(it, 5, order="abort") == [["router-a"], ["storage-a"]]
    assert it.previous == before.previous


@pytest.mark.parametrize(
    ("said", "kind"),
    [
        ({"answers": {"200": 196, "500": 4}}, "errors"),
        ({"answers": {"200": 5, "500": 2}}, None),
        ({"answers": {"200": 9999, "503": 9, "400": 999}}, None),
        ({"malformed": 1}, "unreadable"),
    ],
)
def test_limits_hold_for_each_router_and_for_a_while(said: dict[str, Any], kind: str | None) -> None:
    signals = Signals(LIMITS)
    signals.take(0, {"a": {"latency": []}, "b": {"answers": {"500": 99}}})
    signals.take(1, {"a": said, "b": {"answers": {"200": 100_000, "500": 99}}})
    assert getattr(signals.breach(), "kind", None) == kind
    signals.take(2 + WINDOW_S, {"a": said})
    assert signals.breach() is None


@pytest.mark.parametrize(
    ("quick", "slow", "kind"),
    [(25, (3, 3, 3, 3), "latency"), (250, (3, 3, 3, 3), None), (25, (0, 40, 20, 0), None)],
    ids=["lasting", "rare", "one stall"],
)
def test_latency_counts_where_it_is_common_and_lasts(quick: int, slow: tuple[int, ...], kind: str | None) -> None:
    signals = Signals(LIMITS)
    for look in range(len(slow) + 1):
        signals.take(look, {"a": {"latency": [(0.1, quick * look), (0.25, sum(slow[:look]))]}})
    assert getattr(signals.breach(), "kind", None) == kind


def test_an_older_plan_loses_its_turn_whenever_a_newer_one_begins(tmp_path: Path) -> None:
    ledger = Ledger(tmp_path)
    older, newer = deployment(ledger.draw_number()), deployment(Ledger(tmp_path).draw_number())
    for it in (older, newer):
        with ledger.turn(it.number):
            ledger.write(it)
    with pytest.raises(Superseded), ledger.turn(older.number):
        ledger.write(older)
    assert ledger.read() == newer


def test_one_process_drives_and_an_abort_is_final(tmp_path: Path) -> None:
    ledger = Ledger(tmp_path)
    with ledger.driving(1) as first, ledger.driving(1) as second:
        assert (first, second) == (True, False)
    ledger.give(1, "abort")
    ledger.give(1, "go")
    assert (ledger.order(1), ledger.order(2)) == ("abort", "go")


@pytest.mark.parametrize(("after", "said"), [("a", "would never begin"), ("b", "no deployment has that name")])
def test_a_playbook_cannot_wait_for_ever(after: str, said: str) -> None:
    action = f"{{name: a, action: deploy, targets: all, with: {{after: {after}}}}}"
    with pytest.raises(FileProblems, match=said):
        parse(f"title: t\ntargets: {{all: {{select: all}}}}\nmethod: [{action}]", "x")
