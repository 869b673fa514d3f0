"""Logical validation and the scrub: what they sum up, and that neither passes without evidence."""

import json

import pytest
from msgspec.structs import replace

from reports.conclude import conclude
from reports.judges.checkers.evidence import Check
from reports.judges.checkers.registry import checks
from reports.judges.judge import gather
from reports.judges.system_report import system_report_type
from reports.render.markdown import markdown
from reports.render.opening import opening
from reports.render.run import ReportedRun
from reports.rundir import CheckResult, Plan, Verdict
from tests.helpers.report_runs import Shape, ledger, make_run

OURS = Plan(playbook="day")


def result(name, result="ok", looked_at=7, **more):
    return CheckResult(name=name, result=result, looked_at=looked_at, **more)


def summed(*results, plan=OURS, **more):
    return system_report_type(plan).with_named_results(Verdict(verdict="passed", checks=list(results), **more), plan)


@pytest.mark.parametrize(
    ("results", "outcome"),
    [
        ([result("durability"), result("transactions", "skipped", 0)], "passed"),
        ([result("durability"), result("replicas_agree", "failed")], "passed"),
        ([result("durability"), result("indexes", "failed")], "failed"),
        ([result("durability", "unknown"), result("indexes", "failed")], "failed"),
        ([result("durability"), result("linearizability", "unknown")], "untested"),
        ([result("durability"), result("indexes", looked_at=0)], "untested"),
        ([result("durability", "skipped"), result("canaries")], "untested"),
        ([], "untested"),
    ],
)
def test_logical_validation_is_the_worst_of_its_checks(results, outcome):
    assert summed(*results).logical_validation.result == outcome


@pytest.mark.parametrize(
    ("results", "outcome"),
    [
        ([result("replicas_agree"), result("corruption", "skipped", 0)], "passed"),
        ([result("replicas_agree"), result("durability", "failed")], "passed"),
        ([result("replicas_agree"), result("corruption", "failed")], "failed"),
        ([result("replicas_agree"), result("archive_agrees", "failed")], "failed"),
        ([result("replicas_agree"), result("corruption", "unknown")], "untested"),
        ([result("replicas_agree", "skipped"), result("corruption")], "untested"),
        ([], "untested"),
    ],
)
def test_the_scrub_is_the_worst_of_its_checks(results, outcome):
    assert summed(*results).scrub.result == outcome


def test_a_run_that_ended_early_passes_neither():
    verdict = summed(result("linearizability"), result("replicas_agree"), ended="interrupted")
    assert [named.result for named in verdict.named_results().values()] == ["untested", "untested"]


def test_what_the_playbook_leaves_out_is_not_validated():
    plan = replace(OURS, extra={"left_out": ["durability"]})
    assert summed(result("indexes"), plan=plan).logical_validation.result == "untested"
    kept = replace(OURS, extra={"left_out": ["leftovers"]})
    assert summed(result("indexes"), plan=kept).logical_validation.result == "passed"


def test_a_lost_ledger_is_not_told_as_undamaged_disks():
    scrub = summed(result("replicas_agree"), result("corruption", "unknown", 0)).scrub
    assert scrub.why == "corruption could not be decided; at the end, no difference in 7 replicas"


def test_a_check_joins_by_naming_what_it_validates(monkeypatch):
    orders = Check(None, title="Orders", failure="orders are missing", validates="confirmed order")
    monkeypatch.setattr("cluster.gameday.reports.named_results.checks", lambda: {**checks(), "orders": orders})
    validation = summed(result("durability"), result("orders", looked_at=1200)).logical_validation
    assert validation.checks == ["durability", "orders"]
    assert validation.why == "no violation in 7 acknowledged writes and 1,200 confirmed orders"


def test_the_scrub_counts_the_ledger():
    damage = [ledger("found"), ledger("missed"), replace(ledger("missed"), live=False)]
    scrub = summed(result("replicas_agree"), result("corruption", "failed"), damage=damage).scrub
    assert (scrub.damaged, scrub.found, scrub.repaired, scrub.in_free_space) == (2, 1, 1, 1)


def test_another_system_has_neither():
    assert not summed(result("durability"), plan=Plan(playbook="day", extra={"targets": "t.yaml"})).named_results()


@pytest.mark.long
def test_they_are_stored_and_shown_and_an_older_run_gets_them_too(tmp_path):
    run = make_run(tmp_path, Shape(rate=60, lose=1, rot="found"))
    verdict = conclude(run)
    stored = json.loads(run.verdict.read_bytes())
    assert (stored["logical_validation"]["result"], stored["scrub"]["result"]) == ("failed", "passed")
    assert "| Logical validation | failed | 1 acknowledged write was lost" in markdown(verdict)
    assert '<b>The scrub</b> <span class="pill ok">passed</span> 1 place on a disk' in run.report.read_text()
    older = replace(verdict, logical_validation=None, scrub=None)
    assert [card.result for card in opening(ReportedRun(gather(run), older)).results] == ["failed", "passed"]
