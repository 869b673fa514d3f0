"""A total outage pages early and once; silence and crashes page, too, and nothing else does."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from canaries.alarms.availability import Window
from canaries.alarms.evaluation import Rule
from canaries.alarms.watchdog import CRASHED, SILENT, Watchdog, silence_limit_s
from canaries.checks.fleet import CanaryFailed
from canaries.model.config import GAME_DAY, Endpoint
from reports.judges.canaries import WATCHDOGS
from tests.helpers.alarms.rig import canary_rig

TWO = (Endpoint("a", "u"), Endpoint("b", "v"))
FIRED, CLEARED = ("cfa-endpoint-a", "fired"), ("cfa-endpoint-a", "cleared")


@pytest.mark.parametrize("healthy_s", [5, 610, 880])
def test_the_death_of_the_only_endpoint_pages_within_a_minute_and_once(tmp_path: Path, healthy_s: int) -> None:
    with canary_rig(tmp_path, 300.0) as rig:
        rig.play(healthy_s, 200)
        rig.play(32, 0)
        assert rig.pages() == [FIRED]
        rig.play(1000, 0)
        assert rig.pages() == [FIRED]
        rig.play(910, 200)
        assert rig.pages() == [FIRED, CLEARED]


def test_a_restart_in_an_outage_pages_nobody_again(tmp_path: Path) -> None:
    for _ in range(2):
        with canary_rig(tmp_path, 300.0) as rig:
            rig.play(320, 0)
    assert rig.pages() == [FIRED]


def test_the_only_endpoint_pages_once_without_a_watch_file(tmp_path: Path) -> None:
    with canary_rig(tmp_path, 10.0, probing=GAME_DAY) as rig:
        rig.play(60, 0)
        assert rig.pages() == [FIRED]


def test_in_a_cluster_less_than_a_total_outage_waits_for_its_windows(tmp_path: Path) -> None:
    with canary_rig(tmp_path, 300.0, endpoints=TWO, each="zone") as rig:
        rig.play(25, 0)
        rig.play(100, {"a": 0, "b": 200}.get)
        assert rig.pages() == []
        rig.play(32, 0)
        assert rig.pages() == [("cfa-availability", "fired")]


def test_rules_of_the_users_own_never_fire_early(tmp_path: Path) -> None:
    with canary_rig(tmp_path, 300.0, [Rule("cfa-availability", None, 0.9)]) as rig:
        rig.play(100, 0)
        assert rig.pages() == []


def test_silence_pages_whatever_a_rule_makes_of_missing_data(tmp_path: Path) -> None:
    with canary_rig(tmp_path, rules=[Rule("low", None, 0.9, missing="good")], endpoints=TWO) as rig:
        rig.play(10, 200)
        rig.play(13, {"a": 200}.get)
        assert rig.pages() == []
        rig.play(2, {"a": 200}.get)
        page = rig.page()
        assert page["banner"][1:] == ("Alarm", f"{SILENT} is on.", "No data from endpoint b for 15 s.")
        rig.play(1, 200)
        assert rig.pages() == [(SILENT, "fired"), (SILENT, "cleared")]


def test_failures_and_a_suspended_machine_are_no_silence(tmp_path: Path) -> None:
    with canary_rig(tmp_path) as rig:
        rig.play(60, 0)
        rig.now += 3600
        rig.play(2, None)
        rig.play(5, 0)
        rig.now += 7  # the canaries are stopped
        rig.watch.finish()
        assert rig.pages() == [FIRED]


def test_a_long_interval_is_no_silence() -> None:
    watchdog = Watchdog("a", {"a": silence_limit_s(600.0, 3.5)}, each="zone")
    assert [change.at_s for second in range(2000) for change in watchdog.tick(second)] == [1804]


def test_a_canary_that_dies_pages_until_a_restart_brings_probes(tmp_path: Path) -> None:
    with canary_rig(tmp_path) as rig, pytest.raises(CanaryFailed):  # noqa: PT012
        rig.fleet.died = lambda: "the canary ended by itself"
        rig.watch.until(None)
    with canary_rig(tmp_path) as rig:
        rig.play(3, None)
        assert [notice.why for notice in rig.notices()] == ["the canaries have stopped: the canary ended by itself"]
        rig.play(1, 200)
        assert rig.pages() == [(SILENT, "fired"), (SILENT, "cleared")]


def test_a_cluster_that_is_taken_down_pages_nobody(tmp_path: Path) -> None:
    use: Any = SimpleNamespace(told=lambda: "somebody took the cluster down")
    with canary_rig(tmp_path) as rig, pytest.raises(CanaryFailed):
        rig.watch.until(None, use.told)
    assert rig.pages() == []


def test_a_rule_that_crashes_pages_and_the_others_go_on(tmp_path: Path) -> None:
    class Broken(Rule):
        def measure(self, window: Window) -> float | None:
            return 1 / window.counts["here", "a"].good

    with canary_rig(tmp_path, rules=[Broken("broken", None, 0.0), Rule("low", None, 0.9)]) as rig:
        rig.play(15, 0)
        assert rig.pages() == [(CRASHED, "fired"), ("low", "fired")]
        assert "broken (ZeroDivisionError" in rig.notices()[0].why
        rig.play(10, 200)
        assert (CRASHED, "cleared") in rig.pages()


def test_reports_know_the_alarms_that_make_quiet_worthless() -> None:
    assert WATCHDOGS == (SILENT, CRASHED)
