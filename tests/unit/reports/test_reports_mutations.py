"""Good evidence with one record dropped, duplicated, moved or altered: what each checker of a cluster's state says.

Where the expected result is ``ok``, the row says why the change is harmless.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from blackstart.history import NEVER_NS
from cluster.gameday.checks import (
    archive_agrees,
    dependencies,
    deployments,
    fair_share,
    indexes,
    regions,
    replicas_agree,
    restores,
    stream,
)
from reports.judges.checkers import corruption
from reports.judges.checkers.evidence import History
from reports.rundir import Operation, RunDir
from tests.helpers.report_synth import operation

S = 10**9
Evidence = dict[str, Any]
"""By file name without its ending, as JSON; ``history`` has operations."""
Mutation = Callable[[Evidence], object]


def plan(*faults: tuple[str, str, list[str]], **more: Any) -> dict[str, Any]:
    places = [("s1", "storage", "r1"), ("s2", "storage", "r1"), ("m", "memds", "r1"), ("archive", "archive", "")]
    nodes = [{"name": name, "role": role, "az": "a", "region": region} for name, role, region in places]
    options = {"outcome": "done", "client-errors": 0}
    planned = [{"name": name, "kind": kind, "targets": on, "at_s": 0, "options": options} for name, kind, on in faults]
    return {"playbook": "p", "nodes": nodes, "faults": planned, **more}


def writes() -> list[Operation]:
    return [
        operation("put", 1, 1 * S, 2 * S, value="a"),
        operation("put", 2, 3 * S, 4 * S, value="b", observed="a"),
        operation("put", 3, 3 * S, 4 * S, value="c", key="l"),
    ]


def reads(seconds: int) -> list[Operation]:
    """Twenty a second."""
    return [operation("get", n, n * S // 20, n * S // 20 + 1) for n in range(20 * seconds)]


def scrubbed() -> Evidence:
    def group(number: int) -> dict[str, Any]:
        replicas = [{"replica": node, "node": node, "digest": "d", "items": 4, "slot": 9} for node in "xyz"]
        about = {"group": f"g{number}", "table": "load", "partition": number, "slot": 9}
        return about | {"replicas": replicas, "reference": {"digest": "d", "items": 4, "segments": 1}}

    return {"plan": plan(extra={"partitions": 2}), "scrub": {"groups": [group(0), group(1)], "archived": True}}


def indexed() -> Evidence:
    def items() -> list[Any]:
        return [{"pk": {"S": key}, "g": {"S": "1"}} for key in "ab"]

    names = (*indexes.CREATED_WITH_TABLE, indexes.ADDED)
    dumps = [{"name": name, "local": False, "hash": ["g"], "items": items()} for name in names]
    events = [{"event": "note", "t": 5, "text": indexes.ADDED_NOTE}]
    table = {"name": "load", "key": ["pk"], "types": {"pk": "S", "g": "S"}, "items": items(), "indexes": dumps}
    return {"plan": plan(load={"profile": "indexed"}), "indexes": {"tables": [table]}, "events": events}


def streamed() -> Evidence:
    def records() -> list[Any]:
        return [[0, "s", "1", "k", None, "a"], [0, "s", "2", "k", "a", "b"], [0, "s", "3", "l", None, "c"]]

    readings = [{"consumer": name, "records": records()} for name in ("live", "replay")]
    return {"plan": plan(), "history": writes(), "stream": {"table": "t", "readings": readings}}


def restored() -> Evidence:
    def table(name: str) -> dict[str, Any]:
        contents = {"values": {"k": "b", "l": "c"}, "lists": {"x": ["5", "7"]}}
        return {"name": name, "source": "t", "from_ns": 9 * S, "until_ns": 10 * S, **contents}

    appends = [operation("twrite", n, n * S, (n + 1) * S, value=json.dumps([["append", "x", str(n)]])) for n in (5, 7)]
    faults = [(name, "restore", []) for name in "uv"]
    return {"plan": plan(*faults), "history": writes() + appends, "restores": {"tables": [table("u"), table("v")]}}


def replicated() -> Evidence:
    planned, held = plan(), {region: {"k": "b", "l": "c"} for region in ("r1", "r2", "r3")}
    planned["nodes"] = [{"name": region, "role": "storage", "az": "a", "region": region} for region in held]
    return {"plan": planned, "history": writes(), "regions": {"table": "t", "regions": held}}


def damaged() -> Evidence:
    def lines(fault: str) -> list[Any]:
        place = {"node": "s1", "file": "f", "mode": "bit-flip", "offset": 0, "length": 1, "old": "o", "new": "n"}
        entry = place | {"id": fault, "fault": fault, "injected_s": 1, "live": True}
        return [entry, entry | {"found_s": 2, "found_by": "scrub", "repaired_s": 3}]

    return {"plan": plan(*[(name, "bit-rot", ["s1"]) for name in "uv"]), "corruption": lines("u") + lines("v")}


def shared() -> Evidence:
    provisioned = {"t": [40, 40, 1], "other": [40, 40, 1]}
    history = [*reads(1), changed(operation("get", 99, S, S + 1), table="other")]
    return {"plan": plan(extra={"provisioned": provisioned}, load={"item_bytes": 100}), "history": history}


def without_a_service() -> Evidence:
    fault = {"event": "fault", "name": "dark", "fault_kind": "power-off", "targets": ["m"]}
    return {
        "plan": plan(("dark", "power-off", ["m"])),
        "history": reads(30),
        "events": [fault | {"t": 20, "state": "injected"}, fault | {"t": 22, "state": "healed"}],
        "nodes": [{"event": "lookups", "t": 2 * n + 2, "seconds": [[2, 20], [1, 20]]} for n in range(15)],
    }


def deployed() -> Evidence:
    def step(t: int, state: str, restarting: list[str], *runs: str) -> dict[str, Any]:
        about = {"event": "deployment", "name": "up", "number": 1, "release": "v2", "text": ""}
        return about | {"t": t, "state": state, "restarting": restarting, "runs": {"s1": runs[0], "s2": runs[1]}}

    events = [step(1, "rolling", ["s1"], "v1", "v1"), step(2, "rolling", ["s2"], "v2", "v1")]
    return {
        "plan": plan(("up", "deploy", ["s1", "s2"])),
        "history": reads(5),
        "events": [*events, step(3, "done", [], "v2", "v2")],
        "nodes": [{"event": "leader-elected", "t": 1.5, "group": "g", "why": "handed-over", "nodes": ["s1"]}],
    }


def changed(one: Operation, **fields: Any) -> Operation:
    return Operation(*(fields.get(name, getattr(one, name)) for name in Operation.__match_args__))


def place(evidence: Evidence, path: str) -> tuple[Any, Any]:
    """The container of what a path like ``scrub.groups.0`` names, and its key in that."""
    *steps, last = (int(step) if step.lstrip("-").isdigit() else step for step in path.split("."))
    container: Any = evidence
    for step in steps:
        container = container[step]
    return container, last


def at(path: str, act: Callable[[Any, Any], object]) -> Mutation:
    return lambda evidence: act(*place(evidence, path))


def busy(until_s: float, mutate: Mutation) -> Mutation:
    sample = {"begin_s": 0, "end_s": until_s, "own": 0.1, "other": 0.8, "steal": 0, "unattributed": 0}
    return lambda evidence: (evidence.update(host=[sample]), mutate(evidence))


def drop(path: str) -> Mutation:
    return at(path, lambda container, key: container.pop(key))


def duplicate(path: str, over: int | None = None) -> Mutation:
    """Repeat a record, besides the others or in the place of the one at ``over``."""
    if over is not None:
        return at(path, lambda records, index: records.__setitem__(over, records[index]))
    return at(path, lambda records, index: records.insert(index, records[index]))


def swap(path: str) -> Mutation:
    """Exchange a record and the next one."""
    return at(path, lambda records, index: records.insert(index + 1, records.pop(index)))


def alter(path: str, value: Any) -> Mutation:
    return at(path, lambda container, key: container.__setitem__(key, value))


def requests(chosen: slice, **fields: Any) -> Mutation:
    def mutate(evidence: Evidence) -> None:
        evidence["history"][chosen] = [changed(one, **fields) for one in evidence["history"][chosen]]

    return mutate


def rolled_back(runs: dict[str, str]) -> Mutation:
    def mutate(evidence: Evidence) -> None:
        evidence["plan"]["faults"][0]["options"]["outcome"] = "rolled-back"
        evidence["events"][-1] |= {"state": "rolled-back", "runs": runs}

    return mutate


TORN = '{"t": 9, "eve'
UNANSWERED = {"outcome": "unknown", "error": "timeout", "answered_ns": NEVER_NS}
THROTTLED = {"outcome": "fail", "error": "ThrottlingException"}
GROUP, INDEX, RECORDS = "scrub.groups.0", "indexes.tables.0.indexes.0", "stream.readings.0.records"
OF_A_SCRUB: list[tuple[str, Mutation, str]] = [
    ("no file", drop("scrub"), "unknown"),
    ("no group", alter("scrub.groups", []), "unknown"),
    ("drop the first group", drop(GROUP), "unknown"),
    ("drop the last group", drop("scrub.groups.1"), "unknown"),
    ("one group in the place of another", duplicate(GROUP, over=1), "unknown"),
    ("a group without a leader", alter(f"{GROUP}.error", "no leader"), "unknown"),
    (
        "groups that nobody listed",
        at("scrub.groups.0", lambda all, _: all.append({"group": "?", "error": "x"})),
        "unknown",
    ),
    ("drop a replica", drop(f"{GROUP}.replicas.0"), "unknown"),
    ("no replica", alter(f"{GROUP}.replicas", []), "unknown"),
    ("one replica in the place of another", duplicate(f"{GROUP}.replicas.0", over=1), "unknown"),
    ("a replica without a digest", drop(f"{GROUP}.replicas.0.digest"), "unknown"),
    ("alter a slot", alter(f"{GROUP}.replicas.0.slot", 8), "unknown"),
    ("alter a digest", alter(f"{GROUP}.replicas.0.digest", "e"), "failed"),
    ("harmless: all replicas are still there", duplicate(f"{GROUP}.replicas.0"), "ok"),
    ("harmless: replicas are a set", swap(f"{GROUP}.replicas.0"), "ok"),
]
UNSETTLED = {"event": "scrub-unsettled", "said": {"x": "d", "y": "e"}}
FAULT = {"event": "fault", "t": 1, "state": "injected", "targets": ["s1"]}
BAD_DISK = alter("scrub.disks", [{"node": "s1", "bad": 1}])

TABLE: dict[Any, tuple[Callable[[], Evidence], list[tuple[str, Mutation, str]]]] = {
    replicas_agree.check_run: (scrubbed, [
        *OF_A_SCRUB,
        ("replicas differed during the run, and another node was damaged",
         lambda it: it.update(corruption=damaged()["corruption"], scrub=it["scrub"] | {"background": [UNSETTLED]}),
         "failed"),
        ("a damaged disk", BAD_DISK, "failed"),
        ("a power cut must not damage a disk",
         lambda it: [BAD_DISK(it), it.update(events=[FAULT | {"fault_kind": "power-off"}])], "failed"),
        ("harmless: the run damaged that disk", lambda it: [BAD_DISK(it), it.update(damaged())], "ok"),
        ("harmless: the run made that disk fail",
         lambda it: [BAD_DISK(it), it.update(events=[FAULT | {"fault_kind": "disk-error"}])], "ok"),
    ]),
    archive_agrees.check_run: (scrubbed, [
        *OF_A_SCRUB,
        ("drop the copy", drop(f"{GROUP}.reference"), "unknown"),
        ("a copy without a digest", drop(f"{GROUP}.reference.digest"), "unknown"),
        ("alter the copy", alter(f"{GROUP}.reference.digest", "e"), "failed"),
        ("late", alter(f"{GROUP}.reference.problems", ["the archive's segments end at slot 3"]), "unknown"),
    ]),
    indexes.check_run: (indexed, [
        ("no file", drop("indexes"), "unknown"),
        ("drop the table", drop("indexes.tables.0"), "unknown"),
        ("drop an index", drop(INDEX), "unknown"),
        ("drop the added index", drop("indexes.tables.0.indexes.3"), "unknown"),
        ("harmless: no index was added", lambda it: [drop("indexes.tables.0.indexes.3")(it), it.pop("events")], "ok"),
        ("no items",
         lambda it: [of["items"].clear() for t in it["indexes"]["tables"] for of in (t, *t["indexes"])], "unknown"),
        ("changes are late", alter("indexes.tables.0.waiting", 1), "unknown"),
        ("drop a row", drop(f"{INDEX}.items.0"), "failed"),
        ("drop an item", drop("indexes.tables.0.items.0"), "failed"),
        ("duplicate a row", duplicate(f"{INDEX}.items.0"), "failed"),
        ("duplicate an item", duplicate("indexes.tables.0.items.0"), "unknown"),
        ("alter a row", alter(f"{INDEX}.items.0.g.S", "2"), "failed"),
        ("harmless: rows are compared by key", swap(f"{INDEX}.items.0"), "ok"),
    ]),
    stream.check_run: (streamed, [
        ("no file", drop("stream"), "unknown"),
        ("no history", drop("history"), "unknown"),
        ("the history lacks an item", drop("history.2"), "unknown"),
        ("drop a consumer", drop("stream.readings.0"), "unknown"),
        ("a consumer gave up", alter("stream.readings.0.error", "no time"), "unknown"),
        ("drop a record", drop(f"{RECORDS}.0"), "failed"),
        ("drop an item's only record", drop(f"{RECORDS}.2"), "failed"),
        ("duplicate a record", duplicate(f"{RECORDS}.1"), "failed"),
        ("reorder an item's records", swap(f"{RECORDS}.0"), "failed"),
        ("alter a value", alter(f"{RECORDS}.1.5", "z"), "failed"),
        ("alter a sequence number", alter(f"{RECORDS}.1.2", "1"), "failed"),
        ("harmless: there is no order between items", swap(f"{RECORDS}.1"), "ok"),
    ]),
    restores.check_run: (restored, [
        ("no file", drop("restores"), "unknown"),
        ("no table", alter("restores.tables", []), "unknown"),
        ("drop a table", drop("restores.tables.0"), "unknown"),
        ("one table in the place of another", duplicate("restores.tables.0", over=1), "unknown"),
        ("a table was not read", alter("restores.tables.0.unread", "no answer"), "unknown"),
        ("the window is too wide", alter("restores.tables.0.from_ns", 8 * S - 1), "unknown"),
        ("harmless: the window is at its limit", alter("restores.tables.0.from_ns", 8 * S), "ok"),
        ("drop an item", drop("restores.tables.0.values.k"), "failed"),
        ("alter an item", alter("restores.tables.0.values.k", "a"), "failed"),
        ("drop an append", drop("restores.tables.0.lists.x.1"), "failed"),
        ("duplicate an append", duplicate("restores.tables.0.lists.x.1"), "failed"),
        ("reorder appends", swap("restores.tables.0.lists.x.0"), "failed"),
        ("harmless: tables are a set", swap("restores.tables.0"), "ok"),
    ]),
    regions.check_run: (replicated, [
        ("no file", drop("regions"), "unknown"),
        ("no history", drop("history"), "unknown"),
        ("the history lacks an item", drop("history.2"), "unknown"),
        ("no region", alter("regions.regions", {}), "unknown"),
        ("drop a region", drop("regions.regions.r3"), "unknown"),
        ("a region did not answer", alter("regions.regions.r3", None), "unknown"),
        ("drop an item", drop("regions.regions.r3.k"), "failed"),
        ("alter an item", alter("regions.regions.r3.k", "a"), "failed"),
        ("old write wins", lambda it: [held.update(k="a") for held in it["regions"]["regions"].values()], "failed"),
        ("harmless: items are a mapping", alter("regions.regions.r3", {"l": "c", "k": "b"}), "ok"),
    ]),
    corruption.check_run: (damaged, [
        ("no file", drop("corruption"), "unknown"),
        ("cut before the second fault", at("corruption", lambda it, key: it.update({key: it[key][:2]})), "unknown"),
        ("nothing hit live bytes", lambda it: [line.update(live=False) for line in it["corruption"]], "unknown"),
        ("not known what was hit", lambda it: it["corruption"][1].update(live=None, repaired_s=None), "unknown"),
        ("drop a finding", drop("corruption.1"), "failed"),
        ("reorder an entry's lines", swap("corruption.0"), "failed"),
        ("alter a repair", alter("corruption.1.repaired_s", None), "failed"),
        ("harmless: the last line of an entry counts", duplicate("corruption.1"), "ok"),
    ]),
    fair_share.check_run: (shared, [
        ("no history", drop("history"), "unknown"),
        ("drop a table's requests", drop("history.-1"), "unknown"),
        ("nothing is answered", requests(slice(None), **UNANSWERED), "unknown"),
        ("alter an answer", requests(slice(3, 4), **THROTTLED), "failed"),
        ("harmless: one served request less", drop("history.3"), "ok"),
        ("harmless: one served request more", duplicate("history.3"), "ok"),
        ("harmless: a history is read in the order of its times", swap("history.3"), "ok"),
    ]),
    dependencies.check: (without_a_service, [
        ("no history", drop("history"), "unknown"),
        ("the history ends before the fault", lambda it: it.update(history=reads(19)), "unknown"),
        ("no timeline", drop("events"), "unknown"),
        ("a torn timeline", alter("events.1", TORN), "unknown"),
        ("no record of MemDS", drop("nodes"), "unknown"),
        ("drop a count", drop("nodes.2"), "failed"),
        ("duplicate a count", duplicate("nodes.2"), "failed"),
        ("alter a count", alter("nodes.2.seconds.0.1", 90), "failed"),
        ("nothing is answered during the fault", requests(slice(400, 440), **UNANSWERED), "failed"),
        ("the same on a busy host", busy(30, requests(slice(400, 440), **UNANSWERED)), "unknown"),
        ("the same long after a busy host", busy(5, requests(slice(400, 440), **UNANSWERED)), "failed"),
        ("refusals on a busy host", busy(30, requests(slice(400, 440), outcome="fail", status=503)), "failed"),
        ("harmless: counts bear their times", swap("nodes.2"), "ok"),
    ]),
    deployments.check: (deployed, [
        ("no history", drop("history"), "unknown"),
        ("no timeline", drop("events"), "unknown"),
        ("a torn timeline", at("events.0", lambda events, _: events.append(TORN)), "unknown"),
        ("no record of the nodes", drop("nodes"), "unknown"),
        ("drop a restart", drop("events.1"), "unknown"),
        ("drop the end", drop("events.2"), "unknown"),
        ("drop a node's release", drop("events.2.runs.s1"), "failed"),
        ("alter a node's release", alter("events.2.runs.s1", "v1"), "failed"),
        ("alter the cause of an election", alter("nodes.0.why", "silent"), "failed"),
        ("a request is not answered", requests(slice(30, 31), **UNANSWERED), "failed"),
        ("the same on a busy host", busy(5, requests(slice(30, 31), **UNANSWERED)), "unknown"),
        ("a stopped leader on a busy host", busy(5, alter("nodes.0.why", "silent")), "failed"),
        ("a rollback that lacks a node", rolled_back({"s1": "v1"}), "unknown"),
        ("harmless: a rollback that was planned", rolled_back({"s1": "v1", "s2": "v1"}), "ok"),
        ("harmless: a step that is told twice", duplicate("events.1"), "ok"),
        ("harmless: events bear their times", swap("events.0"), "ok"),
    ]),
}  # fmt: skip


def stored(evidence: Evidence, directory: Path) -> tuple[RunDir, History]:
    run = RunDir(directory, 0.0)
    run.nodes.mkdir()
    logs = {"events": run.events, "corruption": run.ledger, "host": run.host, "nodes": run.nodes / "all.jsonl"}
    history = History(sorted(evidence.pop("history", []), key=lambda one: one.invoked_ns))
    for name, content in evidence.items():
        if name in logs:
            logs[name].write_text("".join(f"{line if line is TORN else json.dumps(line)}\n" for line in content))
        else:
            (directory / f"{name}.json").write_text(json.dumps(content))
    return run, history


@pytest.mark.parametrize(
    ("check", "good", "mutate", "expected"),
    [
        pytest.param(check, good, mutate, expected, id=f"{check.__module__.rpartition('.')[2]}: {what}")
        for check, (good, rows) in TABLE.items()
        for what, mutate, expected in [("good evidence", lambda it: None, "ok"), *rows]
    ],
)
def test_what_a_checker_says_of_mutated_evidence(
    check: Any, good: Callable[[], Evidence], mutate: Mutation, expected: str, tmp_path: Path
) -> None:
    evidence = good()
    mutate(evidence)
    result = check(*stored(evidence, tmp_path))
    assert result.result == expected, result.why


def judged(check: Any, evidence: Evidence, directory: Path, *mutations: Mutation) -> tuple[str, list[str]]:
    """A check's result on mutated evidence, and the excuses that it used."""
    for mutate in mutations:
        mutate(evidence)
    result = check(*stored(evidence, directory))
    return result.result, [use.excuse for use in result.excused]


def fault_of(node: str, kind: str, begin_s: float, end_s: float) -> Mutation:
    fault = {"event": "fault", "name": "other", "fault_kind": kind, "targets": [node]}
    events = [fault | {"t": begin_s, "state": "injected"}, fault | {"t": end_s, "state": "healed"}]
    return lambda evidence: evidence.setdefault("events", []).extend(events)


FAILED: tuple[str, list[str]] = ("failed", [])


@pytest.mark.excuse("damaged-disk")
@pytest.mark.parametrize(("node", "expected"), [("s1", ("ok", ["damaged-disk"])), ("s2", FAILED)])
def test_a_failing_disk_excuses_bad_places_on_that_disk_only(node, expected, tmp_path):
    assert (
        judged(replicas_agree.check_run, scrubbed(), tmp_path, BAD_DISK, fault_of(node, "disk-error", 1, 2)) == expected
    )


@pytest.mark.excuse("archive-image")
@pytest.mark.parametrize(("digest", "expected"), [("d", ("ok", ["archive-image"])), ("other rows", FAILED)])
def test_an_image_excuses_missing_log_only_if_it_has_the_right_rows(digest, expected, tmp_path):
    bridged = alter(f"{GROUP}.reference", {"digest": digest, "items": 4, "segments": 0, "bridged": [[1, 9]]})
    assert judged(archive_agrees.check_run, scrubbed(), tmp_path, bridged) == expected


@pytest.mark.excuse("rewritten-damage")
@pytest.mark.parametrize(("gone_s", "expected"), [(2, ("ok", ["rewritten-damage"])), (None, FAILED)])
def test_undetected_damage_is_excused_only_if_it_is_gone(gone_s, expected, tmp_path):
    undetected = drop("corruption.1"), alter("corruption.0.gone_s", gone_s)
    assert judged(corruption.check_run, damaged(), tmp_path, *undetected) == expected


@pytest.mark.excuse("clock-skew")
@pytest.mark.parametrize(("replaced", "expected"), [(None, ("ok", ["clock-skew"])), ("a", FAILED)])
def test_clock_skew_does_not_excuse_a_write_that_loses_to_what_it_replaced(replaced, expected, tmp_path):
    later = operation("put", 2, 2 * S + S // 10, 4 * S, value="b", observed=replaced, endpoint="far")
    old_wins = [alter(f"regions.regions.{region}.k", "a") for region in ("r1", "r2", "r3")]
    assert judged(regions.check_run, replicated(), tmp_path, alter("history.1", later), *old_wins) == expected


@pytest.mark.excuse("busy-host")
@pytest.mark.parametrize(
    ("op", "outcome", "status", "waited_s", "is_excused"),
    [
        pytest.param("put", "unknown", 500, 1.0, True, id="a write whose leader is silent"),
        pytest.param("get", "fail", 503, 1.0, True, id="a read whose leader is silent"),
        pytest.param("put", "fail", 503, 0.96, True, id="a write that finds no leader in time"),
        pytest.param("eget", "fail", 503, 0.31, True, id="an eventual read whose replica is silent"),
        pytest.param("get", "fail", 503, 0.5, False, id="a refused read"),
        pytest.param("eget", "fail", 503, 0.1, False, id="a refused eventual read"),
        pytest.param("put", "fail", 503, 0.5, False, id="a refused write"),
        pytest.param("put", "unknown", 500, 0.01, False, id="a prompt error"),
        pytest.param("get", "fail", 400, 1.0, False, id="a late refusal"),
    ],
)
def test_a_busy_host_excuses_only_requests_that_ran_out_of_time(op, outcome, status, waited_s, is_excused, tmp_path):
    invoked_ns = 3 * S // 2
    failure = operation(op, 30, invoked_ns, invoked_ns + round(waited_s * S), outcome=outcome, status=status)
    expected = ("unknown", ["busy-host"]) if is_excused else FAILED
    assert judged(deployments.check, deployed(), tmp_path, busy(5, alter("history.30", failure))) == expected


@pytest.mark.excuse("other-fault")
@pytest.mark.parametrize(("healed_s", "expected"), [(-3, ("ok", ["other-fault"])), (-4, FAILED)])
def test_another_fault_excuses_a_deployment_for_five_seconds(healed_s, expected, tmp_path):
    unanswered = requests(slice(30, 31), **UNANSWERED)  # at 1.5 s
    assert judged(deployments.check, deployed(), tmp_path, unanswered, fault_of("m", "pause", -9, healed_s)) == expected


@pytest.mark.parametrize(("healed_s", "expected"), [(17, ("ok", ["other-fault"])), (15, FAILED)])
def test_a_fault_of_storage_excuses_static_stability_only_around_it(healed_s, expected, tmp_path):
    unanswered = requests(slice(400, 440), **UNANSWERED)  # from 20 s to 22 s
    other = fault_of("s1", "pause", 14, healed_s)
    assert judged(dependencies.check, without_a_service(), tmp_path, unanswered, other) == expected
