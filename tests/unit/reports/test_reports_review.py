"""The report's answers to an incident review, on runs whose truth is known."""

from __future__ import annotations

import tarfile
from pathlib import Path
from typing import Any

import msgspec
import pytest

from cluster.gameday.reports.chain import pictures
from cluster.gameday.reports.failover import failovers_of
from reports.conclude import stored_verdict
from reports.judges.canaries import grade
from reports.judges.harm.baseline import Request
from reports.judges.harm.course import State
from reports.judges.judge import gather, judge
from reports.judges.review.aftermath import aftermath
from reports.judges.review.alarms import reviewed
from reports.judges.review.impact import Felt, impact, worst_first
from reports.render.page import render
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
        ("." * 20, State.HEALTHY, "as soon as the last fault had ended"),
        ("ffff" + "." * 16, State.HEALTHY, "4 s after the last fault"),
        ("d" * 20, State.HARMED, "Still harmed: GET /0. Of the last 9 such requests, 9 failed"),
        ("m" * 20, State.HEALTHY, "as soon as"),
        ("s" * 20, State.HARMED, "0 failed and 108 were slow"),
        ("n" * 20, State.HARMED, "240 were never sent"),
        ("....." + "f" * 15, State.HARMED, "Still harmed"),
        ("..", State.UNKNOWN, "too few requests to judge GET /0"),
        ("", State.UNKNOWN, "raise report.after"),
    ],
)
def test_the_aftermath_is_what_the_model_of_harm_says(after: str, state: State, said: str) -> None:
    """A letter a second: all twelve routes fail, one is dead, all are mildly slower, all are slow, none is sent."""
    seconds = [*enumerate(".....fffff" + after)]
    requests = {
        f"GET /{route}": [
            Request(at, {"m": 0.12, "s": 0.9}.get(how, 0.02), "500" if how == "f" or (how, route) == ("d", 0) else None)
            for at, how in seconds
            if how != "n"
        ]
        for route in range(12)
    }
    found = aftermath(requests, {at: 12 for at, how in seconds if how == "n"}, [FAULT])
    assert found.state is state
    assert said in found.told


def test_damage_that_waits_for_the_scrub_does_not_hide_the_recovery() -> None:
    requests = {"put": [Request(at, 0.002, None) for at in range(30)]}
    lasting = FaultRecord(name="lasting", kind="partition", targets=["n1"], injected_s=12.0)
    assert aftermath(requests, {}, [FAULT, lasting]).state is State.UNKNOWN
    assert aftermath(requests, {}, [FAULT, msgspec.structs.replace(lasting, kind="bit-rot")]).state is State.HEALTHY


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
    assert [failovers_of(fault, verdict, said) for fault in verdict.faults] == [{}, {"t/1": (1.0, 2.0)}]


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
    assert [text for text in ("The load was still harmed", ">missed<", "key &lt;b&gt; in") if text not in page] == []


def test_a_run_of_the_first_release_has_its_chain_and_its_review(tmp_path: Path) -> None:
    with tarfile.open(Path(__file__).parents[1] / "formats/version_1/run.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(tmp_path)
    run = RunDir.open(next(tmp_path.iterdir()))
    evidence, verdict = gather(run), stored_verdict(run)
    first, _ = pictures(verdict, evidence.system.node_events)
    assert [column.cells[0].figure for column in first.columns] == [
        "0.9 s",
        "1.5 s",
        "1.6 s",
        "1.7 s",
        "4.6 s",
        "4.6 s",
    ]
    assert "Client impact" in render(evidence, verdict)
