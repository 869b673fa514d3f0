"""One test file for two programs: ``blackstart alarms test`` and promtool pass and fail it alike."""

from __future__ import annotations

import re
import subprocess
from contextlib import redirect_stdout
from pathlib import Path

import pytest

from canaries.alarms import evaluation
from canaries.rules.file import EXAMPLE
from chaos import cli
from tests.helpers.places import DOCS
from tests.helpers.programs import needs

(BY_HAND,) = re.findall(r"```yaml\n(rule_files:.*?)```", (DOCS / "reference/alarm-rules.md").read_text(), re.DOTALL)
VALUES = "1x2 0x4 1x5"
MORE = "    alert_rule_test:"


def export(path: Path, *arguments: str) -> None:
    with path.open("w") as file, redirect_stdout(file):
        assert cli.run(["alarms", "export", *arguments]) == 0


def written(tmp_path: Path, old: str = "", new: str = "") -> Path:
    assert old in BY_HAND
    export(tmp_path / "rules.yml")
    (path := tmp_path / "tests.yml").write_text(BY_HAND.replace(old, new))
    return path


def ours(path: Path) -> int:
    return cli.run(["alarms", "test", str(path)])


def both(path: Path) -> tuple[int, int]:
    return ours(path), subprocess.run(["promtool", "test", "rules", path], timeout=120).returncode


def probes(sent: str, good: str) -> str:
    line = """      - {{series: 'blackstart_window_{}{{az="b"}}', values: {}}}\n"""
    return line.format("probes", sent) + line.format("good_probes", good) + MORE


@needs("promtool")
@pytest.mark.long
@pytest.mark.parametrize(
    ("old", "new", "code"),
    [
        ("", "", 0),
        (VALUES, "1 _x2 0 _x4 1", 0),
        (VALUES, "1-0.04x7 1", 0),
        (VALUES, "1x2 0x4 NaNx5", 1),
        (VALUES, "1x2 0.9x4 1x5", 1),
        (MORE, probes("5", "5x2 0x4 5"), 0),
        (" interval: 10s", " interval: 20s", 1),
        ("eval_time: 30s", "eval_time: 39s", 0),
        ("eval_time: 30s", "eval_time: 40s", 1),
        ("rule: cfa-zone", "rule: other", 1),
        ("rules.yml", "'rul*.yml'", 0),
    ],
)
def test_a_file_written_by_hand_is_judged_alike(tmp_path: Path, old: str, new: str, code: int) -> None:
    assert both(written(tmp_path, old, new)) == (code, code)


@needs("promtool")
@pytest.mark.long
def test_exported_tests_pass_both(tmp_path: Path) -> None:
    export(tmp_path / "rules.yml", str(EXAMPLE))
    export(tmp_path / "tests.yml", str(EXAMPLE), "--tests", "rules.yml")
    assert both(tmp_path / "tests.yml") == (0, 0)


def test_an_alarm_of_ours_that_never_clears_fails_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    take = evaluation.Alarm.take
    monkeypatch.setattr(evaluation.Alarm, "take", lambda self, window: None if self.firing else take(self, window))
    assert ours(written(tmp_path)) == 1
    assert 'differs at 90s\n         wanted no alarm\n         got    {alarm="cfa-zone-b"' in capfd.readouterr().out


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        (MORE, f"    promql_expr_test: [{{expr: up}}]\n{MORE}", "promql_expr_test: .*evaluates no PromQL"),
        ("alertname: cfa-zone", "alertname: blackstart-canaries-silent", "only promtool can test it"),
        ("alertname: cfa-zone", "alertname: cfa-zones", "no rule 'cfa-zones'; did you mean"),
        ("alertname: cfa-zone", "alertname: cfa-availability", "needs the series blackstart_window_probes"),
        ("blackstart_availability_ratio", "up", "no alarm uses 'up'"),
        ('az="b"', 'az="b", job="x"', "needs the series"),
        (VALUES, "1 stale", "is stale or has no value at 10s"),
        (VALUES, "1*3", "is not understood: write 1, 1x5"),
        (VALUES, "1x999999999", "the limit"),
        (MORE, probes("5", "5"), "at 30s .* is 0.0, and its probes make it 1.0"),
        (" interval: 10s", "", "interval: is required"),
        (" interval: 10s", " interval: 0s", "greater than 0"),
        ("evaluation_interval: 10s", "", "evaluation_interval: write 10s"),
        ("rules.yml", str(EXAMPLE), "does not say which rules it was exported from"),
    ],
)
def test_what_we_cannot_judge_is_refused_by_name(
    tmp_path: Path, old: str, new: str, said: str, capfd: pytest.CaptureFixture[str]
) -> None:
    assert ours(written(tmp_path, old, new)) == 2
    assert re.search(said, " ".join(capfd.readouterr().err.split()))


def test_rules_that_were_edited_after_the_export_are_refused(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    path, rules = written(tmp_path), tmp_path / "rules.yml"
    rules.write_text(rules.read_text().replace(">= 2", ">= 3"))
    assert ours(path) == 2
    assert "'cfa-availability' is not as it was exported" in capfd.readouterr().err
