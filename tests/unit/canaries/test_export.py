"""Alarm rules as Prometheus' own: promtool plays the same windows, and the same alarms are on."""

from __future__ import annotations

import subprocess
from itertools import product
from pathlib import Path
from typing import Any

import pytest
import yaml

from blackstart._shared.documents.problems import DocumentError
from canaries.alarms.availability import Window
from canaries.alarms.evaluation import alarms_for
from canaries.metrics.cases import WHO, promtool_tests, series_of
from canaries.metrics.export import GAME_DAYS, SILENT, built_in, exported
from canaries.metrics.promql import duration, one_of
from canaries.rules.applied import applied
from canaries.rules.file import EXAMPLE, load, parse
from canaries.rules.rule_tests import windows_of
from tests.helpers.programs import needs

needs_promtool = needs("promtool")
EVERYTHING = """\
version: 1
rules:
  - {alert: writes, by: az, az: [a, c], operations: [put, update], min-probes: 150,
     availability: {threshold: 95%, windows: 1, of: 4}}
  - {alert: dark, az: [b], missing: bad, for: 20s, availability: {threshold: 50%}, clear: {threshold: 99%, windows: 4}}
  - {alert: burn, missing: good, burn-rate: {objective: 90%, threshold: 3, long: 2m, short: 40s}, clear: {threshold: 1}}
  - {alert: both, az: [a, b], availability: {threshold: 80%, windows: 2, of: 2}}
  - {alert: all, composite: {alerts: [writes, dark], count: all}, clear: {windows: 2}}
  - {alert: any, composite: {alerts: [all, burn, both], count: any},
     labels: {severity: page, job: x}, annotations: {say: "'\\"{"}}
tests:
  - name: all at once
    probes: 100
    availability: {a: 1*4 0*6 _*3 97%*9 1*9, b: 1*6 0*5 _*4 1*16, c: 1*5 90%*9 1*5 0 1, a/put: 1*8 60%*9 1*3 _*3 1}
"""


def promtool(tmp_path: Path, rules: Any, tests: Any) -> subprocess.CompletedProcess[str]:
    (tmp_path / "rules.yml").write_text(yaml.safe_dump(rules))
    (tmp_path / "tests.yml").write_text(yaml.safe_dump(tests))
    return subprocess.run(
        ["promtool", "test", "rules", "tests.yml"], cwd=tmp_path, capture_output=True, text=True, timeout=60
    )


@needs_promtool
@pytest.mark.slow
def test_the_examples_own_tests_pass_in_promtool_and_a_wrong_one_does_not(tmp_path: Path) -> None:
    """Among them: silence is no success."""
    file, document = load(str(EXAMPLE))
    rules = exported(file, 10.0, document).groups
    done = promtool(tmp_path, rules, promtool_tests(file, "rules.yml"))
    assert done.returncode == 0, done.stderr
    wrong, _ = parse(EXAMPLE.read_text().replace("off*4 on*6 off}", "off*4 on*7 off}"), "x", {})
    assert "zone-down-b" in promtool(tmp_path, rules, promtool_tests(wrong, "rules.yml")).stderr


@needs_promtool
def test_every_kind_of_rule_does_the_same_in_prometheus(tmp_path: Path) -> None:
    """What is wanted of Prometheus is what our own alarms did."""
    file, document = parse(EVERYTHING, "x", {})
    alarms = alarms_for(applied(file, document, "abc", 10.0))
    states: dict[str, list[str]] = {alarm.rule.name: [] for alarm in alarms}
    for window in windows_of(file.tests[0]):
        for alarm in alarms:
            alarm.take(window)
            states[alarm.rule.name].append("on" if alarm.firing else "off")
    assert all({*seen} == {"on", "off"} for seen in states.values()), states
    said = yaml.safe_load(EVERYTHING)
    said["tests"][0]["alarms"] = {name: " ".join(seen) for name, seen in states.items()}
    file, document = parse(yaml.safe_dump(said), "x", {})
    done = promtool(tmp_path, exported(file, 10.0, document).groups, promtool_tests(file, "rules.yml"))
    assert done.returncode == 0, done.stderr


@needs_promtool
@pytest.mark.parametrize("canaries", ["a", "ab", "abc", "abcd"])
def test_the_middle_one_of_the_canaries_counts_for_one_operation_too(tmp_path: Path, canaries: str) -> None:
    file, document = parse(
        "{version: 1, rules: [{alert: x, az: [b], operations: [put], availability: {threshold: 0.5}}]}", "x", {}
    )
    window = Window(0.0, 10.0)
    for canary, good in zip(canaries, (90, 20, 70, 60), strict=False):
        window.put((canary, "b", "put"), 100, good)
        window.put((canary, "b", "get"), 100, 1)
    wanted = window.only("b", ["put"]).of_zone("b")
    query = {
        "expr": 'blackstart:rule_availability{rule="x"}',
        "eval_time": "0s",
        "exp_samples": [
            {
                "labels": 'blackstart:rule_availability{rule="x", az="b", job="canaries", instance="test"}',
                "value": wanted,
            }
        ],
    }
    case = {"interval": "10s", "input_series": [*series_of([window])], "promql_expr_test": [query]}
    tests = {"rule_files": ["rules.yml"], "evaluation_interval": "10s", "tests": [case]}
    done = promtool(tmp_path, exported(file, 10.0, document).groups, tests)
    assert done.returncode == 0, done.stderr


@needs_promtool
@pytest.mark.parametrize(
    ("fails", "wanted"),
    [
        pytest.param(lambda canary, zone: "a" in (canary, zone), 2 / 3, id="a dark zone"),
        pytest.param(lambda canary, zone: canary == "a", 2 / 3, id="a canary that reaches nobody"),
        pytest.param(lambda canary, zone: bool({"a", "b"} & {canary, zone}), 1 / 3, id="two dark zones"),
        pytest.param(lambda canary, zone: canary != zone, 1 / 3, id="each zone alone"),
        pytest.param(lambda canary, zone: True, 0.0, id="all dark"),
    ],
)
def test_the_canary_of_a_dark_zone_is_left_out_in_prometheus_too(tmp_path: Path, fails: Any, wanted: float) -> None:
    file, document = parse("{version: 1, rules: [{alert: x, availability: {threshold: 0.5}}]}", "x", {})
    window = Window(0.0, 10.0)
    for canary, zone in product("abc", repeat=2):
        window.put((canary, zone, "put"), 100, 0 if fails(canary, zone) else 100)
    assert window.overall() == wanted
    sample = {"labels": 'blackstart:rule_availability{rule="x", job="canaries", instance="test"}', "value": wanted}
    query = {"expr": 'blackstart:rule_availability{rule="x"}', "eval_time": "0s", "exp_samples": [sample]}
    case = {"interval": "10s", "input_series": [*series_of([window])], "promql_expr_test": [query]}
    tests = {"rule_files": ["rules.yml"], "evaluation_interval": "10s", "tests": [case]}
    done = promtool(tmp_path, exported(file, 10.0, document).groups, tests)
    assert done.returncode == 0, done.stderr


@needs_promtool
@pytest.mark.long
def test_canaries_that_have_gone_are_an_alarm_and_never_a_success(tmp_path: Path) -> None:
    """An alarm that was on stays on for a while; that nobody watches is told meanwhile, and after it."""
    dark, gone = Window(0.0, 10.0), "stale"
    dark.put(("a", "b", "put"), 10, 0)
    series = [{**one, "values": f"{one['values']}+0x6 {gone}"} for one in series_of([dark])]
    labels = ", ".join(f'{name}="{value}"' for name, value in WHO.items())
    newest = f'blackstart_newest_probe_timestamp_seconds{{canary="a", {labels}}}'
    series.append({"series": newest, "values": f"0+10x6 {gone}"})
    cases = []
    for at, alert, on in (
        ("1m", SILENT, False), ("3m", SILENT, True), ("50m", SILENT, True), ("2h", SILENT, True),
        ("1m", "cfa-zone", True), ("3m", "cfa-zone", True), ("50m", "cfa-zone", False),
    ):  # fmt: skip
        who = {} if at == "2h" else WHO
        more = {"rule": "cfa-zone", "alarm": "cfa-zone-b", "az": "b"} if alert == "cfa-zone" else {}
        cases.append(
            {"eval_time": at, "alertname": alert, "exp_alerts": [{"exp_labels": {**who, **more}}] if on else []}
        )
    rules = exported(built_in(0.9), 10.0).groups
    for group in rules["groups"]:
        for rule in group["rules"]:
            rule.pop("annotations", None)
    case = {"interval": "10s", "input_series": series, "alert_rule_test": cases}
    done = promtool(tmp_path, rules, {"rule_files": ["rules.yml"], "evaluation_interval": "10s", "tests": [case]})
    assert done.returncode == 0, done.stderr


def test_what_means_something_else_in_prometheus_is_said_by_name() -> None:
    file, document = parse(EVERYTHING.replace("missing: bad, for", "for"), "x", {})
    made = exported(file, 10.0, document)
    assert [line.partition(":")[0] for line in made.differs[1:]] == ["dark", "any"]
    assert made.differs[0] == GAME_DAYS
    alert = made.groups["groups"][0]["rules"][-1]
    assert alert["labels"] == {"alarm": "any", "severity": "page"}


def test_a_window_without_data_is_in_no_count_unless_the_rule_says_so() -> None:
    """A rule that took silence for success would clear alarms in an outage of the canaries."""
    text = "{version: 1, rules: [{alert: x, missing: HOW, availability: {threshold: 0.5}}]}"
    found = {}
    for how in ("keep", "bad", "good"):
        file, document = parse(text.replace("HOW", how), "x", {})
        found[how] = exported(file, 10.0, document).groups["groups"][0]["rules"][0]["expr"]
    sent = "sum by (job, instance) ((blackstart_window_probes unless on (job, instance, az) blackstart_exempt))"
    assert found["keep"].endswith(" > 0)")
    assert " or " not in found["keep"]
    assert found["bad"] == f"{found['keep']} or {sent} == 0"
    assert found["good"] == f"{found['keep']} or ({sent} == 0) + 1"


def test_what_users_write_stays_text_in_a_query() -> None:
    assert one_of("az", ['a"b']) == r'az="a\"b"'
    assert one_of("az", ["10.0.0.1:80", 'x"|y']) == r'az=~"10\\.0\\.0\\.1:80|x\"\\|y"'


def test_a_burn_rate_that_is_too_short_for_the_window_is_refused() -> None:
    file, document = parse(EVERYTHING, "x", {})
    with pytest.raises(DocumentError, match="must hold two windows, which last 30s each"):
        exported(file, 30.0, document)


def test_durations_are_prometheus() -> None:
    assert [duration(seconds) for seconds in (29.999, 3600, 90, 0)] == ["29s999ms", "1h", "1m30s", "0s"]


def test_a_missing_program_skips_a_test_here_and_fails_it_in_ci(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("BLACKSTART_TEST_ALL", raising=False)
    assert needs("no-such-program").args == (True,)
    monkeypatch.setenv("BLACKSTART_TEST_ALL", "1")
    assert needs("no-such-program").args == (False,)


def test_built_in_alerts_have_a_summary_and_one_is_always_on() -> None:
    groups = exported(built_in(0.9), 10.0).groups["groups"]
    alerts = [rule for group in groups for rule in group["rules"] if "alert" in rule]
    assert all(alert["annotations"]["summary"] for alert in alerts)
    assert [alert["alert"] for alert in alerts if alert["expr"] == "vector(1)"] == ["blackstart-prometheus-watches"]
