"""Acknowledged and lost writes are one total over all loads, wherever they are shown."""

import re

import pytest
from msgspec.structs import replace

from reports.judges.comparing.figures import FIGURES_BY_KEY
from reports.judges.comparing.regressions import compare
from reports.judges.expectations import Measurements, grade
from reports.judges.judge import gather, judge
from reports.judges.run_claims import decided
from reports.render.headline import headline
from reports.render.page import render
from reports.rundir import CheckResult, Plan, Verdict
from tests.helpers.report_runs import FAULT, Shape, make_run

PLAN = Plan(playbook="day", expect={"data": {"lost": 0}})
UNREAD = CheckResult(name="journey", result="unknown", looked_at=735, why="no final read")


def built_in(lost=0):
    return CheckResult(name="durability", result="failed" if lost else "ok", looked_at=298, found=lost)


def declared(**fates):
    found = sum(fates.values())
    return CheckResult(name="journey", result="failed" if found else "ok", looked_at=735, found=found, counts=fates)


def verdict_of(*checks):
    expect = grade(PLAN, Measurements(checks))
    return decided(Verdict(verdict="invalid", checks=list(checks), expect=expect), PLAN)


@pytest.fixture(scope="module")
def evidence(tmp_path_factory):
    return gather(make_run(tmp_path_factory.mktemp("run"), Shape(rate=20)))


@pytest.mark.parametrize(
    ("checks", "told", "lost", "result"),
    [
        ([built_in(), declared()], "All 1,033 acknowledged writes survived", 0, "ok"),
        ([built_in(), declared(lost=124)], "124 acknowledged writes were lost", 124, "failed"),
        ([built_in(2), declared(lost=124)], "126 acknowledged writes were lost", 126, "failed"),
        ([built_in(), declared(duplicated=3)], "3 writes were duplicated", 0, "ok"),
    ],
)
def test_every_place_has_the_same_total(evidence, checks, told, lost, result):
    verdict = verdict_of(*checks)
    assert headline(verdict, PLAN, None) == f"{told} without any fault"
    assert verdict.why[0].count("acknowledged writes") <= 1
    assert [(it.measured, it.result) for it in verdict.expect] == [(f"{lost} lost", result)]
    assert FIGURES_BY_KEY["lost_writes"].read(verdict).number == lost
    page = render(evidence, replace(judge(evidence), checks=checks))
    assert f"Acknowledged writes lost {lost} of 1,033" in " ".join(re.sub(r"<[^>]+>", " ", page).split())


def test_a_loss_of_declared_writes_is_a_regression():
    rows = compare(verdict_of(built_in(), declared()), verdict_of(built_in(), declared(lost=124)))
    assert [(row.b.text, row.change) for row in rows if row.key == "lost_writes"] == [("124", "worse")]


@pytest.mark.parametrize(("lost", "result", "figure"), [(0, "unknown", None), (2, "failed", 2)])
def test_a_load_that_was_not_read_back_hides_no_loss_and_proves_no_zero(lost, result, figure):
    verdict = verdict_of(built_in(lost), UNREAD)
    assert [it.result for it in verdict.expect] == [result]
    assert FIGURES_BY_KEY["lost_writes"].read(verdict).number == figure


def test_lost_writes_of_the_built_in_load_say_when_they_vanished(tmp_path):
    verdict = judge(gather(make_run(tmp_path, Shape(rate=20, lose=3))))
    (check,) = (check for check in verdict.checks if check.name == "durability")
    told = re.findall(r"(\d+) vanished between a \w+ at (\S+) s and .*? at (\S+) s, with '(.*?)' in between", check.why)
    ((count, since_s, until_s, fault),) = told
    assert (int(count), fault) == (check.found, verdict.faults[0].name)
    assert float(since_s) <= FAULT < float(until_s)
