"""Latency in rules and objectives: in alarms, across a restart, in budgets, and as Prometheus' rules."""

import time
from types import SimpleNamespace

import pytest

from blackstart._shared.documents.problems import DocumentError
from canaries.alarms.availability import Sample, Windows
from canaries.alarms.evaluation import alarms_for
from canaries.history.series import Series
from canaries.metrics.cases import promtool_tests
from canaries.metrics.export import exported
from canaries.metrics.meter import Meter
from canaries.rules.applied import applied
from canaries.rules.budget import SERIES, budgets, most_spent
from canaries.rules.file import parse
from canaries.rules.rule_tests import tried
from tests.helpers.programs import needs
from tests.unit.canaries.test_export import promtool

RULES = """
version: 1
objectives: [{name: prompt, target: 90%, within: 300ms, budgetingMethod: Occurrences}]
rules:
  - {alert: slow, by: az, latency: {percentile: 90, within: 300ms, windows: 1, of: 1}}
  - {alert: very-slow, latency: {threshold: 90%, within: 2s, windows: 1, of: 1}}
  - {alert: burn, burn-rate: {objective: prompt, threshold: 2, long: 40s, short: 20s}}
tests:
  - name: slow answers, and none
    availability: {a: 1*8 0 1, b: 1}
    latency: {a: 20ms*2 1s*3 20ms}
    alarms: {slow-a: off*2 on*3 off*3 on off, very-slow: off*8 on off, burn: off*3 on*3 off}
"""


def window_with(*times_ms, failed=0):
    windows = Windows(0.0, 10.0, parse(RULES, "rules", {})[0].limits_ms)
    for took_ms in times_ms:
        windows.add(Sample(1.0, "here", "a", "request", True, took_ms))
    for _ in range(failed):
        windows.add(Sample(1.0, "here", "a", "request", False, 1.0))
    (window,) = windows.close(10.0, 0.0)
    return window


def firing_after(window):
    alarms = alarms_for(applied(*parse(RULES, "rules", {}), ["a"], 10.0))
    return [alarm.rule.name for alarm in alarms if alarm.take(window)]


@pytest.mark.parametrize(
    ("times_ms", "failed", "firing"),
    [
        ([300] * 9 + [5000], 0, []),
        ([300] * 8 + [301] * 2, 0, ["slow-a"]),
        ([1] * 8, 2, ["slow-a", "very-slow"]),
        ([], 0, []),
    ],
)
def test_a_percentile_is_a_share_within_the_limit_and_errors_are_not_fast(times_ms, failed, firing):
    assert firing_after(window_with(*times_ms, failed=failed)) == firing


def test_stored_windows_and_budgets_know_only_the_limits_that_were_measured(tmp_path):
    series = Series(tmp_path / SERIES)
    series.add(window_with(*[1] * 6, *[400] * 4), time.time() - 1)
    (stored,) = series.since(time.time() - 60, 10.0)
    series.close()
    assert (firing_after(stored), stored.overall(), stored.within(7.0).overall()) == (["slow-a", "burn"], 1, None)
    (objective,) = parse(RULES, "rules", {})[0].objectives
    found = budgets(tmp_path, objectives=[objective, objective.model_copy(update={"within": 0.007})])
    assert [budget.availability for budget in found] == [pytest.approx(0.6), None]
    assert found[0].promise == "90 % within 300 ms over 30 days"


def test_the_counts_are_metrics():
    meter = Meter(["here"])
    meter.watch(["a"], {"a": ["request"]})
    meter.show(window_with(1, 400), ())
    assert b'prompt_probes{canary="here",az="a",operation="request",within="0.3"} 1\n' in meter.text()


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [("percentile: 90, ", "", "give one of"), ("within: 2s", "within: 300", "300s or 300ms")],
)
def test_mistakes(old, new, problem):
    with pytest.raises(DocumentError, match=problem):
        parse(RULES.replace(old, new), "rules", {})


def test_the_files_own_cases():
    assert [outcome.differences for outcome in tried(*parse(RULES, "rules", {}))] == [()]


@needs("promtool")
def test_prometheus_agrees(tmp_path):
    file, document = parse(RULES, "rules", {})
    done = promtool(tmp_path, exported(file, 10.0, document).groups, promtool_tests(file, "rules.yml"))
    assert done.returncode == 0, done.stdout + done.stderr


def test_of_many_budgets_those_with_the_least_left_are_shown():
    found = [SimpleNamespace(left=left) for left in (None, 0.9, -2.0, 0.1)]
    assert [budget.left for budget in most_spent(found, 2)] == [-2.0, 0.1]
    assert most_spent(found, 4) == found
