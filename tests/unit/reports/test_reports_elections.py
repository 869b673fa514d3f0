"""Changes of leaders in the report: each with the reason that the nodes gave, and needless ones marked."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from cluster.core.paxos import causes
from cluster.gameday.reports.elections import by_cause, elections, in_words
from cluster.gameday.reports.partitions import PartitionRange
from cluster.gameday.reports.replacements import replacements
from reports.rundir import Election, Event, FaultRecord, Recovery, read_node_events

DARK = FaultRecord(name="dark", kind="power-off", targets=["b1"], injected_s=10.0, healed_s=30.0)
PLACES = {"g": PartitionRange("g", "load", 2, b"\x80", b"")}


def elected(t: float, node: str, number: int, why: str, *nodes: str) -> Event:
    return {"t": t, "event": "leader-elected", "group": "g", "node": node, "round": number, "why": why, "nodes": nodes}


def stopped(t: float, node: str, number: int, why: str, *nodes: str) -> Event:
    return elected(t, node, number, why, *nodes) | {"event": "leader-stopped"}


def told(*said: Event, whole_after_heal_s: float = 0.0) -> list[Election]:
    first = elected(1, "b1", 1, causes.CALLED)
    found = elections([first, *said], PLACES, [DARK], [Recovery(fault="dark", whole_after_heal_s=whole_after_heal_s)])
    assert found is not None
    return found


@pytest.mark.parametrize(
    ("t", "after_s", "needless"), [(12, 0, False), (9, 0, True), (34, 0, False), (40, 0, True), (40, 9, False)]
)
def test_a_lease_that_ran_out_needs_a_fault_to_explain_it(t: float, after_s: float, needless: bool) -> None:
    (one,) = told(elected(t, "a1", 2, causes.SILENT, "b1"), whole_after_heal_s=after_s)
    assert (one.partition, one.source, one.target, one.why) == ("load/2", "b1", "a1", causes.SILENT)
    assert (one.needless, one.fault) == (needless, "" if needless else "dark")


def test_a_fault_elsewhere_explains_nothing() -> None:
    _, second = told(elected(12, "a1", 2, causes.SILENT, "b1"), elected(15, "c1", 3, causes.SILENT, "a1"))
    assert second.needless


def test_a_hand_over_has_the_reason_of_the_one_who_gave() -> None:
    (one,) = told(stopped(9, "b1", 1, causes.DRAIN), elected(9.01, "a1", 2, causes.HANDED_OVER, "b1"))
    assert (one.why, one.needless) == (causes.DRAIN, False)
    (lost,) = told(stopped(12, "b1", 1, causes.LEASE_LOST, "a1", "c1"), elected(13, "a1", 4, causes.LEFT, "b1"))
    assert in_words(lost) == "the leader could not renew its lease: a1 and c1 did not answer"


def test_they_are_counted_by_cause() -> None:
    found = told(elected(12, "a1", 2, causes.SILENT, "b1"), stopped(20, "a1", 2, causes.SPREAD),
                 elected(20, "c1", 3, causes.HANDED_OVER), elected(50, "a1", 4, causes.SILENT, "c1"))  # fmt: skip
    assert [(cause["count"], cause["needless"]) for cause in by_cause(found)] == [(2, 1), (1, 0)]


def test_nodes_that_did_not_say_why_are_not_explained() -> None:
    old = [{"t": 1.0, "event": "leader-elected", "group": "g", "node": "a", "round": 1, "slot": 1}]
    assert elections(old, PLACES, [], []) is None


def test_replaced_replicas_are_told_with_the_reason() -> None:
    about = {"group": "g", "lost": "b1", "successor": "b2", "successor_replica": 7}
    began = [{"t": t, "event": "replacement-began", **about, "successor_replica": n} for t, n in ((5.0, 7), (9.0, 8))]
    began[0]["why"] = "slow disk: 50.0 ms, its peers 2.0 ms"
    done = {"t": 8.0, "event": "replacement-done", "group": "g", "replica": 7}
    first, second = replacements([*began, done], PLACES)
    assert (first.partition, first.source, first.target, first.done_s) == ("load/2", "b1", "b2", 8.0)
    assert (first.why[:9], second.why, second.done_s) == ("slow disk", "", None)


def test_events_of_nodes_have_the_runs_time(tmp_path: Path) -> None:
    """Those of real nodes by the boot clock, which they share; a torn line is left out."""

    def line(**fields: Any) -> str:
        return json.dumps({"event": "leader-elected", **fields}) + "\n"

    (tmp_path / "a.jsonl").write_text(
        line(boot=105.0, node="a") + line(boot=1.0, event="ready") + '{"event":"leader-elec'
    )
    (tmp_path / "simulation.jsonl").write_text(line(boot=7000.0, t=2.0, node="b"))
    found = read_node_events(tmp_path, ("leader-elected",), 100.0)
    assert [(event["t"], event["node"]) for event in found] == [(2.0, "b"), (5.0, "a")]
    assert read_node_events(tmp_path / "none", ("leader-elected",), 100.0) == []
