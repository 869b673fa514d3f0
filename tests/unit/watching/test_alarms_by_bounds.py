"""The checker ``alarms`` accepts whatever the real alarms of tables and endpoints do, and finds what they do not."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from canaries.alarms.board import AlarmBoard
from canaries.alarms.events import alarm_of
from canaries.alarms.health import Policy
from reports.judges.checkers import alarms
from reports.judges.checkers.evidence import History
from reports.rundir import Event, Probe
from tests.helpers.alarms.evidence import LoadEvidence, load_evidence

ORDERS, ALL_TABLES = "cfa-source-load-orders", "cfa-source-load"
SEEDS = range(20)
DEFAULT, JOB = Policy(10, 300, 6), Policy(10, 300, 6, has_windows=False, is_job=True)


def findings_of(evidence: LoadEvidence, events: list[Event]) -> list[str]:
    result = alarms.check(evidence.probes, events, 0.0, History(evidence.operations))
    assert result.result == ("failed" if result.findings else "ok"), result.why
    return [finding["what"].partition(" at ")[0] for finding in result.findings]


def changed(events: list[Event], name: str, state: str, change: Callable[[Event], list[Event]]) -> list[Event]:
    which = (name, state)
    return [new for it in events for new in (change(it) if (it.get("name"), it.get("state")) == which else [it])]


def moved(seconds: float) -> Callable[[Event], list[Event]]:
    return lambda event: [{**event, **{key: event[key] + seconds for key in ("t", "boot", "window_end_boot")}}]


@pytest.mark.parametrize("seed", SEEDS)
def test_any_load_is_judged_as_the_alarms_judge_it(seed: int) -> None:
    draw = random.Random(seed)
    rates = {name: draw.choice([0.3, 2, 10, 60]) for name in ("load", "orders", "")[: draw.randint(1, 3)]}
    outages = [
        (draw.sample(sorted(rates), draw.randint(1, len(rates))), begin, begin + draw.uniform(1, 50), share)
        for begin, share in ((draw.uniform(0, 120), draw.choice([0.02, 0.1, 0.3, 1, 1])) for _ in range(3))
    ]

    def failing(table: str, at_s: float) -> float:
        shares = [share for tables, begin, end, share in outages if table in tables and begin <= at_s < end]
        return max(shares, default=0)

    evidence = load_evidence(rates, failing, seed=seed, window_s=draw.choice([1.5, 3, 4, 10]), end_s=180)
    assert findings_of(evidence, evidence.events) == []


@pytest.mark.parametrize(("name", "struck"), [(ORDERS, {"orders"}), (ALL_TABLES, {"orders", "load"})])
def test_each_mistake_of_an_alarm_on_the_load_is_found(name: str, struck: set[str]) -> None:
    evidence = load_evidence({"load": 50, "orders": 10}, lambda table, at_s: table in struck and 30 <= at_s < 60)
    mistakes = {
        "fired for no reason": changed(evidence.events, name, "fired", moved(-6)),
        "did not fire": changed(evidence.events, name, "fired", moved(15)),
        "cleared for no reason": changed(evidence.events, name, "cleared", moved(-7)),
        "did not clear": changed(evidence.events, name, "cleared", lambda event: []),
    }
    assert findings_of(evidence, evidence.events) == []
    for mistake, events in mistakes.items():
        assert findings_of(evidence, events) == [f"{name} {mistake}"]


@pytest.mark.parametrize("name", [ALL_TABLES, "cfa-source-load-load", "cfa-source-load-nothing"])
def test_one_tables_errors_are_no_reason_for_another_alarm(name: str) -> None:
    evidence = load_evidence({"load": 20, "orders": 20}, lambda table, at_s: table == "orders" and at_s >= 30)
    events = changed(evidence.events, ORDERS, "fired", lambda event: [event, {**event, "name": name}])
    assert findings_of(evidence, events) == [f"{name} fired for no reason"]


def test_alarms_on_a_load_without_its_history_prove_nothing() -> None:
    evidence = load_evidence({"load": 20}, lambda table, at_s: 0)
    assert alarms.check(evidence.probes, evidence.events, 0.0, History([])).result == "unknown"


def of_release_0_6(events: list[Event]) -> list[Event]:
    """It recorded neither the edition of its rules, nor which endpoints are jobs."""
    begin = {key: value for key, value in events[0].items() if key != "edition"}
    if "policies" in begin:
        begin["policies"] = [{key: one[key] for key in one.keys() - {"is_job"}} for one in begin["policies"]]
    return [begin, *events[1:]]


@pytest.mark.slow
@pytest.mark.deterministic
def test_an_hour_without_requests_cleared_an_alarm_in_0_6_and_now_it_takes_a_success() -> None:
    def rate_at(at_s: float) -> float:
        return 0 if 30 <= at_s < 3700 else 5

    evidence = load_evidence({"orders": rate_at}, lambda table, at_s: 10 <= at_s < 40, end_s=3720)
    assert [it["state"] for it in evidence.events if it.get("name") == ORDERS] == ["fired", "cleared"]
    assert findings_of(evidence, evidence.events) == []
    early = changed(evidence.events, ORDERS, "cleared", moved(-60))
    assert findings_of(evidence, early) == [f"{ORDERS} cleared for no reason"]
    assert findings_of(evidence, of_release_0_6(early)) == []


def endpoint_evidence(
    policies: dict[str, Policy], fails: Callable[[str, float], bool], timeout_s: float = 0.0
) -> tuple[list[Probe], list[Event]]:
    """Twenty minutes of the real alarms. A failure takes ``timeout_s``."""
    board = AlarmBoard(policies, 0.0, window_s=60, grace_s=6, threshold=0.9, each="endpoint", policies=policies)
    events: list[Event] = [{"event": "canaries", "state": "begin", "each": "endpoint", **board.described()}]
    probes = []
    for name, policy in policies.items():
        for number in range(int(1200 / policy.interval_s)):
            for step, op in enumerate(("put", "get")[: policy.steps]):
                at_s = number * policy.interval_s + 0.1 + step / 20
                fields: dict[str, Any] = {"op": op, "outcome": "ok", "ms": 10.0}
                if fails(name, at_s):
                    fields |= {"outcome": "fail", "ms": 10 + 1000 * timeout_s}
                probes.append(Probe(boot=at_s, az="here", endpoint=name, endpoint_az=name, key=name, **fields))
    unread = sorted(probes, key=lambda probe: -(probe.boot + probe.ms / 1000))
    for now_s in (tick / 2 for tick in range(2420)):
        while unread and unread[-1].boot + unread[-1].ms / 1000 <= now_s:
            board.take(unread.pop())
        events += [{"event": "alarm", "t": now_s, "boot": now_s, **alarm_of(it, 0.9)} for it in board.tick(now_s)]
    return sorted(probes, key=lambda probe: probe.boot), events


@pytest.mark.parametrize("seed", SEEDS)
def test_any_endpoints_are_judged_as_the_alarms_judge_them(seed: int) -> None:
    draw = random.Random(seed)
    policies = {}
    for name in "abc"[: draw.randint(1, 3)]:
        interval_s, window_s = draw.choice([(1, 60), (5, 60), (7, 60), (10, 60), (10, 300), (10, 300), (30, 300)])
        failures, has_windows = draw.choice([None, None, 1, 5]), draw.random() < 0.8
        policies[name] = Policy(interval_s, window_s, 6, draw.choice([1, 1, 2]), failures, has_windows)
    if draw.random() < 0.3:
        policies[draw.choice("ab")] = JOB
    lengths_s = draw.choice([[3, 20, 70, 300], [10, 10, 15, 40]])
    outages = [
        (draw.choice(["a", "b", "abc"]), begin, begin + draw.choice(lengths_s), draw.choice([0.05, 0.3, 1, 1]))
        for begin in (draw.uniform(0, 1000) for _ in range(draw.choice([4, 8])))
    ]

    def fails(name: str, at_s: float) -> bool:
        shares = [share for names, begin, end, share in outages if name in names and begin <= at_s < end]
        return draw.random() < max(shares, default=0)

    result = alarms.check(*endpoint_evidence(policies, fails, draw.choice([0, 0, 4])), 0.0)
    assert (result.result, result.findings) == ("ok", [])


@pytest.mark.parametrize("name", ["cfa-endpoint-a", "cfa-availability"])
@pytest.mark.parametrize("every", [1, 3], ids=["plain", "scattered"])
def test_each_mistake_of_an_alarm_on_endpoints_is_found(name: str, every: int) -> None:
    probes, events = endpoint_evidence(
        {"a": Policy(5, 60, 6)}, lambda _, at_s: 300 <= at_s < 600 and int(at_s / 5) % every == 0
    )
    mistakes = {
        "fired for no reason": changed(events, name, "fired", moved(-100)),
        "did not fire": changed(events, name, "fired", moved(150)),
        "did not clear": changed(events, name, "cleared", moved(100)),
    }
    if every == 1 or name != "cfa-availability":
        mistakes["cleared for no reason"] = changed(events, name, "cleared", moved(-200))
    assert alarms.check(probes, events, 0.0).result == "ok"
    for mistake, wrong in mistakes.items():
        found = [finding["what"].partition(" at ")[0] for finding in alarms.check(probes, wrong, 0.0).findings]
        assert f"{name} {mistake}" in found


def mistakes_in(probes: list[Probe], events: list[Event]) -> list[str]:
    return [finding["what"].partition(" at ")[0] for finding in alarms.check(probes, events, 0.0).findings]


def at(seconds: float, name: str, state: str) -> Event:
    return {"event": "alarm", "t": seconds, "boot": seconds, "window_end_boot": seconds, "name": name, "state": state}


@pytest.mark.parametrize(("apart_s", "fires"), [(100, True), (290, True), (310, False)])
def test_the_third_burst_in_ten_minutes_must_fire_and_no_other_may_but_in_0_6_none_did(
    apart_s: int, fires: bool
) -> None:
    name, third_s = "cfa-endpoint-a", 50 + 2 * apart_s
    probes, events = endpoint_evidence({"a": DEFAULT}, lambda _, at_s: int(at_s) in range(50, third_s + 1, apart_s))
    silent, paged = events[:1], [events[0], at(third_s + 0.5, name, "fired"), at(third_s + 300.5, name, "cleared")]
    assert [(it["state"], it["boot"]) for it in events[1:]] == [(it["state"], it["boot"]) for it in paged[1:] if fires]
    assert mistakes_in(probes, silent) == [f"{name} did not fire"] * fires
    assert mistakes_in(probes, paged) == [f"{name} fired for no reason"] * (not fires)
    assert mistakes_in(probes, of_release_0_6(silent)) == []
    assert mistakes_in(probes, of_release_0_6(paged)) == [f"{name} fired for no reason"]


def test_three_failures_within_15_s_fired_in_0_6_and_now_are_a_burst() -> None:
    name = "cfa-endpoint-a"
    probes, silent = endpoint_evidence({"a": DEFAULT}, lambda _, at_s: 50 <= at_s < 70)
    probes.insert(6, replace(probes[5], boot=59.6, repeat=True))
    paged = [*silent, at(60.5, name, "fired"), at(90.5, name, "cleared")]
    assert (mistakes_in(probes, silent), mistakes_in(probes, paged)) == ([], [f"{name} fired for no reason"])
    assert mistakes_in(probes, of_release_0_6(silent)) == [f"{name} did not fire"]
    assert mistakes_in(probes, of_release_0_6(paged)) == []


def test_bad_windows_kept_an_alarm_on_in_0_6_and_now_do_so_for_five_minutes_at_most() -> None:
    name = "cfa-endpoint-a"
    probes, events = endpoint_evidence({"a": DEFAULT}, lambda _, at_s: at_s < 600 and int(at_s / 10) % 3 == 0)
    late = changed(events, name, "cleared", moved(30))
    assert (mistakes_in(probes, events), mistakes_in(probes, late)) == ([], [f"{name} did not clear"])
    late = changed(late, name, "fired", lambda _: [at(390.5, name, "fired")])  # then only its windows fired it
    assert mistakes_in(probes, of_release_0_6(late)) == []


def test_a_job_fires_and_clears_on_one_probe_and_is_no_part_of_all_endpoints() -> None:
    name = "cfa-endpoint-b"
    probes, events = endpoint_evidence({"a": DEFAULT, "b": JOB}, lambda one, at_s: one == "b" and 50 <= at_s < 150)
    assert mistakes_in(probes, events) == []
    assert mistakes_in(probes, changed(events, name, "fired", moved(20))) == [f"{name} did not fire"]
    assert mistakes_in(probes, changed(events, name, "cleared", moved(20))) == [f"{name} did not clear"]
    assert mistakes_in(probes, of_release_0_6(events)) == [f"{name} fired for no reason"]

    probes, events = endpoint_evidence({"a": DEFAULT, "b": JOB}, lambda one, at_s: one == "a" and 50 <= at_s < 150)
    only_own = [it for it in events if it.get("name") != "cfa-availability"]
    assert (mistakes_in(probes, events), mistakes_in(probes, only_own)) == ([], ["cfa-availability did not fire"])
