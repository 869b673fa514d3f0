"""``blackstart trend``: a playbook's runs in the terminal and on a page."""

from __future__ import annotations

import math
import re
from pathlib import Path

import pytest

from chaos.cli import run as blackstart
from chaos.commands.trend import bars
from reports.render.charts import nice_ceiling as ceiling
from tests.helpers.past_runs import Past, past_run


def trend(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str, str]:
    """Exit code, stdout and stderr."""
    capsys.readouterr()
    return blackstart(["trend", *arguments]), *capsys.readouterr()


def test_a_late_recovery_stands_out(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for number in range(5):
        past_run(tmp_path, number, Past(runtime="simulated" if number == 1 else "docker"))
    past_run(tmp_path, 5, Past(writes=7.0, commit="3174922aa001-dirty"))
    past_run(tmp_path, 6, Past(playbook="bit-rot", writes=90.0))
    code, out, _ = trend(capsys, "playbooks/az-power-off.yaml", "--out", str(tmp_path))
    assert code == 0
    rows = [line.split() for line in out.splitlines() if line.startswith("26-11-01")]
    assert [row[2] for row in rows] == ["docker", "simulated", *["docker"] * 4]
    assert [row[3] for row in rows] == ["1f148c7"] * 5 + ["3174922*"]
    assert [row[row.index("██████", 8)] for row in rows if "7.0" in row] == ["██████"]
    assert "It was worse than any of the 4 before it that passed: writes back 7.0 s (was 1.4 s)." in out
    page = (tmp_path / "trend-az-power-off.html").read_text()
    assert re.findall(r"<h2>(.*?)</h2>", page) == ["Docker: 5 of 5 runs passed", "Simulated: 1 of 1 run passed"]
    assert page.count("/report.html") == 6


def test_ordinary_runs_are_no_news(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for number, writes in enumerate((1.3, 1.6, 1.4, 1.8)):
        past_run(tmp_path, number, Past(writes=writes))
    assert "It was no worse than those before it." in trend(capsys, "az-power-off", "--out", str(tmp_path))[1]
    past_run(tmp_path, 9, Past(runtime="local", verdict="invalid"))
    out = trend(capsys, "az-power-off", "--out", str(tmp_path))[1]
    assert "longer bars are worse: more load unanswered" in out
    assert "The latest run proved nothing. There is no earlier run to compare with." in out


def test_hundreds_of_runs_take_no_more_than_their_verdicts(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """No other file of theirs is there to be read; with --last not even all verdicts are."""
    for number in range(200):
        (past_run(tmp_path, number, Past(seed=number)) / "plan.json").unlink()
    code, out, err = trend(capsys, "az-power-off", "--out", str(tmp_path))
    assert (code, out.count(" docker "), "180 earlier runs are on the page" in err) == (0, 20, True)
    assert (tmp_path / "trend-az-power-off.html").read_text().count("/report.html") == 200
    next(tmp_path.glob("*-az-power-off-0/verdict.json")).write_text("{")
    assert "left out: " in trend(capsys, "az-power-off", "--out", str(tmp_path))[2]
    code, out, err = trend(capsys, "az-power-off", "--out", str(tmp_path), "--last", "30")
    assert (code, out.count(" docker "), err) == (0, 30, "")


def test_wrong_use_is_told_clearly(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    code, _, err = trend(capsys, "az-power-off", "--out", str(tmp_path / "nowhere"))
    assert (code, "`blackstart run` makes runs there" in err) == (2, True)
    past_run(tmp_path, 1)
    code, _, err = trend(capsys, "az-poweroff", "--out", str(tmp_path))
    assert (code, "There are runs of az-power-off." in err) == (2, True)
    assert trend(capsys, "az-power-off", "--out", str(tmp_path), "--last", "0")[0] == 2
    (tmp_path / "trend-az-power-off.html").mkdir()
    code, _, err = trend(capsys, "az-power-off", "--out", str(tmp_path))
    assert (code, "cannot write" in err) == (2, True)


def test_bars_show_what_never_came_and_what_nobody_knows() -> None:
    assert bars([1.0, 0.5, 0.0, None, math.inf]) == ["██████", "███", "", "", "━━━━━▶"]
    assert bars([0.0, 0.0]) == ["", ""]


@pytest.mark.parametrize(("value", "top"), [(0.0, 1.0), (0.003, 0.003), (1.4, 1.5), (20.3, 30.0), (99.0, 100.0)])
def test_the_upper_edge_is_a_round_number(value: float, top: float) -> None:
    assert ceiling(value) == pytest.approx(top)
