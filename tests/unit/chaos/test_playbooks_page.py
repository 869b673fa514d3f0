"""The guide to playbooks and their reference say what the code does."""

from __future__ import annotations

import re
from pathlib import Path

from blackstart._shared.documents.source import BYTES_MAX, VALUES_MAX
from blackstart._shared.documents.tree import DEPTH_MAX
from blackstart.errors import ExitCode
from cluster import topology
from cluster.gameday.planning.prepare import prepare
from tests.helpers.places import DOCS

GUIDE = (DOCS / "game-days/playbooks.md").read_text()
PAGE = (DOCS / "reference/playbooks.md").read_text()
PLAYBOOK, RANDOM_FAULTS, API_FAULT, TOPOLOGY, _ = re.findall(r"```yaml\n(.*?)```", GUIDE + PAGE, re.DOTALL)


def test_the_examples_can_be_played(tmp_path: Path) -> None:
    (tmp_path / "mine.yaml").write_text(TOPOLOGY)
    file = tmp_path / "x.yaml"
    file.write_text(PLAYBOOK)
    assert prepare(str(file)).plan.actions[0].end_s == 12
    file.write_text(RANDOM_FAULTS)
    assert {action.kind for action in prepare(str(file)).plan.actions} <= {"crash", "pause", "partition"}
    file.write_text(API_FAULT)
    assert prepare(str(file)).plan.actions[0].options["operations"] == ["PutItem"]
    file.write_text(PLAYBOOK + "topology: mine.yaml\n")
    assert prepare(str(file), values=["ZONE=a"]).subject.topology == topology.parse(TOPOLOGY)


def test_the_limits_and_exit_codes_are_the_true_ones() -> None:
    assert f"At most {BYTES_MAX >> 20} MiB, {VALUES_MAX:,} values and {DEPTH_MAX} levels" in PAGE
    codes = (DOCS / "reference/exit-codes.md").read_text()
    assert [int(code) for code in re.findall(r"^\| (\d) \|", codes, re.MULTILINE)] == sorted(ExitCode)
