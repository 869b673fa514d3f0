"""What the control plane remembers of reports, and how it tells that nothing is new."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

from cluster.node.control.fleet import SILENT_AFTER_S, Fleet
from cluster.node.reports import ReplicaReport, Report


def replica(group: str, *, number: int = 1, leading: bool = False, round: int = 1, commit: int = 5) -> ReplicaReport:
    return ReplicaReport(group, number, leading, round, commit, commit, (1, 2, 3), (), False)


def report(node: str, *replicas: ReplicaReport, disk: str = "d", life: int = 1) -> Report:
    return Report(node, "storage", node[0], f"{node[0]}1", disk, life, replicas)


class Clock(SimpleNamespace):
    """The part of a world that a fleet needs."""

    def now(self) -> float:
        return float(self.at)


def fleet() -> tuple[Fleet, Any]:
    clock: Any = Clock(at=100.0)
    return Fleet(clock), clock


def test_a_report_that_repeats_the_last_one_is_no_news_once_it_is_the_one_before_it_too() -> None:
    known, clock = fleet()
    said = report("a", replica("g"))
    assert known.heard(said)
    known.heard(said)  # now it is also the report before the last one, by which members count as behind
    state = known.state()
    for _ in range(3):
        clock.at += 1
        assert not known.heard(said)
        assert known.state() == state


def test_other_decisions_are_news_but_not_of_where_replicas_are() -> None:
    known, _ = fleet()
    known.heard(report("a", replica("g")))
    said, placed = known.state(), known.state(placement=True)
    known.heard(report("a", replica("g", commit=6)))
    assert known.state() != said
    assert known.state(placement=True) == placed


def test_where_replicas_are_is_news() -> None:
    for other in (
        report("a"),
        report("a", replica("g"), replica("h")),
        report("a", replica("h")),
        report("a", replica("g", number=4)),
        report("a", replica("g"), disk="e"),
        report("a", replica("g"), life=2),
    ):
        known, _ = fleet()
        known.heard(report("a", replica("g")))
        placed = known.state(placement=True)
        known.heard(other)
        assert known.state(placement=True) != placed, other


def test_silence_is_news_and_so_is_its_end() -> None:
    known, clock = fleet()
    said = report("a", replica("g"))
    known.heard(said)
    known.heard(said)
    state = known.state(placement=True)
    clock.at += SILENT_AFTER_S + 0.1
    assert known.state(placement=True) != state
    assert known.replica("a", "g") is None
    known.heard(said)
    assert known.state(placement=True) == state
    assert known.steady_s("a") == 0


def test_who_leads_is_who_claims_it_under_the_highest_ballot() -> None:
    known, _ = fleet()
    known.heard(report("a", replica("g", leading=True, round=4), replica("h")))
    known.heard(report("b", replica("g", number=2, leading=True, round=5)))
    assert known.leader_of("g") == "b"
    assert known.leader_of("h") == ""


def test_a_report_of_an_earlier_life_is_passed_over() -> None:
    known, _ = fleet()
    known.heard(report("a", replica("g"), life=2))
    assert not known.heard(report("a", life=1))
    assert known.replica("a", "g") is not None
