"""Sweeps and moto suites, run as their users run them."""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from loadgen.dynamodb.table import Admin

pytestmark = pytest.mark.slow
SWEEP = ("pytest", "--blackstart-sweep")
SEEDS = ("--seed", "template.yaml", "--seed", "dev-orders=orders.csv")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    shutil.copytree(Path(__file__).with_name("project"), tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("AWS_DEFAULT_REGION", "us-east-1")


def run(*arguments, code):
    done = subprocess.run([sys.executable, "-m", *arguments], capture_output=True, text=True)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.mark.excuse("error-reached-caller")
def test_each_kind_of_finding_reaches_junit_through_xdist():
    said = run(*SWEEP, "swept.py", "--blackstart-faults=all", "-n1", "--junitxml=out.xml", code=1)
    found = {case.get("name"): it.text for case in ElementTree.parse("out.xml").iter("testcase") for it in case}
    flaws = {"twice", "duplicate", "dropped", "stale", "stale_key", "unprocessed_key"}
    assert set(found) == {f"test_{flaw}" for flaw in flaws}, said
    for part in ("at shop.py:10", "ADD n :n", "did its work twice", '{"N": "10"}', "nth=1, attempts=1):"):
        assert part in found["test_twice"]
    assert "items added: 2 instead of 1" in found["test_duplicate"]
    assert "(unprocessed)" in found["test_dropped"]
    assert "(stale)" in found["test_stale"]
    assert "KeyError: 'Item'" in found["test_stale_key"]
    assert "KeyError: 'b'" in found["test_unprocessed_key"]
    assert "[untested:varying-calls]:\n  the calls of swept.py::test_varying differ from run to run\n" in said
    assert "Excused as error-reached-caller:\n  swept.py::test_twice: with conflict at UpdateItem number 1" in said
    assert "Accepted findings: 1." in said
    assert "left out: repeated-calls and exempt-tests" in said


@pytest.mark.parametrize(
    ("flags", "code", "expected"),
    [
        ([], 0, "Faults tried: 3. Findings: 0.\n"),
        (["--blackstart-every-call"], 0, "Faults tried: 6. Findings: 0.\n"),
        (["--blackstart-time-limit=0"], 5, "was fully swept [untested:time-limit]"),
        (["--blackstart-time-limit=0", "--blackstart-accept=untested:time-limit"], 5, "nothing was checked"),
    ],
)
def test_what_is_tried(flags, code, expected):
    assert expected in run(*SWEEP, "swept.py", "-k", "sound", *flags, code=code)


@pytest.mark.parametrize(
    ("flags", "code", "expected"),
    [
        (["-k", "sound or varying"], 5, "The application was not fully tested: the calls of swept.py::test_varying"),
        (
            ["-k", "sound or varying", "-n1"],
            5,
            "[untested:varying-calls]; left out: repeated-calls and deselected-tests",
        ),
        (
            ["-k", "sound or varying", "--blackstart-accept=untested:varying-calls"],
            0,
            "accepted: untested:varying-calls",
        ),
        (["-k", "twice", "--blackstart-accept=cut-after:UpdateItem"], 0, "nothing went wrong but what is accepted"),
        (["-x"], 1, "gaps: untested:not-run"),
    ],
)
def test_an_incomplete_sweep_passes_only_if_its_gaps_are_accepted(flags, code, expected):
    assert expected in run(*SWEEP, "swept.py", "--blackstart-faults=cut-after", *flags, code=code)


@pytest.mark.parametrize(
    ("test", "code", "expected"),
    [
        ("skipped", 0, "left out: skipped-tests"),
        ("own_faults", 5, "[untested:own-faults]"),
        ("marked", 0, "accepted: untested:own-faults"),
        ("failing", 1, "[untested:failing-test]"),
        ("exits", 5, "The run was aborted: pytest stopped early (enough)"),
        ("expected_to_fail", 1, "The application failed"),
    ],
)
def test_what_shrinks_a_sweep_is_named(test, code, expected):
    tests = ["gaps.py::test_swept", f"gaps.py::test_{test}"]
    assert expected in run(*SWEEP, *tests, "--blackstart-faults=cut-after", code=code)


def test_an_error_that_a_caller_handles_is_judged_by_the_test_of_that_caller():
    said = run(*SWEEP, "layers.py", "--blackstart-faults=cut-after", code=1)
    assert "layers.py::test_inner skips the callers that handle a failed condition (check that locks.py:11 " in said
    assert "1. Wrong answer: PutItem at locks.py:5" in said
    assert "1 failed, 1 passed" in said


@pytest.mark.excuse("process-already-broken")
@pytest.mark.parametrize("flags", [[], ["-n1"]])
def test_a_fault_that_breaks_the_process_is_a_finding_and_later_tests_are_not_blamed(flags):
    said = run(*SWEEP, "breaker.py", "--blackstart-faults=cut-after", "--junitxml=out.xml", *flags, code=1)
    results = {}
    for case in ElementTree.parse("out.xml").iter("testcase"):
        results[case.get("name")] = [result.tag for result in case]
    assert results == {
        "test_fails_anyway": ["failure"],
        "test_opens_the_breaker": ["failure"],
        "test_meets_the_open_breaker": ["skipped"],
        "test_has_a_flaw_of_its_own": ["failure"],
    }, said
    assert "cut-after at PutItem left the process broken and UpdateItem went wrong with cut-after" in said
    assert "Excused as process-already-broken:\n  breaker.py::test_meets_the_open_breaker" in said


def test_a_rerun_that_hangs_is_a_finding_and_outlasts_pytest_timeout():
    Path("test_hangs.py").write_text("""
import time
from swept import table

def test_it(table):
    try:
        table.put_item(Item={"pk": "a"})
    except Exception:
        time.sleep(600)
""")
    assert "still running after" in run(*SWEEP, "--blackstart-faults=conflict", "--timeout=19", code=1)


def test_a_moto_suite_passes_unchanged_also_with_a_boolean_setting_and_pdb():
    Path("pyproject.toml").write_text("[tool.pytest]\nblackstart = true\n")
    assert "4 passed" in run("pytest", "with_moto.py", "-n", "auto", "--pdb", code=0)


def test_the_fixtures_need_no_setting():
    assert "3 passed" in run("pytest", "with_moto.py", "swept.py", "-k", "faults_hit or twice or sound", code=0)


def test_a_moto_suite_is_swept():
    said = run(*SWEEP, "with_moto.py", code=1)
    assert "FAILED with_moto.py::test_charge" in said, said
    assert "Faults tried: 6. Findings: 1." in said, said


def test_a_moto_suite_is_swept_with_an_empty_environment_and_with_incomplete_indexes():
    assert "2 passed" in run("pytest", "lax_moto.py", code=0)
    said = run(*SWEEP, "lax_moto.py", "--blackstart-faults=cut-after", code=1)
    assert "untested:" not in said
    assert "Faults tried: 2. Findings: 1." in said


def test_calls_are_told_apart_in_a_test_that_fixes_uuids():
    assert "2 passed" in run("pytest", "fixed_ids.py", code=0)
    assert "Faults tried: 10. Findings: 0." in run(*SWEEP, "fixed_ids.py", "--blackstart-every-call", code=0)


def test_a_line_is_swept_for_each_of_its_conditions_and_callers():
    said = run(*SWEEP, "one_line.py", "--blackstart-faults=cut-after", code=1)
    assert "FAILED one_line.py::test_conditions" in said
    assert "FAILED one_line.py::test_callers" in said
    assert "Left out as repeated-calls:\n  1 fault in one_line.py::test_data\n" in said
    assert "Faults tried: 6. Findings: 1." in said


def test_any_command_is_swept():
    said = sweep_program("shop.charge(table)", "--faults", "cut-after", code=1)
    assert "did its work twice" in said
    assert "Nothing could be tried" in run("blackstart", "sweep", "--", "true", code=3)


def sweep_program(program, *flags, code):
    start = "import boto3, contextlib, os, shop\ntable = boto3.resource('dynamodb').Table('dev-orders')\n"
    return run("blackstart", "sweep", *SEEDS, *flags, "--", sys.executable, "-c", start + program, code=code)


def test_a_command_that_prints_a_conflict_is_untested_until_that_is_accepted():
    assert "[untested:conflict-in-output]" in sweep_program("shop.log(table)", "--faults=conflict", code=3)
    said = sweep_program("shop.log(table)", "--faults=conflict", "--accept=untested:conflict-in-output", code=0)
    assert "Excused as conflict-in-output:" in said


@pytest.mark.excuse("conflict-in-output")
def test_a_command_that_swallows_a_conflict_and_then_fails_is_a_finding():
    program = """
with contextlib.suppress(Exception):
    table.put_item(Item={"pk": "a"})
table.get_item(Key={"pk": "a"}, ConsistentRead=True)["Item"]
"""
    assert "KeyError: 'Item'" in sweep_program(program, "--faults=conflict", code=1)


def test_a_command_that_a_fault_leaves_broken_is_a_finding():
    program = """
os.mkdir("lock")
table.put_item(Item={"pk": "a"}, ConditionExpression="attribute_not_exists(pk)")
os.rmdir("lock")
"""
    assert "cut-after at PutItem left the process broken" in sweep_program(program, code=1)


def test_a_command_that_fails_without_a_fault_is_not_tested():
    assert "[untested:failing-test]" in run("blackstart", "sweep", "--", "false", code=3)


def test_serve_seeds_only_tables_that_it_has_not_kept():
    serve = [sys.executable, "-m", "blackstart", "serve", "--port=0", "--json", "--with-parent", "--data=kept", *SEEDS]
    for seeded in (True, False):
        with subprocess.Popen(serve, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            it = json.loads(server.stdout.readline())
            delete = {"TableName": "dev-orders", "Key": {"pk": {"S": "seeded"}}, "ReturnValues": "ALL_OLD"}
            admin = Admin([it["endpoint"]], it["access_key"], it["secret_key"], it["region"])
            status, answer = admin.call("DeleteItem", delete)
            assert (status, "Attributes" in answer) == (200, seeded)


def test_a_finding_has_the_line_of_an_inherited_test_and_only_the_output_of_the_disturbed_run():
    said = run(*SWEEP, "inherited.py", "--blackstart-faults=cut-after", "--blackstart-time-limit=600", code=1)
    assert "the test failed in line 10 of any_backend.py: AssertionError" in said
    assert "Captured stdout call, with cut-after at PutItem number 1" in said
    assert (said.count("reserved: False"), said.count("reserved: True")) == (1, 0)


@pytest.mark.parametrize("workers", ["-n0", "-n1"])
def test_the_lines_that_a_time_limit_has_left_without_a_fault_are_named(workers):
    said = run(*SWEEP, "swept.py", "-k", "twice", "--blackstart-time-limit=0", workers, code=5)
    assert "no fault within the time limit:\n  UpdateItem at shop.py:10\n" in said


@pytest.mark.parametrize("test", ["once", "warm"])
def test_a_test_that_fails_in_only_one_of_the_two_passes_is_a_gap(test):
    said = run(*SWEEP, "first_pass.py", "-k", f"{test} or later", "--blackstart-time-limit=600", code=5)
    assert f"[untested:flaky-test]:\n  first_pass.py::test_{test}" in said
    assert "2 passed" in said


@pytest.mark.parametrize("test", ["failing", "mended"])
def test_the_first_pass_hides_no_failure_and_stops_where_pytest_would(test):
    tests = (f"first_pass.py::test_{test}", "first_pass.py::test_later")
    assert "1 failed" in run(*SWEEP, *tests, "-x", "--blackstart-time-limit=600", code=1)
    assert not Path("reached").exists()
