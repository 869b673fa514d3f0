"""The report's headline figures agree with the recovery of each fault."""

import re

import pytest
from msgspec.structs import replace

from reports.judges.judge import gather, judge
from reports.render.page import render
from reports.rundir import Recovery
from tests.helpers.report_runs import Shape, make_run

HARMLESS = Recovery(fault="harmless", struck=0, redundancy_lost=False)
RECOVERED = Recovery(fault="recovered", writes_stopped_s=1.5, redundancy_s=4.0, redundancy_lost=True)
UNRECOVERED = Recovery(fault="unrecovered", redundancy_lost=True)


@pytest.fixture(scope="module")
def judged(tmp_path_factory):
    evidence = gather(make_run(tmp_path_factory.mktemp("run"), Shape(rate=20)))
    return evidence, judge(evidence)


@pytest.mark.parametrize(
    ("recovery", "acknowledged", "writes", "redundancy"),
    [
        ([], 100, "– no fault", "– no fault"),
        ([HARMLESS], 100, "– never stopped", "– never lost"),
        ([HARMLESS], 0, "– no writes", "– never lost"),
        ([HARMLESS, RECOVERED], 100, "1.5 s in any part", "4.0 s from injection"),
        ([RECOVERED, UNRECOVERED], 100, "1.5 s in any part", "– not in this run"),
    ],
)
def test_the_tiles_show_the_worst_recovery(judged, recovery, acknowledged, writes, redundancy):
    evidence, verdict = judged
    verdict = replace(verdict, recovery=recovery, load=replace(verdict.load, acknowledged_writes=acknowledged))
    text = " ".join(re.sub(r"<[^>]+>", " ", render(evidence, verdict)).split())
    assert f"Longest time without writes {writes}" in text
    assert f"Redundancy back after {redundancy}" in text
