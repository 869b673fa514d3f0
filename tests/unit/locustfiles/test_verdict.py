"""What a locustfile has found, in the verdict and the report of a made-up run."""

import pytest
from msgspec.structs import replace

from reports.conclude import conclude, stored_verdict, unrepeatable
from reports.judges.judge import gather, judge
from reports.rundir import CheckResult
from reports.rundir.locust import Assertion, LocustResults
from tests.helpers.report_runs import Shape, make_run

BOOKS = CheckResult(name="books", title="The books balance", result="ok", why="it holds", looked_at=1, tables=["sums"])


@pytest.fixture
def run(tmp_path):
    return make_run(tmp_path, Shape())


def judged(run, **results):
    run.write_locust(LocustResults(**results))
    return conclude(run)


def test_a_check_that_holds_is_named_with_its_tables_and_so_are_the_tables_that_nothing_has_read(run):
    verdict = judged(run, checks=[BOOKS], written=["logs", "sums"], read_back=["logs"])
    assert (verdict.verdict, verdict.logical_validation.result) == ("passed", "passed")
    assert "the locustfile's check books held on the table sums" in verdict.logical_validation.why
    for text in (verdict.why[0], verdict.logical_validation.why):
        assert "othing validated what the locustfile wrote to the table logs" in text
    assert "The books balance" in run.report.read_text()


@pytest.mark.parametrize(
    ("result", "word", "validation"), [("failed", "failed", "failed"), ("unknown", "invalid", "untested")]
)
def test_a_check_that_does_not_hold_decides_with_its_message(run, result, word, validation):
    verdict = judged(run, checks=[replace(BOOKS, result=result, why="<b>7 are missing")], written=["sums"])
    assert (verdict.verdict, verdict.logical_validation.result) == (word, validation)
    assert "7 are missing" in verdict.why[0]
    assert verdict.load.unvalidated == ["sums"] * (result == "unknown")
    assert "<b>7 are" not in run.report.read_text()


def test_a_failed_assertion_is_told_with_its_text_and_its_first_time(run):
    verdict = judged(run, assertions=[Assertion("no balance", "mine.py, line 7", run.start_boot_s + 12.5, 25)])
    assert (verdict.verdict, verdict.logical_validation.result) == ("failed", "failed")
    assert "an assertion failed 25 times, first at 12.5 s: no balance (mine.py, line 7)" in verdict.why[0]


@pytest.mark.parametrize(
    ("results", "word"),
    [
        ({"exit_code": 1}, "failed"),
        ({"unheard": "it hung"}, "invalid"),
        ({"exit_code": 0}, "passed"),
        ({"exit_code": 0, "checks": [replace(BOOKS, result="failed")]}, "failed"),
    ],
)
def test_an_exit_code_can_only_fail_a_run(run, results, word):
    assert judged(run, **results).verdict == word


def test_a_check_cannot_stand_in_for_one_of_ours(run):
    verdict = judged(run, checks=[replace(BOOKS, name="durability")])
    again = judge(gather(run), also=unrepeatable(run))
    assert [check.name for check in again.checks] == [check.name for check in verdict.checks]
    titles = {check.name: check.title for check in verdict.checks if "durability" in check.name}
    assert titles == {"durability": "", "locustfile:durability": BOOKS.title}


def test_a_recheck_carries_over_the_checks_that_the_shop_had_in_a_stored_run(run):
    lost = CheckResult(name="shop_orders", result="failed", why="order 7 is lost", looked_at=9, found=1)
    verdict = conclude(run)
    validation = replace(verdict.logical_validation, checks=[*verdict.logical_validation.checks, lost.name])
    run.write_verdict(replace(verdict, checks=[*verdict.checks, lost], logical_validation=validation))
    run.write_plan(replace(run.read_plan(), checks=[*run.read_plan().checks, lost.name]))
    run.locust.write_text('{"schema": 1, "seconds": 9, "workers": 3, "finished_tasks": 5}')
    again = judge(gather(run), also=unrepeatable(run))
    assert (again.verdict, again.logical_validation.result) == ("failed", "failed")
    assert [check.why for check in again.checks if check.name == lost.name] == [lost.why]
    assert stored_verdict(run).checks[-1].title == "Shop orders"
