"""``blackstart report``, ``report compare`` and ``recheck``, as a shell sees them."""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import pytest

from chaos.cli import run
from reports.conclude import conclude
from reports.judges.checkers.registry import checks
from reports.rundir import CheckResult, Plan, RunDir, played
from tests.helpers.report_runs import Shape, make_run


class Done(NamedTuple):
    """What a shell would have seen."""

    returncode: int
    stdout: str
    stderr: str


Blackstart = Callable[..., Done]


@pytest.fixture
def blackstart(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Blackstart:
    """The command line, in this process: starting Python a dozen times would take longer than the tests."""
    monkeypatch.setenv("COLUMNS", "200")

    def call(*arguments: str) -> Done:
        capsys.readouterr()
        return Done(run(arguments), *capsys.readouterr())

    return call


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, Path]:
    """A run that passed and one that lost a write."""
    home = tmp_path_factory.mktemp("runs")
    good, bad = make_run(home / "good", Shape(rate=60)), make_run(home / "bad", Shape(rate=60, lose=1))
    assert (conclude(good).verdict, conclude(bad).verdict) == ("passed", "failed")
    return good.path, bad.path


@pytest.mark.long
def test_report_draws_again(blackstart: Blackstart, runs: tuple[Path, Path]) -> None:
    (runs[0] / "report.html").unlink()
    done = blackstart("report", str(runs[0]))
    assert done.returncode == 0
    assert "Nothing acknowledged was lost" in (runs[0] / "report.html").read_text()


def test_recheck_exits_with_the_verdict_and_prints_one_object(blackstart: Blackstart, runs: tuple[Path, Path]) -> None:
    stored = (runs[1] / "verdict.json").read_bytes()
    done = blackstart("recheck", str(runs[1]), "--json")
    assert done.returncode == 1
    assert json.loads(done.stdout)["verdict"] == "failed"
    assert "FAILED" in done.stderr
    assert (runs[1] / "verdict.json").read_bytes() == stored
    assert blackstart("recheck", str(runs[0])).returncode == 0


def test_recheck_counts_the_checks_that_were_not_asked_for(blackstart: Blackstart, runs: tuple[Path, Path]) -> None:
    asked = RunDir.open(runs[0]).read_plan().checks
    lines = blackstart("recheck", str(runs[0])).stdout.splitlines()
    rows = [line.split()[0] for line in lines if line and line.split()[0] in checks()]
    assert rows == asked
    assert f"{len(checks()) - len(asked)} more checks were not asked for, or did not exist yet." in lines


def test_recheck_keeps_what_only_the_run_itself_could_see(blackstart: Blackstart, tmp_path: Path) -> None:
    stored = make_run(tmp_path, Shape(rate=60))
    broken = CheckResult(name="invariants", result="failed", looked_at=7, why="durable-before-spoken: a slot was not")
    assert conclude(stored, also=[broken]).verdict == "failed"
    done = blackstart("recheck", str(stored.path))
    assert done.returncode == 1
    assert "  invariants: durable-before-spoken: a slot was not" in done.stdout


@pytest.mark.long
def test_recheck_sees_what_changed_since(blackstart: Blackstart, tmp_path: Path) -> None:
    """Evidence that was damaged after the fact is not judged as if it were whole."""
    stored = make_run(tmp_path, Shape(rate=60))
    assert conclude(stored).verdict == "passed"
    history = stored.history / "a-1.log"
    data = bytearray(history.read_bytes())
    data[len(data) // 2] ^= 0x10
    history.write_bytes(data)
    done = blackstart("recheck", str(stored.path), "--write")
    assert done.returncode == 3
    assert "the stored verdict was 'passed'" in done.stderr
    assert json.loads(stored.verdict.read_bytes())["verdict"] == "invalid"


@pytest.mark.long
def test_the_older_comparison_has_its_rows_and_one_judgement(
    blackstart: Blackstart, runs: tuple[Path, Path], tmp_path: Path
) -> None:
    """What machines read of it stays: fields, names and exit code. What is worse, `compare` decides."""
    bad = make_run(tmp_path, Shape(rate=60, lose=1, stall_s=4.0, plant="p"))
    conclude(bad)
    done = blackstart("report", "compare", str(runs[0]), str(bad.path), "--json")
    answer = json.loads(done.stdout)
    rows = {row["name"]: row for row in answer["rows"]}
    assert (done.returncode, answer["schema"], answer["different"]) == (0, 1, ["plant: None / p"])
    assert rows["check durability"] == {"name": "check durability", "a": "ok", "b": "failed", "trend": "worse"}
    assert (rows["verdict"]["trend"], rows["redundancy back"]["trend"]) == ("worse", "same")
    assert rows["longest without writes"] == {
        "name": "longest without writes",
        "a": "3.5 s",
        "b": "4.3 s",
        "trend": "same",
    }
    assert rows["offered per second"] == {"name": "offered per second", "a": "62", "b": "62", "trend": ""}
    judged = json.loads(blackstart("compare", str(runs[0]), str(bad.path), "--json").stdout)
    changes = {row["name"]: row["change"] for row in judged["rows"]}
    same = {
        "whole": "storage replicas back",
        "availability": "load: availability",
        "p99_ms": "99th percentile latency",
    }
    assert {key: changes[key] for key in same} == {key: rows[name]["trend"] for key, name in same.items()}
    alike = json.loads(blackstart("report", "compare", str(runs[0]), str(runs[0]), "--json").stdout)
    assert {row["trend"] for row in alike["rows"]} <= {"same", ""}


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["report", "/nowhere"], "not a directory"),
        (["recheck", "/"], "plan.json"),
        (["report", "compare", "/"], "two run directories"),
        (["report", "/", "/"], "give one run directory"),
        (["report"], "Missing argument"),
    ],
)
def test_wrong_use_is_told_clearly(blackstart: Blackstart, arguments: list[str], words: str) -> None:
    done = blackstart(*arguments)
    assert done.returncode == 2
    assert words in done.stderr
    assert "Traceback" not in done.stderr


def test_the_latest_game_day_needs_no_name(
    blackstart: Blackstart, runs: tuple[Path, Path], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    done = blackstart("recheck", "latest")
    assert (done.returncode, "there is no game day below" in done.stderr) == (2, True)
    for name, stored in (("20260101T000000Z-old", runs[0]), ("20260102T000000Z-new", runs[1])):
        shutil.copytree(stored, tmp_path / "runs" / name)
    canaries = of_canaries(tmp_path / "runs" / "20260103T000000Z-canaries-bs00feed")
    assert blackstart("report", "latest").stdout.split() == [str(tmp_path / "runs/20260102T000000Z-new/report.html")]
    for command in ("recheck", "report"):
        done = blackstart(command, str(canaries))
        assert done.returncode == 2
        assert "was recorded by canaries: there is no game day to judge\n`blackstart dashboard" in done.stderr


@pytest.mark.parametrize("command", ["recheck", "report"])
def test_a_run_that_is_being_played_is_not_judged(
    blackstart: Blackstart, runs: tuple[Path, Path], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    monkeypatch.chdir(tmp_path)
    alive = tmp_path / "runs" / "20260102T000000Z-alive"
    shutil.copytree(runs[1], alive)
    with played(alive):
        for named in (str(alive), alive.name, "latest"):
            done = blackstart(command, named)
            assert (done.returncode, done.stdout) == (2, "")
            assert "20260102T000000Z-alive is still running" in done.stderr
            assert "`blackstart dashboard" in done.stderr
        shutil.copytree(runs[0], tmp_path / "runs" / "20260101T000000Z-ended")
        assert blackstart(command, "latest").returncode == 0
    # As after its controller died: the kernel let go of the directory.
    assert blackstart("recheck", "latest").returncode == 1


def of_canaries(path: Path) -> Path:
    """A directory as canaries leave it."""
    path.mkdir()
    RunDir(path, 1.0).write_plan(Plan(playbook="canaries", title="Canaries", tags=["canaries"], checks=[]))
    return path
