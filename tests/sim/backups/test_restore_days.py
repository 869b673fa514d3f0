"""The game days with restores, and their plants."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from chaos import cli
from cluster.explore.plants import planted, scenario_of
from cluster.explore.play import play

pytestmark = pytest.mark.long


def played(out: Path, playbook: str, *more: str) -> tuple[int, dict[str, str]]:
    code = cli.run(["run", playbook, "--runtime", "simulated", "--out", str(out), "--no-human", *more])
    checks = json.loads(next(out.glob("*/verdict.json")).read_text())["checks"]
    return code, {check["name"]: check["result"] for check in checks}


@pytest.mark.slow
def test_the_zone_goes_dark_while_a_restore_is_under_way(tmp_path: Path) -> None:
    code, checks = played(tmp_path, "restore-under-fire")
    assert (code, checks["restores"]) == (0, "ok")
    events = next(tmp_path.glob("*/events.jsonl")).read_text()
    assert events.index("lost power") < events.index("served after")


@pytest.mark.slow
@pytest.mark.parametrize("plant", ["past-the-moment", "uneven-restore"])
def test_a_wrong_moment_fails_this_check_and_no_other(tmp_path: Path, plant: str) -> None:
    code, checks = played(tmp_path, "fat-finger", "--plant", plant)
    assert (code, [name for name, result in checks.items() if result == "failed"]) == (1, ["restores"])


def test_a_snapshot_that_is_one_entry_short_is_found() -> None:
    findings = (play(scenario_of(seed, "short-snapshot"), planted("short-snapshot")).finding for seed in range(20))
    assert any(finding is not None and finding.prop == "archive_agrees" for finding in findings)
