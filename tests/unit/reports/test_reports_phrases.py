"""Lists, plurals, times and shares: said in one place, so said alike."""

from __future__ import annotations

import pytest

from blackstart._shared import phrases
from reports.judges.words.wording import place, story
from reports.rundir import CheckResult, FaultRecord, LoadSummary, NodeInfo, Plan, PlannedFault, Verdict
from tests.helpers.in_process.verdicts import verdict_on


def test_lists_and_plurals() -> None:
    assert phrases.listed([]) == ""
    assert phrases.listed(["a", "b"]) == "a and b"
    assert phrases.named("zone", ["a", "b", "c"]) == "zones a, b and c"
    assert phrases.shortened(["a", "b", "c", "d"]) == "a, b, c and 1 more"
    assert phrases.counted(1, "fault") == "1 fault"
    assert phrases.counted(1204, "reply is", "replies are") == "1,204 replies are"
    assert phrases.every(1, "disk") == "the one disk"
    assert phrases.every(3, "disk") == "all 3 disks"


@pytest.mark.parametrize(
    ("subject", "verb", "said"),
    [
        ("zone a", "was cut off", "zone a was cut off"),
        ("zones a and b", "was cut off", "zones a and b were cut off"),
        ("all zones", "has no power", "all zones have no power"),
        ("x, y and 1 more", "had its disk damaged", "x, y and 1 more had their disks damaged"),
        ("all zones", "suffers meteor", "all zones suffer meteor"),
    ],
)
def test_verbs_agree(subject: str, verb: str, said: str) -> None:
    assert phrases.agreeing(subject, verb) == said


def test_times_are_rounded_to_the_nearest_everywhere() -> None:
    assert [phrases.span(value) for value in (0.0, 0.4, 17.6, 59.6, 125, 3 * 3600 + 61, 90_000)] == [
        "0 s", "0.4 s", "18 s", "1 min 00 s", "2 min 05 s", "3 h 01 min", "1 d 1 h",
    ]  # fmt: skip
    assert phrases.seconds(17.55 + 0.01) == "17.6 s"
    assert [phrases.latency(value) for value in (2.53, 18.7, 1532)] == ["2.5 ms", "19 ms", "1.5 s"]
    assert [phrases.ago(value) for value in (52.9, 190, 7300, 86400, 200_000)] == [
        "52 s", "3 min", "2 h", "1 day", "2 days",
    ]  # fmt: skip


def test_names_that_are_taken_count_on() -> None:
    assert phrases.distinct("power-off 1", ()) == "power-off 1"
    assert phrases.distinct("power-off 1", {"power-off 1", "power-off 2"}) == "power-off 3"
    assert phrases.distinct("zone b goes dark", {"zone b goes dark"}) == "zone b goes dark 2"


def test_a_headline_of_four_faults_is_a_sentence() -> None:
    nodes = [NodeInfo(name=f"storage-{az}", role="storage", az=az, rack=f"{az}1") for az in "abc"]
    faults = [
        FaultRecord(name=f"f{n}", kind="power-off", targets=targets, injected_s=float(n), healed_s=n + 17.6)
        for n, targets in enumerate([["storage-a"], ["storage-a", "storage-b"], ["storage-c"], ["storage-c"]])
    ]
    verdict = Verdict(
        verdict="passed", playbook="p", runtime="local", seed=1, commit="", seconds=60.0, load=LoadSummary(),
        faults=faults, checks=[],
    )  # fmt: skip
    assert (
        "when zone a lost power for 18 s, zones a and b lost power for 18 s, zone c lost power for 18 s and "
        "1 more fault occurred"
    ) in story(verdict, Plan(playbook="p", nodes=nodes))
    assert place(["storage-a", "storage-c"], nodes) == "zones a and c"


def test_all_zones_of_a_region_are_called_by_it() -> None:
    regions = {"a": "near", "b": "near", "c": "far", "d": "far"}
    nodes = [NodeInfo(name=f"{az}1", role="storage", az=az, region=region) for az, region in regions.items()]
    assert place(["c1", "d1"], nodes) == "region far"
    assert place(["b1", "c1", "d1"], nodes) == "zones b, c and d"


def test_a_headline_tells_of_a_faulty_job_and_what_was_restored() -> None:
    job = PlannedFault(name="job", kind="surge", targets=["table load"], at_s=0, options={"profile": "careless"})
    faults = [
        FaultRecord(name="job", kind="surge", targets=job.targets, injected_s=1.0, healed_s=6.0, effect="confirmed")
    ]
    checks = [CheckResult(name="restores", result="ok", looked_at=1)]
    assert verdict_on(Plan(playbook="p", faults=[job]), faults=faults, checks=checks).why[0] == (
        "The database passed: when a job overwrote and deleted items of table load for 5 s, "
        "what was restored was exactly as of its restore time."
    )
