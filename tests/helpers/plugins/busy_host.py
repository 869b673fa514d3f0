"""A pytest plug-in that defers a test whose game day was invalid because the host was busy.

Such a test has shown nothing. If ``BLACKSTART_TEST_DEFERRED`` names a file, the test's id is appended to it, and the
test is reported as skipped. CI then plays it once more, alone and without that variable. Any other failure stands.
"""

import json
import os
from pathlib import Path

import pytest

from blackstart.excuses import Excuse
from reports.judges.words.wording import BUSY_HOST

RESULTS = ("verdict.json", "audit.json", "search.json")
NEED_PROCESSORS = ("load:", "steady-state")
"""Claims that a busy host leaves untested without their saying so: the load falls behind, or its requests time out."""
OWN_FAILURES = ("platform", "timeline")
"""Gaps that show a defect of Blackstart, whatever the host did."""


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    deferred = os.environ.get("BLACKSTART_TEST_DEFERRED")
    if not (deferred and report.failed and call.when == "call" and "tmp_path" in item.funcargs):
        return report
    result = last_result(item.funcargs["tmp_path"])
    if not is_spoiled_by_the_host(result):
        return report
    with open(deferred, "a") as file:
        print(item.nodeid, file=file)
    gaps = "; ".join(claim["text"] for claim in gaps_of(result))
    report.outcome = "skipped"
    report.longrepr = (str(item.path), item.location[1] + 1, f"{item.name} is deferred, the host was busy: {gaps}")
    return report


def last_result(folder: Path) -> dict:
    """The newest result that a test's commands have stored. It has accepted the earlier ones, or would have stopped."""
    paths = [Path(parent, name) for parent, _, names in os.walk(folder) for name in names if name in RESULTS]
    if not paths:
        return {}
    return json.loads(max(paths, key=os.path.getmtime).read_text())


def gaps_of(result):
    untested = [claim for claim in result.get("claims", ()) if claim["state"] == "untested"]
    return [claim for claim in untested if not claim.get("excluded") and not claim.get("accepted")]


def is_spoiled_by_the_host(result):
    """Whether the result is invalid, and the host has caused one of its gaps.

    One is enough: it brings others along, such as faults that were never injected, and the test may expect some.
    """
    gaps = gaps_of(result)
    if result.get("verdict") != "invalid" or any(gap["id"] in OWN_FAILURES for gap in gaps):
        return False
    was_busy = BUSY_HOST in str(result.get("why"))
    return any(blames_the_host(gap) or (was_busy and gap["id"].startswith(NEED_PROCESSORS)) for gap in gaps)


def blames_the_host(claim):
    excuses = [excused["excuse"] for excused in claim.get("excused", ())]
    if Excuse.BUSY_HOST.of("").excuse in excuses:
        return True
    # The words of an audit, whose gaps may carry no excuse.
    return any(words in claim["text"] for words in ("host was busy", "busy host", "kept the processors busy"))
