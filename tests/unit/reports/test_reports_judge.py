"""Verdicts: the rules, one row each; figures; and what is published."""

from __future__ import annotations

import json
import re
from pathlib import Path
from xml.etree import ElementTree

import msgspec
import pytest

from blackstart._shared.phrases import percent
from reports.conclude import conclude
from reports.judges import expectations, metrics
from reports.judges.expectations import Measurements
from reports.judges.judge import gather, judge
from reports.judges.words import wording
from reports.render.charts import nice_ceiling
from reports.render.junit import junit
from reports.render.page import render
from reports.rundir import (
    CheckResult,
    Expectation,
    FaultRecord,
    HistoryWriter,
    LoadPlan,
    LoadSummary,
    NodeInfo,
    Plan,
    Recovery,
    RunDir,
    Verdict,
)
from tests.helpers.in_process.verdicts import verdict_on
from tests.helpers.report_runs import FAULT, HEAL, S, Shape, make_run
from tests.helpers.report_synth import operation

PLAN = Plan(playbook="p", load=LoadPlan(floor=100.0))
GOOD_LOAD = LoadSummary(operations=1000, offered_per_second=120.0)
CONFIRMED = FaultRecord(name="f", kind="power-off", targets=["n"], injected_s=1.0, effect="confirmed")


def check(result: str) -> CheckResult:
    return CheckResult(name="durability", result=result, why="because", looked_at=1)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("result", "promise", "effect", "offered", "ended", "verdict"),
    [
        ("ok", "ok", "confirmed", 120, "completed", "passed"),
        ("failed", "ok", "confirmed", 120, "completed", "failed"),
        ("failed", "ok", "confirmed", 120, "aborted", "failed"),
        ("failed", "ok", "confirmed", 120, "interrupted", "failed"),
        ("failed", "unknown", "mismatch", 1, "completed", "failed"),
        ("ok", "failed", "confirmed", 120, "completed", "failed"),
        ("unknown", "ok", "confirmed", 120, "completed", "invalid"),
        ("unknown", "ok", "confirmed", 120, "interrupted", "invalid"),
        ("skipped", "ok", "confirmed", 120, "interrupted", "interrupted"),
        ("ok", "ok", "confirmed", 120, "aborted", "aborted"),
        ("ok", "ok", "planned", 1, "interrupted", "interrupted"),
        ("ok", "unknown", "confirmed", 120, "completed", "invalid"),
        ("ok", "ok", "confirmed", 99, "completed", "invalid"),
        ("ok", "ok", "not-confirmed", 120, "completed", "invalid"),
        ("ok", "ok", "mismatch", 120, "completed", "invalid"),
        ("ok", "ok", "planned", 120, "completed", "invalid"),
        ("ok", "ok", "confirmed", 120, "error", "invalid"),
    ],
)
def test_rules(result: str, promise: str, effect: str, offered: float, ended: str, verdict: str) -> None:
    expect = [Expectation(name="p", expected="", measured="", result=promise, why="so")]  # type: ignore[arg-type]
    fault = msgspec.structs.replace(CONFIRMED, effect=effect)  # type: ignore[arg-type]
    load = msgspec.structs.replace(GOOD_LOAD, offered_per_second=offered)
    decided = verdict_on(PLAN, "reason", checks=[check(result)], expect=expect, faults=[fault], load=load, ended=ended)
    assert decided.verdict == verdict
    assert bool(decided.why[1:]) == (verdict != "passed")


def test_faults_that_overlap_each_have_their_own_recovery() -> None:
    """A router that dies while a storage node is away, and returns after it: short of replicas it was all the same."""
    faults = [
        FaultRecord(name="storage", kind="power-off", injected_s=10.0, healed_s=17.0),
        FaultRecord(name="router", kind="power-off", injected_s=12.0, healed_s=25.0),
        FaultRecord(name="alone", kind="power-off", injected_s=30.0, healed_s=35.0),
    ]
    said = [(2.0, True), (10.5, False), (18.0, True)]
    events = [{"t": t, "event": "redundancy", "full": full} for t, full in said]
    storage, router, alone = metrics.recoveries(faults, events, [], 0)
    assert (storage.redundancy_s, router.redundancy_s) == (8.0, 6.0)
    assert (alone.redundancy_s, alone.redundancy_lost) == (None, False)
    plan = Plan(playbook="p", expect={"recovery": {"redundancy": 60}})

    def grade(recovery: Recovery) -> str:
        return expectations.grade(plan, Measurements(recovery=[recovery]))[0].result

    (never_back,) = metrics.recoveries(faults[:1], events[:2], [], 0)
    (unwatched,) = metrics.recoveries(faults[:1], [], [], 0)
    assert [grade(recovery) for recovery in (router, alone, never_back, unwatched)] == ["ok", "ok", "failed", "failed"]


def test_what_made_the_platform_fail_comes_before_what_follows_from_it() -> None:
    doubt = Expectation(name="alarm", expected="", measured="", result="unknown", why="no fault was injected")
    planned = msgspec.structs.replace(CONFIRMED, effect="planned")
    results = {"expect": [doubt], "faults": [planned], "ended": "error"}
    verdict = verdict_on(PLAN, "no space left", checks=[check("ok")], **results)
    assert (verdict.verdict, verdict.why[1]) == ("invalid", "the platform failed: no space left")
    verdict = verdict_on(PLAN, "no space left", checks=[check("failed")], **results)
    assert (verdict.verdict, verdict.why[1]) == ("failed", "durability: because")
    assert "the platform failed: no space left" in verdict.why


@pytest.mark.parametrize("ended", ["interrupted", "aborted"])
def test_promises_that_a_run_cut_short_did_not_come_to_are_no_doubts(tmp_path: Path, ended: str) -> None:
    """Ctrl-C while the cluster is being made: the verdict is that somebody stopped it, in those words."""
    from reports.rundir import RunDir

    run = RunDir.create(tmp_path, "x", 1)
    alarms = [{"name": "cfa-zone-b", "within": 60.0}]
    run.write_plan(Plan(playbook="x", load=LoadPlan(floor=100.0), expect={"alarms": alarms, "quiet": ["cfa-zone-a"]}))
    verdict = conclude(run, ended=ended, reason="a person stopped the run (SIGINT)")
    assert verdict.verdict == ended
    assert {promise.result for promise in verdict.expect} == {"skipped"}
    assert verdict.why[1] == f"the run was {ended}: a person stopped the run (SIGINT)"


def test_what_was_broken_is_told_in_words() -> None:
    promises = [
        Expectation(name=name, expected="", measured="", result="failed")
        for name in ("data.lost", "recovery.writes (x)", "recovery.redundancy (x)", "alarm a fires", "alarm b clears")
    ]
    lost = CheckResult(name="durability", result="failed", found=3)
    assert verdict_on(PLAN, checks=[lost], expect=promises, load=LoadSummary(offered_per_second=120.0)).why[0] == (
        "The database failed: with no fault injected, 3 acknowledged writes were lost, "
        "writes were refused for longer than expected, writes were not on three disks again in the expected time "
        "and alarms did not fire, clear or stay quiet as expected."
    )


def test_the_headline_claims_no_load_that_was_never_sent() -> None:
    load = LoadSummary(operations=20_000, skipped=10_000, offered_per_second=3000.0)
    assert "under a load of 2,000 requests a second" in verdict_on(PLAN, checks=[check("ok")], load=load).why[0]


def test_arrivals_never_sent_prove_nothing() -> None:
    load = msgspec.structs.replace(GOOD_LOAD, skipped=1001)
    assert verdict_on(PLAN, checks=[check("ok")], faults=[CONFIRMED], load=load).verdict == "invalid"


@pytest.mark.long
def test_a_whole_run_passes_and_its_figures_are_right(tmp_path: Path) -> None:
    run = make_run(tmp_path, Shape(rate=240))
    verdict = conclude(run)
    assert verdict.verdict == "passed", verdict.why
    assert "zone b lost power for 22 s" in verdict.why[0]
    recovery = verdict.recovery[0]
    assert recovery.detected_s == pytest.approx(0.9, abs=0.01)
    assert recovery.writes_stopped_s == pytest.approx(1.7, abs=0.5)
    assert recovery.redundancy_s == pytest.approx(HEAL + 4.9 - FAULT, abs=0.01)
    assert recovery.redundancy_after_heal_s == pytest.approx(4.8, abs=0.01)
    assert verdict.load.skipped == 36
    assert verdict.load.offered_per_second == pytest.approx(240, rel=0.1)
    zones = verdict.availability.by_az
    assert zones["b"] < zones["a"] < 1
    assert [e.name for e in verdict.expect if e.result != "ok"] == []
    assert json.loads(run.verdict.read_bytes())["verdict"] == "passed"
    assert run.read_verdict() == verdict


@pytest.mark.parametrize(
    ("shape", "verdict", "word"),
    [
        (Shape(rate=60, lose=2), "failed", "lost"),
        (Shape(rate=60, stale=1), "failed", "wrong answers"),
        (Shape(rate=60, replica_differs=True), "failed", "replicas of the same data differ"),
        (Shape(rate=60, leftover=True), "failed", "The run failed"),
        (Shape(rate=60, confirmed=False), "invalid", "was not fully tested: the effect of the fault"),
        (Shape(rate=60, ended="interrupted"), "interrupted", "The run was interrupted"),
        (Shape(rate=60, ended="aborted"), "aborted", "The run was aborted"),
    ],
)
def test_each_way_to_end(tmp_path: Path, shape: Shape, verdict: str, word: str) -> None:
    result = judge(gather(make_run(tmp_path, shape)))
    assert result.verdict == verdict, result.why
    assert word in result.why[0]


@pytest.mark.parametrize(("ended", "verdict"), [("interrupted", "interrupted"), ("completed", "failed")])
def test_too_little_to_judge_who_watches_by_is_a_doubt_only_in_a_whole_run(
    tmp_path: Path, ended: str, verdict: str
) -> None:
    run = make_run(tmp_path, Shape(rate=60, ended=ended))
    events = [json.loads(line) for line in run.events.read_bytes().splitlines()]
    begun = next(event for event in events if event["event"] == "canaries" and event["state"] == "begin")
    kept = []
    for event in events:
        if event["event"] in ("alarm", "window"):
            continue
        if event["event"] == "canaries" and event["state"] == "end":
            event["boot"] = begun["begin_boot"] + 1.0  # not one window was over
        kept.append(event)
    run.events.write_text("".join(f"{json.dumps(event)}\n" for event in kept))
    result = judge(gather(run))
    alarms = next(check for check in result.checks if check.name == "alarms")
    assert alarms.result == ("skipped" if ended == "interrupted" else "unknown"), alarms.why
    assert result.verdict == verdict, result.why


def test_a_controller_that_died_passes_nothing(tmp_path: Path) -> None:
    run = make_run(tmp_path, Shape(rate=60))
    lines = run.events.read_bytes().splitlines(keepends=True)
    run.events.write_bytes(b"".join(line for line in lines if b'"ended"' not in line))
    verdict = judge(gather(run))
    assert verdict.verdict == "invalid"
    assert any("controller died" in why for why in verdict.why)


@pytest.mark.long
def test_recheck_does_not_change_its_mind(tmp_path: Path) -> None:
    run = make_run(tmp_path, Shape(rate=60, lose=1))
    once, again = conclude(run), judge(gather(run))

    def timeless(verdict: Verdict) -> Verdict:
        return msgspec.structs.replace(
            verdict, checks=[msgspec.structs.replace(c, seconds=0.0) for c in verdict.checks]
        )

    assert timeless(once) == timeless(again)


def test_broken_promises() -> None:
    plan = Plan(
        playbook="p",
        expect={"recovery": {"writes": 1.0, "redundancy": 60, "detect": 0.5}, "data": {"lost": 0}, "novelty": {"x": 1}},
    )
    from reports.rundir import Recovery

    recovery = [Recovery(fault="f", detected_s=0.4, writes_stopped_s=1.2, redundancy_s=None, redundancy_lost=True)]
    checks = [CheckResult(name="durability", result="failed", found=3)]
    graded = {e.name.split(" ")[0]: e.result for e in expectations.grade(plan, Measurements(checks, recovery=recovery))}
    assert graded == {
        "recovery.writes": "failed",
        "recovery.redundancy": "failed",
        "recovery.detect": "ok",
        "data.lost": "failed",
        "novelty": "unknown",
    }


def test_an_unhealthy_start_is_no_failure_of_the_fault() -> None:
    events = [
        {"event": "probe", "name": "available", "ok": False, "value": 0.5, "when": when, "t": 0.0}
        for when in ("before", "after")
    ]
    graded = [e.result for e in expectations.grade(Plan(playbook="p"), Measurements(events=events))]
    assert graded == ["unknown", "failed"]


def test_write_gaps_count_silence_at_the_end() -> None:
    history = [operation("put", n, n * S // 10, n * S // 10 + 5, value=f"v{n}") for n in range(10)]
    history += [operation("put", 10 + n, S + n * S // 10, None, value=f"u{n}") for n in range(20)]
    gaps = metrics.write_gaps(history, 0, 1)
    assert max(end - begin for begin, end in gaps) == pytest.approx(2.0, abs=0.01)


def test_one_stuck_slice_shows_though_others_serve() -> None:
    history = []
    for n in range(400):
        key = f"k{n % 40}"
        stuck = metrics.key_slice(key, 4) == 2 and 1.0 < n * 0.01 < 3.0
        history.append(operation("put", n, n * S // 100, None if stuck else n * S // 100 + 5, value=f"v{n}", key=key))
    assert max(end - begin for begin, end in metrics.write_gaps(history, 0, 4)) == pytest.approx(2.0, abs=0.2)
    assert max((end - begin for begin, end in metrics.write_gaps(history, 0, 1)), default=0) < 0.5


def test_places_in_words() -> None:
    nodes = [
        NodeInfo(name=f"{role}-{az}{n}", role=role, az=az, rack=f"{az}{n}")
        for az in "ab"
        for n in (1, 2)
        for role in ("storage", "memds")
    ]
    names = [node.name for node in nodes]
    assert wording.place(names, nodes) == "all zones"
    assert wording.place([n for n in names if "-a" in n], nodes) == "zone a"
    assert wording.place([n for n in names if n.endswith("b2")], nodes) == "rack b2"
    assert wording.place(["storage-a1"], nodes) == "storage-a1"
    assert wording.place([], nodes) == "nothing"


def test_percent_never_rounds_up_to_all() -> None:
    assert percent(1.0) == "100 %"
    assert percent(0.99) == "99.00 %"
    assert percent(0.9999999) != "100 %"
    assert not percent(0.99999).startswith("100")


def test_round_numbers() -> None:
    assert [nice_ceiling(v) for v in (0, 1, 1.2, 7, 270, 99, 0.03)] == [1, 1, 1.5, 8, 300, 100, 0.03]


@pytest.mark.long
def test_junit_agrees_with_the_verdict(tmp_path: Path) -> None:
    for number, (shape, failures, errors) in enumerate(
        [
            (Shape(rate=60), 0, 0),
            (Shape(rate=60, lose=1), 3, 0),
            (Shape(rate=60, confirmed=False), 0, 1),
            (Shape(rate=60, ended="interrupted"), 0, 1),
        ]
    ):
        verdict = judge(gather(make_run(tmp_path / str(number), shape)))
        suite = ElementTree.fromstring(junit(verdict))[0]
        assert (int(suite.get("failures", -1)), int(suite.get("errors", -1))) == (failures, errors), verdict.why
        assert len(suite.findall("testcase")) == int(suite.get("tests", -1))
        assert len(suite.findall("testcase/failure")) == failures
        assert len(suite.findall("testcase/error")) == errors


def test_junit_survives_any_text() -> None:
    verdict = Verdict(
        verdict="failed",
        playbook="a<b&\x00\x1b",
        checks=[CheckResult(name="x", result="failed", why="\x07\ud800 <>", findings=[{"what": "]]>"}])],
    )
    assert ElementTree.fromstring(junit(verdict)).find("testsuite/testcase/failure") is not None


@pytest.mark.long
def test_the_page_needs_nothing_from_outside(tmp_path: Path) -> None:
    evidence = gather(make_run(tmp_path, Shape(rate=60)))
    page = render(evidence, judge(evidence))
    assert not re.findall(r"""(?:src|action)\s*=|href\s*=(?!"#)|@import|url\((?!#)|\bfetch\(""", page)
    assert set(re.findall(r'href="#(.*?)"', page)) <= set(re.findall(r'id="(.*?)"', page))


def test_the_page_escapes_what_a_run_wrote(tmp_path: Path) -> None:
    run = make_run(tmp_path, Shape(rate=60))
    evil = "</script><script>alert(1)</script><img onerror=x>"
    run.write_plan(msgspec.structs.replace(run.read_plan(), title=evil, plant=evil, shared=[evil]))
    lines = run.events.read_text().replace("zone b goes dark", json.dumps(evil)[1:-1])
    run.events.write_text(lines)
    evidence = gather(run)
    page = render(evidence, judge(evidence))
    assert "<script>alert" not in page
    assert "<img" not in page


def test_the_page_of_an_empty_run_renders(tmp_path: Path) -> None:
    """A run that died in deploy has no load, no scrub, no faults; its report must still open."""
    from reports.rundir import RunDir

    run = RunDir.create(tmp_path, "x", 1)
    run.write_plan(Plan(playbook="x"))
    verdict = conclude(run, ended="error", reason="no space left")
    assert verdict.verdict == "invalid"
    assert "no space left" in run.report.read_text()


@pytest.mark.parametrize(("mode", "result"), [("continuous", "failed"), ("during", "ok")])
def test_what_must_hold_continuously_is_broken_by_a_moment(mode: str, result: str) -> None:
    words = [
        {"event": "probe", "name": "served", "ok": ok, "value": value, "when": "during", "mode": mode, "t": 0}
        for ok, value in ((True, 1.0), (False, 0.5), (True, 1.0))
    ]
    (promise,) = expectations.grade(Plan(playbook="p"), Measurements(events=words))
    assert promise.result == result


@pytest.mark.parametrize(("reverted_s", "result"), [(3, "failed"), (6, "ok")])
def test_a_probe_under_fault_must_hold_at_the_end_of_each_fault(reverted_s, result):
    probe = {"event": "probe", "name": "served", "when": "during", "mode": "during"}
    events = [probe | {"t": t, "ok": ok} for t, ok in ((1, True), (2, False), (5, True))]
    events += [{"event": "fault", "state": "healing", "t": t} for t in (reverted_s, 9)]
    assert expectations.grade(Plan(playbook="p"), Measurements(events=events))[0].result == result


def test_no_cut_of_a_history_goes_unnoticed(tmp_path):
    run = RunDir.create(tmp_path, "p", 1)
    run.write_plan(Plan(playbook="p"))
    (run.load / "a.jsonl").write_text('{"second": 0, "boot": 0, "sent": 2, "ok": 2}')
    for writer, op in (("sweep", "final"), ("load", "get")):
        with HistoryWriter(path := run.history / f"{writer}.log", writer) as history:
            for key in "ab":
                history.complete(history.invoke(op, "load", key, None, az="a"), "ok")
            whole = path.read_bytes()
    for size in range(len(whole) + 1):
        path.write_bytes(whole[:size])
        assert gather(run).history.complete == (size == len(whole)), size
