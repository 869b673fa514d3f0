"""A figure counts only where a game day passed under a load that was really served."""

import sys
from types import SimpleNamespace

import msgspec
import pytest

from benchmarks.subjects import checked
from benchmarks.subjects.goals import LONE_PUTS
from reports.rundir import Verdict


@pytest.mark.parametrize(
    ("verdict", "served", "told"),
    [("passed", 80, "passed, at up to 100 a second"), ("passed", 0, "invalid"), ("failed", 80, "failed: lost")],
)
def test_what_is_told_of_a_day(verdict, served, told, tmp_path, monkeypatch) -> None:
    ended = Verdict(verdict=verdict, playbook="p", runtime="local", seed=1, why=["lost"])
    turn, day = tmp_path / "turn", tmp_path / "day"
    printed = msgspec.json.encode(ended).decode()
    day.write_text(f"#!/bin/sh\nuntil [ -e {turn} ]; do sleep 0.01; done\necho '{printed}'\n")
    day.chmod(0o755)
    loop = SimpleNamespace(run=lambda: turn.touch() or {"requests": served})
    monkeypatch.setattr(sys, "executable", str(day))
    monkeypatch.setattr(checked, "loop_of", lambda *_: loop)
    assert checked.game_day_under(LONE_PUTS, SimpleNamespace(cluster=SimpleNamespace(id="bs1"))).startswith(told)
