"""The report's answers to an incident review, on runs whose truth is known."""

from __future__ import annotations

import tarfile
from pathlib import Path
from typing import Any

import msgspec
import pytest

from cluster.gameday.reports.failover import failovers
from reports.canaries import grade
from reports.conclude import stored_verdict
from reports.judge import gather, judge
from reports.metrics import timeline
from reports.render.chain import pictures
from reports.render.page import render
from reports.review.aftermath import aftermath
from reports.review.alarms import reviewed
from reports.review.impact import Felt, impact, worst_first
from reports.rundir import AlarmRecord, Election, FaultRecord, Operation, Probe, RunDir, Verdict
from tests.helpers.report_runs import HEAL, S, Shape, make_run

FAULT = FaultRecord(name="cut", kind="partition", targets=["n1"], injected_s=5.0, healed_s=10.0)


def sent(at: float, ms: float = 2.0, **fields: Any) -> Operation:
    due, done = int(at * S), int(at * S + ms * 1e6)
    plain = Operation("w", 1, "put", "t", "k", None, None, "a", "u", due, due, done, done, "ok", 200, None, None)
    return msgspec.structs.replace(plain, **fields)


@pytest.mark.parametrize(
    ("after", "state", "said"),
    [
        ("." * 20, "recovered", "as soon as the last fault had ended"),
        ("ffff" + "." * 16, "recovered", "4 s after the last fault"),
        ("." * 15 + "f....", "recovered", "degraded again for 1 s"),
        ("f" * 20, "stayed degraded", "and 50.00 % at a median of 2.0 ms in the last 10 s"),
        ("s" * 20, "stayed degraded", "100 % at a median of 100 ms in the last"),
        ("n" * 20, "stayed degraded", "and 0.00 % in the last"),
        ("f." * 10, "stayed degraded", "still degraded"),
        ("....." + "f" * 15, "stayed degraded", "again degraded"),
        ("ffffff", "not known", "before it recovered"),
        ("", "not known", "This requires 3 s of load"),
    ],
)
def test_load_that_stays_degraded_is_told_from_load_that_recovers(after: str, state: str, said: str) -> None:
    """A letter a second: half of it fails, all is slow, none is sent."""
    seconds = [*enumerate(".....fffff" + after)]
    load = [
        sent(at, 100 if how == "s" else 2, outcome=outcome)
        for at, how in seconds
        for outcome in ("ok", "fail" if how == "f" else "ok")
        if how != "n"
    ]
    found = aftermath(timeline(load, {at: 2 for at, how in seconds if how == "n"}, 0), [FAULT])
    assert found.state == state
    assert said in found.told


def test_damage_that_waits_for_the_scrub_does_not_hide_the_recovery() -> None:
    seconds = timeline([sent(at) for at in range(30)], {}, 0)
    lasting = FaultRecord(name="lasting", kind="partition", targets=["n1"], injected_s=12.0)
    assert aftermath(seconds, [FAULT, lasting]).state == "not known"
    assert aftermath(seconds, [FAULT, msgspec.structs.replace(lasting, kind="bit-rot")]).state == "recovered"


def test_who_felt_it() -> None:
    load = [
        sent(1, key="before", outcome="fail"),
        sent(4.5, 900, key="waited"),
        sent(6, key="unmet", outcome="fail", error="ConditionalCheckFailedException"),
        sent(7, az="b", op="twrite", key="", value='[["add", "x", 1], ["add", "waited", -1]]', outcome="unknown"),
        sent(8, az="c", table="other"),
    ]
    found = impact(load, lambda table, key, at_s: "t/0" if table == "t" else None, 0, 5.0)
    assert found.tables == {"t": Felt(3, 1, 1, 4.5, 7), "other": Felt(1)}
    assert found.partitions == {"t/0": found.tables["t"]}
    assert [name for name, _ in worst_first(found.zones)] == ["a", "b"]
    assert [name for name, _ in worst_first(found.keys)] == ["waited in t", "x in t"]


def test_each_alarm_gets_its_word() -> None:
    fired = {"early": 1.0, "late": 50.0, "false": 7.0, "on-time": 7.0, "unexpected": 7.0}
    expected, quiet = ["early", "late", "missed", "on-time"], ["false", "correctly-quiet"]
    alarms = [AlarmRecord(name=f"cfa-zone-{name}", fired_s=at) for name, at in fired.items()]
    probes = [
        Probe(boot=1, az="a", endpoint="u", endpoint_az=name, op="get", key="k", outcome="ok", ms=1)
        for name in expected + quiet
    ]
    promised = {
        "alarms": [{"name": f"cfa-zone-{name}", "within": 10} for name in expected],
        "quiet": [f"cfa-zone-{name}" for name in (*quiet, "not-known")],
    }
    found = reviewed(
        Verdict(verdict="failed", alarms=alarms, expect=grade(promised, alarms, [FAULT], probes, "completed"))
    )
    assert len(found) == 8
    assert [one.words for one in found] == [[one.name.removeprefix("cfa-zone-").replace("-", " ")] for one in found]


def test_an_election_belongs_to_the_fault_that_its_leader_was_under() -> None:
    again = msgspec.structs.replace(FAULT, name="again", injected_s=11.0, healed_s=20.0)
    elections = [
        Election(partition="t/0", at_s=6.0, source="n1", target="n2", why="spread"),
        Election(partition="t/1", at_s=13.0, source="n1", target="n2", why="silent", fault="cut"),
    ]
    said = [{"event": "suspects", "t": t, "node": "n2", "peer": peer} for t, peer in ((12.0, "n1"), (12.5, "n3"))]
    verdict = Verdict(verdict="passed", faults=[FAULT, again], elections=elections)
    assert [failovers(fault, verdict, said) for fault in verdict.faults] == [{}, {"t/1": (1.0, 2.0)}]


@pytest.mark.long
def test_the_page_tells_of_a_mute_alarm_and_of_load_that_never_came_back(tmp_path: Path) -> None:
    evidence = gather(make_run(tmp_path, Shape(mute_alarm=True)))
    verdict = judge(evidence)
    assert "The load recovered after" in render(evidence, verdict)
    evidence.load = [
        msgspec.structs.replace(one, answered_ns=one.intended_ns + S, key="<b>")
        if one.intended_ns - evidence.start_ns > HEAL * S
        else one
        for one in evidence.load
    ]
    page = render(evidence, verdict)
    assert [text for text in ("The load stayed degraded", ">missed<", "key &lt;b&gt; in") if text not in page] == []


def test_a_run_of_the_first_release_has_its_chain_and_its_review(tmp_path: Path) -> None:
    with tarfile.open(Path(__file__).parents[1] / "formats/version_1/run.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(tmp_path)
    run = RunDir.open(next(tmp_path.iterdir()))
    evidence, verdict = gather(run), stored_verdict(run)
    first, _ = pictures(verdict, evidence.system)
    assert [column.cells[0].figure for column in first.columns] == [
        "0.9 s",
        "1.5 s",
        "1.6 s",
        "1.7 s",
        "4.6 s",
        "4.6 s",
    ]
    assert "Client impact" in render(evidence, verdict)
