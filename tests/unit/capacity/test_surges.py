"""Surges: what a playbook may say, what is sent, and how it is judged."""

from __future__ import annotations

from collections import Counter
from itertools import takewhile
from pathlib import Path
from types import SimpleNamespace

import pytest

from blackstart.errors import InputError
from cluster.core.keys import encode_hash, partition_bounds
from cluster.gameday.actions.surge import Surging
from cluster.gameday.checks import fair_share
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.reports import throttling
from loadgen.arrivals import arrival_times
from loadgen.dynamodb.plan import OperationStream
from loadgen.dynamodb.surges import Mix, Surge, doubling, shape_of
from loadgen.profiles import profile_named
from reports.judges.checkers.evidence import History
from tests.helpers.report_synth import operation

SALE = Surge("sale", "other", "puts", "zipfian", 200, 5, 15, 4, (0.25, 0.5))
SURGE = "method: [{action: surge, for: 5s, with: {rate: 9%s}}]\n"


def test_a_surge_keeps_to_its_time_its_rate_and_its_partition() -> None:
    mix = Mix(
        OperationStream(profile_named("puts"), table="load", keys=99, seed=1, writer="w"), 50, [SALE], keys=99, seed=1
    )
    counted: Counter[str] = Counter()
    sent = [(t, mix.next(t, counted)[1]) for t in takewhile(lambda t: t < 20, arrival_times(shape_of(50, [SALE]), "1"))]
    its = [(t, each) for t, each in sent if each.table == "other"]
    assert SALE.operations_until(99) == 1600
    assert counted["sale"] == len(its) == pytest.approx(1600, rel=0.1)
    assert len(sent) - len(its) == pytest.approx(1000, rel=0.1)
    start, end = partition_bounds(4)[1]
    assert all(5 <= t < 15 and start <= encode_hash("S", each.key) < end for t, each in its)
    assert len({each.value for _, each in sent}) == len(sent)


@pytest.mark.parametrize("ramp_s", [18, 20])
def test_a_ramp_that_doubles_spends_as_long_at_low_rates_as_at_high_ones(ramp_s: int) -> None:
    shape = shape_of(0, doubling(Surge("a", "load", "puts", "uniform", 6400, 20 - ramp_s, 22, ramp_s), 3))
    rates = [shape.rate_at(t) for t in (20 - ramp_s, 5, 8, 17, 20, 21, 22)]
    assert rates == pytest.approx([0, 200, 400, 3200, 6400, 6400, 0])


@pytest.mark.parametrize(("sent", "effect"), [(160, "confirmed"), (80, "mismatch"), (0, "mismatch")])
def test_a_surge_that_was_not_sent_is_not_confirmed(sent: int, effect: str) -> None:
    load = SimpleNamespace(recent=lambda _: [{"second": at, "surges": {"sale": sent}} for at in range(5, 15)])
    assert Surging(load, [SALE]).heal().state == effect
    assert Surging(load, [SALE], to_saturation=True).heal().state == ("confirmed" if sent else "mismatch")


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (SURGE % ", table: noisy", "no table named 'noisy'"),
        (SURGE % ", partition: 5", "has only 4"),
        (SURGE % ", partition: 1" + "load: {keys: 1, partitions: 64}", "none of the load's keys"),
        (SURGE % ", ramp: 6s", "as long as its ramp"),
        (SURGE % ", ramp: 3s, to-saturation: true", "lesson: latency"),
        (SURGE % ", doubling: 1s", "needs a ramp"),
        (SURGE % ", profile: bank", "no profile 'bank'"),
        (SURGE % "" + "expect: {throttled: [{from: 1s}]}", "checks nothing"),
        (SURGE % "" + "expect: {throttled: [{from: 1m, at-most: 0}]}", "has ended by then"),
        (SURGE % "" + "verify: {fair-share: all}", "needs load.provisioned"),
        (SURGE % "" + "load: {neighbours: {load: {}}}", "another name"),
        ("method: [{action: grow, with: {in: [d]}}]", "no zone or rack 'd'"),
        ("method: [{action: grow}, {action: grow, at: 1s}]", "begins before"),
    ],
)
def test_mistakes_are_found_before_anything_starts(tmp_path: Path, text: str, why: str) -> None:
    (tmp_path / "x.yaml").write_text(f"title: x\n{text}\n")
    with pytest.raises(InputError, match=why):
        prepare(str(tmp_path / "x.yaml"))


def puts(every_s: float) -> list:
    """Twenty, of which the last is throttled."""
    times = [round(at * every_s * 1e9) for at in range(20)]
    served = [operation("put", at, t, t + 1, value=str(at)) for at, t in enumerate(times[:-1])]
    return [*served, operation("put", 19, times[-1], times[-1] + 1, outcome="fail", error="ThrottlingException")]


@pytest.mark.parametrize(("every_s", "result"), [(0.2, "failed"), (0.01, "ok")])
def test_only_a_request_beyond_its_share_may_be_throttled(every_s: float, result: str) -> None:
    sent = puts(every_s)
    assert fair_share.check(History(sent), {sent[0].table: (10, 10, 1)}, 100).result == result


@pytest.mark.parametrize(
    ("promise", "result"),
    [
        ({"at_most": 0.05}, "ok"),
        ({"at_most": 0.04}, "failed"),
        ({"at_most": 0, "until": 19}, "ok"),
        ({"at_least": 0.1}, "failed"),
        ({"at_most": 0, "from_": 30}, "unknown"),
    ],
)
def test_a_promise_is_graded_over_its_own_time(promise: dict[str, float], result: str) -> None:
    sent = puts(1)
    expect = {"throttled": [{"table": sent[0].table, "from_": 0, "at_least": 0, "at_most": 1, **promise}]}
    (graded,) = throttling.grade(expect, sent, [{"event": "phase", "phase": "method", "t": 0}], 0, "completed")
    assert graded.result == result
