"""A dashboard stays with its monitor, whatever else is started in the same folder."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from canaries.dashboard.source import ShownRun
from reports.rundir import EventLog, Plan, RunDir

TEAM, REBOOTED, QUICK = "2-canaries-team", "5-canaries-team", "3-canaries-quick"


@pytest.fixture(autouse=True)
def eager(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("canaries.dashboard.source.FIND_EVERY_S", 0)


def log(path: Path, state: str) -> None:
    with closing(EventLog(path / "events.jsonl", 0.0)) as events:
        events.append("run", state=state)


def start(path: Path, watch_file: str | None = None) -> None:
    path.mkdir()
    if "-canaries-" in path.name:
        RunDir(path, 0.0).write_plan(Plan(playbook="canaries", tags=["canaries"], extra={"watch_file": watch_file}))
    log(path, "begin")


def shown(source: ShownRun) -> str:
    return source.look().path.name


@pytest.mark.parametrize("watch_file", ["watch.yaml", None])
def test_a_quick_look_does_not_take_the_page(tmp_path: Path, watch_file: str | None) -> None:
    early = ShownRun(tmp_path)
    start(tmp_path / TEAM, watch_file)
    assert shown(early) == TEAM
    start(tmp_path / QUICK)
    late = ShownRun(tmp_path)
    assert [shown(early), shown(late)] == [TEAM, TEAM]
    log(tmp_path / QUICK, "end")
    assert [shown(early), shown(late), shown(ShownRun(tmp_path))] == [TEAM] * 3


def test_a_monitor_that_has_stopped_gives_way_only_to_a_successor(tmp_path: Path) -> None:
    source = ShownRun(tmp_path)
    start(tmp_path / "1-canaries-older")
    assert shown(source) == "1-canaries-older"
    start(tmp_path / TEAM, "watch.yaml")
    start(tmp_path / "4-canaries-staging", "staging.yaml")
    assert shown(source) == TEAM
    log(tmp_path / TEAM, "end")
    start(tmp_path / QUICK)
    assert shown(source) == TEAM
    start(tmp_path / REBOOTED, "watch.yaml")
    assert shown(source) == REBOOTED
    log(tmp_path / REBOOTED, "end")
    start(tmp_path / "6-canaries-renamed", "renamed.yaml")
    assert shown(source) == "6-canaries-renamed"


@pytest.mark.parametrize(
    ("watch_file", "prefers_game_days", "expected"),
    [("watch.yaml", False, TEAM), ("watch.yaml", True, "4-day"), (None, False, "4-day")],
)
def test_a_game_day_beside_a_monitor(
    tmp_path: Path, watch_file: str | None, prefers_game_days: bool, expected: str
) -> None:
    source = ShownRun(tmp_path, prefers_game_days=prefers_game_days)
    start(tmp_path / TEAM, watch_file)
    assert shown(source) == TEAM
    start(tmp_path / "4-day")
    assert shown(source) == expected
