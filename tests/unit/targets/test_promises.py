"""From the promises of a target file to the verdict, on histories that are written by hand."""

import json
from pathlib import Path

import pytest
import yaml
from msgspec.structs import replace

from blackstart import GaveUp, Undecided
from blackstart.errors import InputError
from blackstart.nodes import NodeRef
from chaos.commands.show import promise_text
from chaos.systems.file import TargetFile
from chaos.systems.promises import as_written, history_checks, promises_of
from loadgen.workloads.register import Register
from reports.judges.checkers.evidence import History
from reports.judges.judge import gather, judge
from reports.render.page import render
from reports.rundir import Plan, RunDir
from reports.rundir.history import CONDITION_FAILED, UNTOLD
from tests.helpers.report_synth import operation

NODES = [NodeRef(name, name, name, "", "") for name in ("primary", "standby")]
THROUGH_THE_LEADER = "roles: {primary: {leader: {tcp: 1}}}, load: {client: 'c.py:C', follow-leader: all}"


def targets(text):
    return TargetFile.model_validate({"compose": "p", "load": {"client": "c.py:C"}} | yaml.safe_load(f"{{{text}}}"))


def at(second, op, value, node="primary", session=1, **more):
    """An operation that takes a millisecond."""
    fields = {"observed": value} if op in ("get", "final") else {"value": value, "observed": UNTOLD}
    ns = round(second * 1e9)
    return replace(operation(op, ns, ns, ns + 10**6, endpoint=node, **fields | more), session=session)


@pytest.fixture
def judged(tmp_path):
    """The evidence and verdict of a run with a fault that strikes between 10 s and 11 s."""

    def judged(text, operations, kind="crash", healed_s=13):
        run, file = RunDir.create(tmp_path, "p", 1), targets(text)
        promises, checks = promises_of(file, NODES), sorted(history_checks(file, Path()))
        run.write_plan(Plan(playbook="p", promises=promises, checks=checks, expect={"data": {"lost": 0}}))
        fault = {"event": "fault", "name": "f", "fault_kind": kind, "effect": "confirmed"}
        states = {"injecting": 10, "injected": 11, "confirmed": 11, "healing": healed_s - 1, "healed": healed_s}
        run.events.write_text("".join(json.dumps(fault | {"state": it, "t": t}) + "\n" for it, t in states.items()))
        evidence = gather(run)
        evidence.history = History(sorted(operations, key=lambda operation: operation.invoked_ns))
        return evidence, judge(evidence, ended="completed")

    return judged


def test_a_file_without_promises_keeps_its_checks_and_promises_keep_its_digest():
    assert promises_of(targets(""), NODES) is None
    assert history_checks(targets(""), Path()) == {"durability", "linearizability", "transactions"}
    assert targets("consistency: eventual, durability: all").digest() == targets("").digest()


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("consistency: serializable", "register workload has no model"),
        ("consistency: bounded-staleness", "lacks a valid bound"),
        ("roles: {standby: {consistency: strong}}", "roles.standby.consistency: the register"),
        ("durability: none", "write all, or"),
        ("consistency: eventual, load: null", "only a client"),
        ("durability: 1s, load: {client: 'c.py:C', workload: bank}", "leave 'durability' out"),
        ("roles: {standby: {read-only: true}}, load: {client: 'c.py:C', workload: queue}", "every client of a queue"),
        ("roles: {primary: {read-only: true}, standby: {read-only: true}}", "all its nodes are read-only"),
        ("roles: {proxy: {consistency: eventual}}", "no client connects"),
        ("consistency: none, load: {client: 'c.py:C', workload: bank}", "leaves nothing to check"),
        (f"consistency: eventual, {THROUGH_THE_LEADER}", "can never pass"),
    ],
)
def test_a_promise_that_cannot_be_checked_is_refused(text, error):
    with pytest.raises((ValueError, InputError), match=error):
        promises_of(targets(text), NODES)


LAGGING = [
    at(1, "put", "a"),
    at(2, "put", "b"),
    at(5, "get", "a", "standby", 2),
    at(6, "put", "c"),
    at(20, "final", "c"),
]
CONVERGED = [*LAGGING, at(21, "final", "c", "standby", 2)]


@pytest.mark.parametrize(
    ("model", "operations", "expected"),
    [
        ("linearizable", CONVERGED, "failed"),
        ("bounded-staleness(2s)", CONVERGED, "failed"),
        ("bounded-staleness(3s)", CONVERGED, "passed"),
        ("eventual", CONVERGED, "passed"),
        ("eventual", LAGGING, "invalid"),
        ("eventual", [*LAGGING, at(21, "final", "b", "standby", 2)], "failed"),
        ("monotonic-reads", CONVERGED, "passed"),
        ("monotonic-reads", [*CONVERGED, at(22, "get", "b", "standby", 2)], "failed"),
        ("monotonic-reads", [*CONVERGED, at(22, "get", "b", "standby", 3)], "passed"),
        ("monotonic-reads", LAGGING, "invalid"),
        ("read-your-writes", CONVERGED, "invalid"),
        ("bounded-staleness(3s)", [at(1, "cput", "a", observed=None), at(2, "final", "a")], "invalid"),
    ],
)
def test_a_standby_is_held_to_its_own_promise_and_its_lag_is_no_loss(judged, model, operations, expected):
    _, verdict = judged(f"roles: {{standby: {{read-only: true, consistency: {model}}}}}", operations)
    assert (verdict.verdict, verdict.checks[1].result) == (expected, "ok")


def test_the_verdict_has_the_age_of_stale_reads_and_the_models_not_refuted(judged):
    primary, standby = judged("roles: {standby: {consistency: eventual}}", CONVERGED)[1].checks[0].models
    assert (primary.not_refuted, primary.stale_reads) == (["linearizable"], 0)
    assert standby.not_refuted == ["bounded-staleness(3s)", "monotonic-reads", "eventual"]
    assert (standby.stale_reads, standby.staleness_s) == (1, 2.999)


@pytest.mark.parametrize("promise", ["", "durability: all"])
@pytest.mark.parametrize(("expected", "verdict"), [("a", "failed"), ("z", "passed")])
def test_a_compare_and_set_is_refused_only_for_another_value(judged, promise, expected, verdict):
    refused = at(2, "cput", "b", expect=expected, outcome="fail", error=CONDITION_FAILED)
    assert judged(promise, [at(1, "put", "a"), refused, at(3, "final", "a")])[1].verdict == verdict


@pytest.mark.parametrize(
    ("window", "lost_at", "expected", "lost_s"),
    [("1s", 9, "passed", 0.999), ("all", 9, "failed", 0.999), ("1s", 3, "failed", 6.999), ("1s", 15, "failed", None)],
)
def test_only_writes_within_the_window_before_a_fault_may_be_lost(judged, window, lost_at, expected, lost_s):
    kept = [
        at(1, "put", "a"),
        at(9.8, "put", "w", key="other"),
        at(10.5, "put", "x", key="other"),
        at(20, "final", "a"),
        at(21, "final", "x", key="other"),
    ]
    operations = sorted([*kept, at(lost_at, "put", "b"), at(lost_at + 0.1, "get", "b")], key=lambda it: it.invoked_ns)
    _, verdict = judged(f"durability: {window}", operations)
    consistency, durability = verdict.checks[:2]
    assert (verdict.verdict, durability.lost_s, consistency.result) == (expected, lost_s, durability.result)
    assert [it.result for it in verdict.expect] == ["failed" if expected == "failed" else "skipped"]
    assert "1 acknowledged write was lost" in verdict.why[0]


def register(text):
    """Operations such as ``put a 1, get a 2``, each with its second."""
    return [at(float(second), op, value) for op, value, second in map(str.split, text.split(", "))]


@pytest.mark.excuse("loss-window")
@pytest.mark.parametrize(
    "history",
    [
        pytest.param("put a 1, put b 9.4, get ghost 9.5, final a 50", id="a value that nobody wrote"),
        pytest.param("put a 1, put b 9.3, get a 9.5, final b 50", id="a stale read"),
        pytest.param("put a 1, put b 9.3, get a 9.5, final a 50", id="a stale read of a write that is lost later"),
        pytest.param("put a 1, put b 9.3, get a 15, get b 20, put c 25, final c 50", id="a write that comes back"),
        pytest.param("put a 1, put b 9.3, get b 41, final a 50", id="a write that outlived the fault"),
        pytest.param("put a 1, put b 9.3, put c 9.6, get b 15, final c 50", id="a write that was overwritten"),
        pytest.param("put a 1, put b 8.9, final a 50", id="an older write"),
        pytest.param("put a 1, put b 8.9, get a 15, put c 20, final c 50", id="an older write that is covered"),
        pytest.param("put a 1, put b 11.1, final a 50", id="a write just after the fault struck"),
        pytest.param("put a 1, put b 25, final a 50", id="a write long after the fault struck"),
    ],
)
def test_the_window_does_not_excuse(judged, history):
    _, verdict = judged("durability: 1s", register(history), "latency", healed_s=40)
    assert (verdict.verdict, verdict.checks[0].result) == ("failed", "failed")


@pytest.mark.parametrize(
    "history",
    [
        "put a 1, put b 9.3, get b 9.5, get a 15, final a 50",
        "put a 1, put b 9.3, get b 9.5, get a 15, put c 20, final c 50",
        "put a 1, put b 9.3, put c 9.6, get c 9.7, get b 15, put d 20, final d 50",
    ],
)
def test_a_loss_within_the_window_is_excused_and_the_results_say_so(judged, history):
    _, verdict = judged("durability: 1s", register(history), healed_s=40)
    assert verdict.verdict == "passed"
    assert [[one.excuse for one in check.excused] for check in verdict.checks[:2]] == [["loss-window"]] * 2


def test_a_window_that_was_not_needed_excuses_nothing(judged):
    _, verdict = judged("durability: 1s", register("put a 1, put b 9.3, get b 9.5, put c 20, final c 50"))
    assert (verdict.verdict, verdict.checks[0].excused, verdict.checks[1].excused) == ("passed", [], [])


def test_a_window_does_not_stand_in_for_the_final_reads(judged):
    assert judged("durability: 1s", register("put a 9.3, get a 9.5"))[1].checks[1].result == "unknown"


@pytest.mark.parametrize(("window", "expected"), [("5s", "passed"), ("4s", "failed")])
def test_a_primary_that_is_cut_off_loses_what_it_acknowledges_until_it_is_replaced(judged, window, expected):
    history = register("put a 1, put b 9.8, put c 14, get c 14.1, get a 16, final a 50")
    _, verdict = judged(f"durability: {window}", history, "partition", healed_s=40)
    assert (verdict.verdict, verdict.checks[1].lost_s) == (expected, 4.199)


@pytest.mark.excuse("loss-window")
@pytest.mark.parametrize("kept", [True, False], ids=["kept", "lost"])
def test_the_window_does_not_excuse_write_skew(judged, kept):
    operations = []
    for number, (read, written) in enumerate(("xy", "yx"), 1):
        steps = json.dumps([["r", read, []], ["append", written, "v"]])
        operations.append(at(9 + number / 4, "txn", steps, session=number, key="", observed=steps))
        asked, seen = (json.dumps([["r", written, elements]]) for elements in (None, ["v"] if kept else []))
        operations.append(at(50 + number, "rtxn", asked, key="", observed=seen, writer="sweep"))
    promise = "consistency: serializable, durability: 1s, load: {client: 'c.py:C', workload: list-append}"
    consistency, durability = judged(promise, operations)[1].checks[:2]
    assert ([finding["anomaly"] for finding in consistency.findings], durability.result) == (["G2-item"], "ok")


@pytest.mark.excuse("lagging-node")
@pytest.mark.parametrize(("on_primary", "expected"), [("c", "ok"), ("b", "failed")])
def test_lag_excuses_what_a_standby_misses_but_not_what_the_primary_lacks(judged, on_primary, expected):
    operations = [*LAGGING[:-1], at(20, "final", on_primary), at(21, "final", "c", "standby", 2)]
    durability = judged("roles: {standby: {read-only: true, consistency: eventual}}", operations)[1].checks[1]
    assert durability.result == expected
    if expected == "ok":
        assert [one.what for one in durability.excused] == ["reads through standby missed 1 acknowledged write"]


def test_a_message_is_not_lost_before_the_queue_is_drained(judged):
    operations = [at(1, "enqueue", '"1"', observed=None), at(2, "dequeue", None, observed=None)]
    assert judged("load: {client: 'c.py:C', workload: queue}", operations)[1].checks[1].result == "unknown"


def test_a_queue_that_was_not_drained_shows_only_that_nothing_came_twice(judged):
    operations = [at(n, "enqueue", f'"{n}"', observed=None) for n in (1, 2)] + [at(3, "dequeue", None, observed='"1"')]
    consistency, durability = judged("load: {client: 'c.py:C', workload: queue}", operations)[1].checks[:2]
    assert consistency.result == durability.result == "unknown"
    assert consistency.models[0].not_refuted == ["at-most-once"]


def test_the_report_draws_a_cycle(judged):
    skew = [json.dumps([["r", read, []], ["append", written, "<v>"]]) for read, written in ("xy", "yx")]
    operations = [at(n, "txn", steps, session=n, key="", observed=steps) for n, steps in enumerate(skew, 1)]
    evidence, verdict = judged("consistency: serializable, load: {client: 'c.py:C', workload: list-append}", operations)
    page = render(evidence, verdict)
    assert page.count(">rw</text>") == 2
    assert "r x []; append y &lt;v&gt;" in page
    assert verdict.checks[0].models[0].not_refuted == ["strong-session-snapshot-isolation"]


def test_the_plan_shows_how_promises_were_understood():
    file = targets("durability: 1, roles: {standby: {read-only: true, consistency: eventual}}")
    expected = "linearizable on primary; eventual on standby (read-only); a fault may lose 1s of writes"
    assert promise_text(promises_of(file, NODES)) == expected
    file = targets("consistency: none")
    assert promise_text(as_written(promises_of(file, NODES), file)) == "only durability on primary, standby"


@pytest.mark.parametrize(("final", "result"), [("new", "ok"), ("old", "failed")])
def test_without_a_model_stale_reads_are_allowed_and_losses_are_not(judged, final, result):
    operations = [at(1, "put", "old"), at(2, "put", "new"), at(3, "get", "old"), at(20, "final", final)]
    _, verdict = judged(f"consistency: none, {THROUGH_THE_LEADER}", operations)
    results = {check.name: check.result for check in verdict.checks if check.result != "skipped"}
    assert results["durability"] == result
    assert results.keys().isdisjoint({"consistency", "linearizability"})


@pytest.mark.parametrize(
    ("doubts", "expected"),
    [
        ({"l": GaveUp("too hard")}, "unknown"),
        ({"k": Undecided("no final read"), "l": GaveUp("too hard")}, "unknown"),
        ({"l": Undecided("the client gave up before its final read")}, "ok"),
    ],
)
def test_a_loss_is_not_excused_if_a_search_of_the_time_before_it_was_cut_short(judged, monkeypatch, doubts, expected):
    check = Register.check

    def doubting(calls, model):
        doubt = doubts.get(str(calls[0].key)[-1])
        if doubt and not any(call.final for call in calls):
            raise doubt
        return check(calls, model)

    monkeypatch.setattr(Register, "check", staticmethod(doubting))
    lossy = register("put a 1, put b 9.3, get b 9.5, get a 15, final a 50")
    other = [replace(each, key="l") for each in register("put c 2, put d 9.4, get d 9.6, get c 16, final c 51")]
    assert judged("durability: 1s", lossy + other, healed_s=40)[1].checks[0].result == expected


def test_a_stale_read_is_found_at_its_time_in_the_run(judged):
    operations = [at(5, "put", "old"), at(6, "put", "new"), at(8, "get", "old"), at(20, "final", "new")]
    _, verdict = judged("consistency: linearizable", operations)
    (check,) = (check for check in verdict.checks if check.name == "consistency")
    assert check.found_at == [(8.0, 1)]
