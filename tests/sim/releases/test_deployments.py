"""The playbooks about deployments under a light load, and the planted bugs that they catch."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import pytest

from canaries.dashboard.state import PageState
from canaries.dashboard.view import releases
from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from chaos.playbook.load import PLAYBOOKS
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.plants import DIRECTORY
from cluster.gameday.reports.deployments import Story, stories
from cluster.gameday.simulated.day import SimulatedDay
from cluster.sim.releases.pins import RELEASES
from reports.judges.judge import gather
from reports.rundir import Verdict

pytestmark = pytest.mark.long
LIGHT = {"rate: 180, users: 90, floor: 110, keys: 500": "rate: 45, users: 45, keys: 40", "after: 5s": "after: 3s"}
[LAST] = RELEASES
ONE_NODE = {"select: all": "select: node=storage-a1"}


class Played(NamedTuple):
    verdict: Verdict
    story: Story
    report: str


Play = Callable[..., Played]


@pytest.fixture
def play(tmp_path: Path) -> Play:
    def play(name: str, changes: dict[str, str] | None = None, plant: str | None = None, fails: bool = False) -> Played:
        text = (PLAYBOOKS / f"{name}.yaml").read_text()
        for old, new in (LIGHT | (changes or {})).items():
            text = text.replace(old, new)
        (tmp_path / "day.yaml").write_text(text)
        options = RunOptions("simulated", tmp_path / "runs", plant, DIRECTORY if plant else None)
        day = SimulatedDay(prepare(str(tmp_path / "day.yaml")), options, StopRequest(), lambda event: None)
        verdict, seen = day.play(), gather(day.run)
        assert verdict.verdict == ("failed" if plant or fails else "passed"), verdict.why
        story = stories(seen.events, seen.load, seen.start_ns)[-1]
        return Played(verdict, story, (day.run.path / "report.html").read_text())

    return play


def test_nobody_notices_an_upgrade_from_the_last_release(play: Play) -> None:
    _, story, report = play("rolling-upgrade", {"seed:": f"release: {LAST}\nseed:"})
    assert {*story.told[0]["runs"].values()} == {LAST}
    assert 0 < story.last["longest_pause_s"] < 0.1
    assert story.slowest_write_ms < 100
    assert "No client was affected" in report
    page = PageState("run")
    page.take_event(story.restarts[1])
    assert "v2 on 1 node" in releases(page)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "changes", "cause"),
    [
        ("bad-release", {}, "errors"),
        ("bad-release-slow", {}, "alarm"),
        ("bad-release-unreadable", {"flaw: unreadable": "flaw: slow-leader"}, "latency"),
        ("bad-release-unreadable", {}, "unreadable"),
        ("half-upgraded", {}, "alarm"),
    ],
)
def test_a_release_is_taken_back(play: Play, name: str, changes: dict[str, str], cause: str) -> None:
    verdict, story, report = play(name, changes)
    assert (story.last["cause"], list(story.runs)) == (cause, ["original"])
    assert story.last["why"] in report
    assert story.last["why"] in " ".join(verdict.why)


@pytest.mark.slow
def test_errors_that_no_limit_stops_fail_the_run(play: Play) -> None:
    lax = {"select: all": "select: node=router-a", "bake: 1s": "bake: 6s, flaw: errors, error-rate: 1"}
    assert " fail, the first at" in play("rolling-upgrade", lax, fails=True).verdict.why[1]


@pytest.mark.slow
def test_an_older_plan_touches_nothing(play: Play) -> None:
    assert play("stale-plan").story.restarts == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("plant", "name", "changes", "said"),
    [
        ("forget-a-node", "bad-release-unreadable", {}, "v2 still runs on storage-a"),
        ("kill-the-leader", "rolling-upgrade", ONE_NODE, "had to wait for its lease"),
        ("ignore-alarms", "bad-release-slow", ONE_NODE | {"bake: 15s": "bake: 9s"}, "although the alarm"),
        ("apply-stale-plans", "stale-plan", {"role=router": "node=router-a"}, "after the newer plan"),
    ],
)
def test_a_planted_bug_is_caught(play: Play, plant: str, name: str, changes: dict[str, str], said: str) -> None:
    assert said in next(it.why for it in play(name, changes, plant).verdict.checks if it.name == "deployments")
