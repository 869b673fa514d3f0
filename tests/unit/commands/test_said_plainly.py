"""What a run says about its surroundings, so that nobody takes them for the database's doing."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaos import cli
from chaos.engine.view import View
from chaos.playbook.load import find
from cluster.gameday import ad_hoc
from reports.judges.judge import gather, judge
from tests.helpers.report_runs import Shape, make_run


def test_a_cluster_that_is_not_well_says_so() -> None:
    assert "0 of its 0 groups" in ad_hoc.unwell(View(frozenset(), ()))


def test_a_shipped_path_is_found_from_anywhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert find("playbooks/plants/region-blink.yaml").is_file()


def test_the_version_is_the_result(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["--version"]) == 0
    assert capsys.readouterr().out.strip()[0].isdigit()


def test_a_planted_bug_stands_before_the_verdict(tmp_path: Path) -> None:
    """Its losses are no finding about the database."""
    judged = judge(gather(make_run(tmp_path / "run", Shape(rate=60, lose=1, plant="no-fsync"))))
    assert judged.verdict == "failed"
    assert judged.why[0].startswith("With the seeded bug 'no-fsync': The database failed")
