"""The plug-ins that let tests run side by side, tried on test files of their own."""

import json
import os
import subprocess
import sys

import msgspec
import pytest

from blackstart.claims import Claim
from blackstart.excuses import Excuse
from reports.judges.words.wording import BUSY_HOST
from reports.rundir import Verdict
from tests.helpers.places import ROOT
from tests.helpers.plugins.busy_host import is_spoiled_by_the_host, last_result

SLOW = Claim("recovery.writes", "untested", "writes paused", excused=(Excuse.BUSY_HOST.of("a pause"),))
LOW_LOAD = Claim("load:offered", "untested", "the load stayed below its floor")
UNSTEADY = Claim("steady-state", "untested", "there was no steady state to begin with")
NOT_INJECTED = Claim("fault:cut", "untested", "the fault 'cut' was never injected")
CRASH = Claim("platform", "untested", "a thread crashed")
LOSS = Claim("durability", "refuted", "a write was lost")
OF_AN_AUDIT = Claim("pause:db", "untested", "routes stayed slow afterwards, but the host was busy")
EXPECTED = Claim("load:db", "untested", "the load does not reach db")
LEFT_OUT = Claim("other-experiments", "untested", "--only leaves out 4", excluded=True)


def stored(word, *claims, why=()):
    return msgspec.json.encode(Verdict(verdict=word, claims=list(claims), why=list(why))).decode()


@pytest.mark.parametrize(
    ("verdict", "is_deferred"),
    [
        (stored("invalid", SLOW), True),
        (stored("invalid", EXPECTED, OF_AN_AUDIT, LEFT_OUT), True),
        (stored("invalid", EXPECTED, LEFT_OUT), False),
        (stored("invalid", LOW_LOAD, why=[BUSY_HOST]), True),
        (stored("invalid", UNSTEADY, NOT_INJECTED, why=[BUSY_HOST]), True),
        (stored("invalid", NOT_INJECTED, why=[BUSY_HOST]), False),
        (stored("invalid", LOW_LOAD), False),
        (stored("invalid", SLOW, CRASH, why=[BUSY_HOST]), False),
        (stored("invalid", why=[BUSY_HOST]), False),
        (stored("failed", SLOW, LOSS, why=[BUSY_HOST]), False),
        ("{}", False),
    ],
    ids=[
        "excused",
        "audit",
        "quiet audit",
        "low load",
        "unsteady",
        "no fault",
        "quiet host",
        "crash",
        "no claims",
        "failed",
        "no result",
    ],
)
def test_only_an_invalid_result_with_a_gap_that_the_host_has_caused_is_deferred(verdict, is_deferred):
    assert is_spoiled_by_the_host(json.loads(verdict)) == is_deferred


def test_the_newest_result_counts(tmp_path):
    for age, name, word in ((2, "a", "invalid"), (1, "b", "failed"), (3, "c", "invalid")):
        (tmp_path / name).mkdir()
        (tmp_path / name / "verdict.json").write_text(stored(word, SLOW))
        os.utime(tmp_path / name / "verdict.json", (0, 1000 - age))
    assert last_result(tmp_path)["verdict"] == "failed"


def run_tests(folder, source, plugin, **variables):
    (folder / "test_it.py").write_text(source)
    command = [sys.executable, "-m", "pytest", "-q", "-rA", "-p", f"tests.helpers.plugins.{plugin}"]
    environment = os.environ | {"PYTHONPATH": str(ROOT)} | variables
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True).stdout


@pytest.mark.long
def test_a_test_is_deferred_only_if_somebody_will_play_it_again(tmp_path):
    source = f"""import pytest
@pytest.mark.parametrize("verdict", {[stored("invalid", SLOW), stored("failed", LOSS)]}, ids=["busy", "lost"])
def test_day(tmp_path, verdict):
    (tmp_path / "verdict.json").write_text(verdict)
    assert False
"""
    deferred = tmp_path / "deferred"
    assert "1 failed, 1 skipped" in run_tests(tmp_path, source, "busy_host", BLACKSTART_TEST_DEFERRED=str(deferred))
    assert deferred.read_text() == "test_it.py::test_day[busy]\n"
    assert "2 failed" in run_tests(tmp_path, source, "busy_host", BLACKSTART_TEST_DEFERRED="")


@pytest.mark.long
def test_a_deterministic_test_may_wait_but_not_compute_beyond_its_limit(tmp_path):
    source = """import pytest, time
pytestmark = pytest.mark.timeout(0.3)
@pytest.mark.deterministic
def test_waits():
    time.sleep(0.5)
@pytest.mark.deterministic
def test_computes():
    while True: pass
def test_waits_on_the_clock():
    time.sleep(60)
"""
    output = run_tests(tmp_path, source, "cpu_time")
    assert "PASSED test_it.py::test_waits\n" in output
    assert "more than 0.3 s of CPU time" in output
    assert "2 failed, 1 passed" in output
