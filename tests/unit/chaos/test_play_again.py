"""What a run says about playing it again works as it stands, wherever its playbook was."""

from __future__ import annotations

import shlex
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from chaos.cli import run as cli
from chaos.engine.records import plan_record, write_resolved
from chaos.engine.system import About, RunOptions
from chaos.planning.prepare import Prepared
from cluster.explore.language.file import to_yaml
from cluster.explore.scenario import Scenario
from cluster.gameday.planning.prepare import prepare
from cluster.topology import DIRECTORY
from reports.render import replay_command
from reports.rundir import Expectation, Plan, RunDir
from tests.helpers.in_process.verdicts import verdict_on

MINE = """\
title: costs $${MONEY}, in ${ZONE:-b}
topology: sub/mine.yaml
targets: {z: {select: "az=${ZONE:-b}"}}
method: [{action: power-off, targets: z, for: 1s}]
"""


def recorded(prepared: Prepared, out: Path) -> tuple[RunDir, Plan]:
    run = RunDir.create(out, prepared.name, prepared.seed)
    write_resolved(prepared, run)
    return run, plan_record(prepared, run, About("simulated", "bs1", ()), RunOptions())


def played(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    program, *words = shlex.split(command)
    assert Path(program).name == "blackstart"
    assert cli([*words, "--dry"]) == 0, capsys.readouterr().err


def test_a_playbook_of_ones_own_is_played_from_what_the_run_kept(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    home, elsewhere = tmp_path / "my game days", tmp_path / "elsewhere"
    (home / "sub").mkdir(parents=True)
    elsewhere.mkdir()
    (home / "x.yaml").write_text(MINE)
    (home / "sub" / "mine.yaml").write_text((DIRECTORY / "lean.yaml").read_text().replace("lean", "mine"))
    before = prepare(str(home / "x.yaml"), seed=5, values=["ZONE=c"])
    run, plan = recorded(before, home / "runs")
    (home / "x.yaml").unlink()
    (home / "sub" / "mine.yaml").unlink()
    monkeypatch.chdir(elsewhere)
    played(replay_command.play_again(run, plan), capsys)
    after = prepare(str(run.playbook))
    assert (after.seed, after.subject, after.variables) == (5, before.subject, {})
    assert after.plan.title == "costs ${MONEY}, in c"
    assert after.plan.actions == before.plan.actions


def test_a_shipped_playbook_is_played_by_its_name(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run, plan = recorded(prepare("az-power-off"), tmp_path)
    plan = msgspec.structs.replace(plan, plant="no-fsync")
    command = replay_command.play_again(run, plan)
    assert command.endswith("run az-power-off --seed 42 --runtime simulated --plant no-fsync")
    played(command, capsys)
    run, plan = recorded(replace(prepare("az-power-off"), variables={"ZONE": "c"}), tmp_path)
    assert str(run.playbook) in replay_command.play_again(run, plan), "its name alone would not bring the value back"


def test_a_saved_scenario_is_played_from_what_the_run_kept(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run = RunDir.create(tmp_path, "seed-3", 3)
    run.playbook.write_text(to_yaml(Scenario(seed=3)))
    played(replay_command.play_again(run, Plan(playbook="seed-3", runtime="simulated", seed=3)), capsys)


def test_a_scenario_is_known_however_it_was_saved(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "found.yaml"
    file.write_bytes(to_yaml(Scenario(seed=3)).replace("\n", "\r\n").encode("utf-16"))
    assert cli(["run", str(file), "--dry"]) == 0, capsys.readouterr().err
    with file.open("wb") as large:
        large.truncate(1 << 40)
    assert cli(["run", str(file), "--dry"]) == 2
    assert "larger than 1 MiB, the limit" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("name", "why", "told"),
    [
        (
            "alarm cfa-zone-b stays quiet",
            "it fired at 9.1 s",
            "cfa-zone-b fired at 9.1 s, but was expected to stay quiet",
        ),
        ("alarm cfa-zone-a fires", "it never fired", "cfa-zone-a never fired"),
    ],
)
def test_a_wrong_expectation_about_alarms_does_not_blame_the_database(name: str, why: str, told: str) -> None:
    promise: Any = Expectation(name=name, expected="", measured="", result="failed", why=why)
    wanted = f"The check of the alarms failed: with no fault injected, {told}."
    assert verdict_on(Plan(playbook="x"), expect=[promise]).why[0] == wanted
