"""The checks of DynamoDB's lessons: each passes on good evidence, fails on bad, and never passes on too little."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from cluster.gameday.checks import admission, caches, checksums, latency, log_replicas, zone_shift
from reports.judges.checkers.evidence import History
from reports.rundir import CheckResult, Operation, RunDir
from tests.helpers.report_synth import operation

S = 10**9
Evidence = dict[str, Any]
"""``plan``, ``history``, and the lines of ``events``, ``nodes``, ``host`` and ``load``."""


def result_of(check: Any, evidence: Evidence, directory: Path) -> CheckResult:
    run = RunDir(directory, 0.0)
    run.nodes.mkdir()
    run.load.mkdir()
    (directory / "plan.json").write_text(json.dumps({"playbook": "p", **evidence.get("plan", {})}))
    logs = {"events": run.events, "host": run.host, "nodes": run.nodes / "all.jsonl", "load": run.load / "a.jsonl"}
    for name, path in logs.items():
        path.write_text("".join(json.dumps(line) + "\n" for line in evidence.get(name, [])))
    return check(run, History(sorted(evidence["history"], key=lambda request: request.invoked_ns)))


def fault(name: str, kind: str, targets: list[str], begin_s: float, end_s: float) -> list[dict[str, Any]]:
    event = {"event": "fault", "name": name, "fault_kind": kind, "targets": targets}
    return [event | {"t": begin_s, "state": "injected"}, event | {"t": end_s, "state": "healed"}]


def requests(op: str, begin_s: int, end_s: int, rate: int, took_ms: int = 2, **fields: Any) -> list[Operation]:
    times_ns = range(begin_s * S, end_s * S, S // rate)
    sent = [operation(op, at_ns, at_ns, at_ns + took_ms * 10**6, **fields) for at_ns in times_ns]
    return [replace(request, table="load") for request in sent]


def cold_start(peak: int = 20, restarted: str = "ab", told_until_s: int = 30, served_until_s: int = 30) -> Evidence:
    nodes = [{"event": "ready", "t": 11, "node": name} for name in restarted]
    for second in range(told_until_s):
        nodes.append({"event": "lookups", "t": second + 1, "seconds": [[1, peak if second in (12, 13) else 20]]})
    return {
        "plan": {"nodes": [{"name": name, "role": "router", "az": name} for name in "ab"]},
        "events": fault("cold", "power-off", ["a", "b"], 10, 11),
        "nodes": nodes,
        "history": requests("get", 0, served_until_s, 20) + requests("get", served_until_s, 30, 20, outcome="fail"),
    }


def gray(*shifts: tuple[float, str], faults=(("b", 10, 70),), errors: int = 5) -> Evidence:
    events = [event for zones, *span in faults for event in fault(zones, "api-fault", list(zones), *span)]
    events += [{"event": "shift", "t": at_s, "zone": zone} for at_s, zone in shifts]
    history = requests("get", 0, 80, 10) + requests("get", 10, 10 + errors, 10, outcome="unknown", status=500)
    nodes = [{"name": zone, "role": "router", "az": zone} for zone in "abc"]
    return {"plan": {"nodes": nodes}, "events": sorted(events, key=lambda event: event["t"]), "history": history}


def skewed(rate: int = 80, seconds: int = 10, partitions: int = 4, throttled_at: int | None = None) -> Evidence:
    history = requests("put", 0, seconds, rate)
    if throttled_at is not None:
        history[throttled_at] = replace(history[throttled_at], outcome="fail", error="ThrottlingException")
    return {
        "plan": {"extra": {"provisioned": {"load": [100, 100, partitions]}}},
        "events": [{"event": "partition", "t": 0, "group": "g", "table": "load"}],
        "history": history,
    }


def damage(damaged: int = 2, refused: int = 2, observed: str | None = "v") -> Evidence:
    arrival = {"t": 1.5, "node": "a", "sender": "b"}
    return {
        "nodes": [arrival | {"event": checksums.DAMAGED}] * damaged
        + [arrival | {"event": checksums.REFUSED}] * refused,
        "history": requests("put", 0, 1, 1, value="v") + requests("eget", 2, 3, 1, observed=observed),
    }


def lost_disk(copies_s: float = 2, tree_s: float | None = 20, op: str = "put") -> Evidence:
    def copies(after_s: float, full: bool, whole: bool) -> dict[str, Any]:
        return {"event": "copies", "t": 5 + after_s, "group": "g", "full": full, "whole": whole, "behind": False}

    events = [{"event": "partition", "t": 0, "group": "g", "table": "load"}, *fault("lost", "disk-lost", ["a"], 5, 6)]
    events += [copies(1, False, False), copies(copies_s, True, False)]
    if tree_s is not None:
        events.append(copies(tree_s, True, True))
    return {"events": events, "history": requests(op, 0, 30, 1)}


def ramp(saturated_from_s: int = 10, slow: tuple[int, int] = (0, 2), stalled_s: int | None = None) -> Evidence:
    """Twenty more requests each second. ``slow`` is a second and its latency."""
    history, load = [], []
    for second in range(13):
        due = 20 * (second + 1)
        if second >= saturated_from_s or second == stalled_s:
            history += requests("get", second, second + 1, due // 2, 500)
            load.append({"second": second, "boot": second, "skipped": due // 2})
        else:
            history += requests("get", second, second + 1, due, slow[1] if second == slow[0] else 2)
    planned = {"name": "A", "kind": "surge", "targets": [], "at_s": 0, "options": {"to_saturation": True}}
    return {"plan": {"faults": [planned]}, "events": fault("A", "surge", [], 0, 13), "history": history, "load": load}


def on_a_busy_host(evidence: Evidence, begin_s: float = 0) -> Evidence:
    sample = {"begin_s": begin_s, "end_s": 13, "own": 0.1, "other": 0.8, "steal": 0, "unattributed": 0}
    return evidence | {"host": [sample]}


def out_of_cpu(evidence: Evidence, seconds: range, sampled_s: int = 13) -> Evidence:
    idle = {"own": 0.5, "other": 0, "steal": 0, "unattributed": 0.07}
    samples = [idle | {"begin_s": second, "end_s": second + 1} for second in range(sampled_s)]
    for second in seconds:
        samples[second]["own"] = 0.9
    return evidence | {"host": samples}


CASES: dict[Any, dict[str, tuple[Callable[[], Evidence], str]]] = {
    caches: {
        "flat": (cold_start, "ok"),
        "a leap": (lambda: cold_start(peak=31), "failed"),
        "one router stayed warm": (lambda: cold_start(restarted="a"), "unknown"),
        "no fault": (lambda: cold_start() | {"events": []}, "unknown"),
        "no counts": (lambda: cold_start(told_until_s=0), "unknown"),
        "the counts end with the fault": (lambda: cold_start(told_until_s=11), "unknown"),
        "nothing is served afterwards": (lambda: cold_start(served_until_s=10), "unknown"),
    },
    admission: {
        "served": (skewed, "ok"),
        "throttled within the capacity": (lambda: skewed(throttled_at=500), "failed"),
        "within an even share": (lambda: skewed(partitions=1), "unknown"),
        "a burst could have paid": (lambda: skewed(seconds=3), "unknown"),
        "throttled beyond the capacity": (lambda: skewed(rate=200, throttled_at=1500), "unknown"),
        "no partition was recorded": (lambda: skewed() | {"events": []}, "unknown"),
        "on demand": (lambda: skewed() | {"plan": {}}, "unknown"),
    },
    checksums: {
        "all caught": (damage, "ok"),
        "one unnoticed": (lambda: damage(refused=1), "failed"),
        "a wrong value": (lambda: damage(observed="!torn:v"), "failed"),
        "no damage": (lambda: damage(0, 0), "unknown"),
        "no item was read": (lambda: damage(observed=None), "unknown"),
    },
    log_replicas: {
        "copies first": (lost_disk, "ok"),
        "two copies until the B-tree is there": (lambda: lost_disk(copies_s=20), "failed"),
        "the B-tree came at once": (lambda: lost_disk(tree_s=4), "unknown"),
        "the B-tree never came": (lambda: lost_disk(tree_s=None), "unknown"),
        "nothing was written": (lambda: lost_disk(op="get"), "unknown"),
        "the disk held nothing": (lambda: lost_disk() | {"events": fault("l", "disk-lost", ["a"], 5, 6)}, "unknown"),
    },
    zone_shift: {
        "left in time": (lambda: gray((15, "b")), "ok"),
        "left late": (lambda: gray((35, "b")), "failed"),
        "never left": (gray, "failed"),
        "another zone is left": (lambda: gray((15, "c")), "failed"),
        "left, and the errors go on": (lambda: gray((15, "b"), errors=60), "failed"),
        "it flaps": (lambda: gray((15, "b"), (30, ""), (40, "b")), "failed"),
        "left without a fault": (lambda: gray((5, "c"), (8, ""), (15, "b")), "failed"),
        "all zones": (lambda: gray(faults=[("abc", 10, 70)]), "ok"),
        "one of all zones is left": (lambda: gray((15, "b"), faults=[("abc", 10, 70)]), "failed"),
        "the first of two returns": (lambda: gray((15, "b"), (45, ""), faults=[("b", 10, 70), ("c", 40, 70)]), "ok"),
        "the first of two stays left": (lambda: gray((15, "b"), faults=[("b", 10, 70), ("c", 40, 70)]), "failed"),
        "a short fault": (lambda: gray(faults=[("b", 10, 15)]), "unknown"),
        "nobody suffered": (lambda: gray(faults=[("abc", 10, 70)], errors=0), "unknown"),
    },
    latency: {
        "flat up to saturation": (ramp, "ok"),
        "slow near saturation": (lambda: ramp(slow=(8, 200)), "ok"),
        "slow at a low rate": (lambda: ramp(slow=(2, 200)), "failed"),
        "a stall is no saturation": (lambda: ramp(stalled_s=2), "failed"),
        "slow on a busy host": (lambda: on_a_busy_host(ramp(slow=(2, 200))), "unknown"),
        "slow before the host was busy": (lambda: on_a_busy_host(ramp(slow=(2, 200)), 6), "failed"),
        "slow once out of CPU": (lambda: out_of_cpu(ramp(slow=(4, 50)), range(4, 13)), "unknown"),
        "quick though out of CPU": (lambda: out_of_cpu(ramp(), range(4, 13)), "ok"),
        "very slow once out of CPU": (lambda: out_of_cpu(ramp(slow=(4, 200)), range(4, 13)), "failed"),
        "a stall once out of CPU": (lambda: out_of_cpu(ramp(stalled_s=4), range(4, 13)), "failed"),
        "the samples end early": (lambda: out_of_cpu(ramp(slow=(4, 50)), range(4, 6), sampled_s=6), "failed"),
        "slow before it was out of CPU": (lambda: out_of_cpu(ramp(slow=(3, 50)), range(4, 13)), "failed"),
        "slow while it wasted CPU for a time": (lambda: out_of_cpu(ramp(slow=(4, 50)), range(4, 6)), "failed"),
        "out of CPU from the start": (lambda: out_of_cpu(ramp(), range(13)), "unknown"),
        "never saturated": (lambda: ramp(saturated_from_s=13), "unknown"),
        "saturated at once": (lambda: ramp(saturated_from_s=3), "unknown"),
    },
}


@pytest.mark.parametrize(
    ("check", "evidence", "expected"),
    [
        pytest.param(lesson.check, evidence, expected, id=f"{lesson.NAME}: {situation}")
        for lesson, cases in CASES.items()
        for situation, (evidence, expected) in cases.items()
    ],
)
def test_what_a_lessons_check_says(check: Any, evidence: Callable[[], Evidence], expected: str, tmp_path: Path) -> None:
    result = result_of(check, evidence(), tmp_path)
    assert result.result == expected, result.why


@pytest.mark.excuse("out-of-cpu")
def test_a_high_median_without_spare_cpu_is_named_as_untested_but_a_high_p99_fails(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    result = result_of(latency.check, out_of_cpu(ramp(slow=(4, 140)), range(4, 13)), tmp_path_factory.mktemp("a"))
    assert (result.result, [use.excuse for use in result.excused]) == ("unknown", ["out-of-cpu"])
    assert "from 100 requests a second on, A had a median of up to 140 ms" in result.why
    result = result_of(latency.check, out_of_cpu(ramp(slow=(4, 160)), range(4, 13)), tmp_path_factory.mktemp("b"))
    assert (result.result, result.excused) == ("failed", [])


def test_saturation_explains_only_the_arrivals_that_were_not_sent_after_it(tmp_path: Path) -> None:
    result = result_of(latency.check, ramp(stalled_s=7), tmp_path)
    assert result.counts == {"unsent-at-saturation": 110 + 120 + 130}
