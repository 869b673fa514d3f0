"""``blackstart canaries --rules``: wrong use, and alarms whose rules have gone."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from canaries.alarms.evaluation import Rule
from canaries.config import Endpoint
from canaries.monitor.canary_run import CanaryRun
from canaries.monitor.watchlist import Watchlist
from chaos import cli
from chaos.commands.watching.canaries import CanaryWatch
from reports.rundir import Plan, read_events


@pytest.mark.parametrize(
    ("text", "more", "wanted"),
    [
        ("rules: []", [], "line 1: version: is required"),
        ("receivers: []", [], "line 1: this is a notify file (--notify takes it), not a rules file"),
        (
            "version: 1\nrules: [{alert: down, availability: {threshold: 0.9}}]\ndisable: [cfa-*]",
            ["--threshold", "0.8"],
            "--threshold is for the built-in alarms",
        ),
    ],
)
def test_wrong_use_is_said_before_a_cluster_is_looked_for(
    text: str, more: list[str], wanted: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "rules.yaml").write_text(text)
    assert cli.run(["canaries", "--rules", str(tmp_path / "rules.yaml"), *more]) == 2
    assert wanted in capfd.readouterr().err


def test_an_alarm_ends_with_its_rule(tmp_path: Path) -> None:
    """Nothing would ever clear it, and receivers would be told of it for good."""
    fleet: Any = SimpleNamespace(zones=(), endpoints=[Endpoint("a", "u")], interval_s=1.0, grace_s=0.0, probes=list)
    series: Any = SimpleNamespace(since=lambda start, length_s: [], add=lambda window, end: None, watched_until=None)
    watched: Any = SimpleNamespace(id="c1", name="cluster c1", each="zone", plan=Plan(playbook="canaries"))
    nobody: Any = None
    before = CanaryRun(watched, tmp_path)
    for name in ("gone", "kept"):
        before.emit("alarm", name=name, state="fired", az=None)
    before.close("completed")
    after = CanaryRun(watched, tmp_path)
    board = CanaryWatch(fleet, nobody, after, series, 10.0, 0.9, Watchlist(rules=[Rule("kept", None, 0.9)])).board
    after.close("completed")
    assert board.firing() == ["kept"]
    cleared = [event["name"] for event in read_events(after.run.events)[0] if event.get("state") == "cleared"]
    assert cleared == ["gone"]
