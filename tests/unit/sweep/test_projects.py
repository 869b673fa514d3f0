"""Sweeps and moto suites, run as their users run them."""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from loadgen.table import Admin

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


def test_each_kind_of_finding_reaches_junit_through_xdist():
    said = run(*SWEEP, "swept.py", "--blackstart-faults=all", "-n1", "--junitxml=out.xml", code=1)
    found = {case.get("name"): it.text for case in ElementTree.parse("out.xml").iter("testcase") for it in case}
    assert set(found) == {"test_twice", "test_duplicate", "test_dropped", "test_stale"}, said
    for part in ("at shop.py:10", "ADD n :n", "did its work twice", '{"N": "10"}', "nth=1, attempts=1):"):
        assert part in found["test_twice"]
    assert "items added: 2 instead of 1" in found["test_duplicate"]
    assert "(unprocessed)" in found["test_dropped"]
    assert "(stale)" in found["test_stale"]
    assert "test_varying: its calls differ from run to run\nAccepted by markers: 1." in said


@pytest.mark.parametrize(
    ("flags", "code", "expected"),
    [
        ([], 0, "Faults tried: 3. Findings: 0.\n"),
        (["--blackstart-every-call"], 0, "Faults tried: 6. Findings: 0.\n"),
        (["--blackstart-time-limit=0"], 5, "the time limit was reached\nNothing could be tried"),
    ],
)
def test_what_is_tried(flags, code, expected):
    assert expected in run(*SWEEP, "swept.py", "-k", "sound", *flags, code=code)


def test_a_rerun_that_hangs_is_a_finding_and_outlasts_pytest_timeout():
    Path("test_hangs.py").write_text("""
import time
from swept import table

def test_it(table):
    time.sleep(600 * table.put_item(Item={"pk": "a"})["ResponseMetadata"]["RetryAttempts"])
""")
    assert "still running after" in run(*SWEEP, "--blackstart-faults=cut-after", "--timeout=19", code=1)


def test_a_moto_suite_passes_unchanged_also_with_a_boolean_setting_and_pdb():
    Path("pyproject.toml").write_text("[tool.pytest]\nblackstart = true\n")
    assert "4 passed" in run("pytest", "with_moto.py", "-n", "auto", "--pdb", code=0)


def test_the_fixtures_need_no_setting():
    assert "3 passed" in run("pytest", "with_moto.py", "swept.py", "-k", "faults_hit or twice or sound", code=0)


def test_a_moto_suite_is_swept():
    said = run(*SWEEP, "with_moto.py", code=1)
    assert "FAILED with_moto.py::test_charge" in said, said
    assert "Faults tried: 6. Findings: 1." in said, said


def test_any_command_is_swept():
    program = "import boto3, shop; shop.charge(boto3.resource('dynamodb').Table('dev-orders'))"
    said = run("blackstart", "sweep", *SEEDS, "--faults", "cut-after", "--", sys.executable, "-c", program, code=1)
    assert "did its work twice" in said
    assert "Nothing could be tried" in run("blackstart", "sweep", "--", "true", code=3)


def test_serve_seeds_only_tables_that_it_has_not_kept():
    serve = [sys.executable, "-m", "blackstart", "serve", "--port=0", "--json", "--with-parent", "--data=kept", *SEEDS]
    for seeded in (True, False):
        with subprocess.Popen(serve, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            it = json.loads(server.stdout.readline())
            delete = {"TableName": "dev-orders", "Key": {"pk": {"S": "seeded"}}, "ReturnValues": "ALL_OLD"}
            admin = Admin([it["endpoint"]], it["access_key"], it["secret_key"], it["region"])
            status, answer = admin.call("DeleteItem", delete)
            assert (status, "Attributes" in answer) == (200, seeded)
