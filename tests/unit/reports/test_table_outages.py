"""A locustfile's table that takes no write is an outage, and one that nobody writes to is none."""

import pytest
from msgspec.structs import replace

from cluster.gameday.reports.partitions import with_chains, write_outages
from cluster.gameday.reports.table_outages import table_outages
from reports.judges import metrics
from reports.judges.expectations import Measurements, grade
from reports.judges.refusals import Refusals
from reports.judges.words import recovery_wording, wording
from reports.rundir import FaultRecord, Plan, Verdict, locust
from tests.helpers.report_synth import MS, operation

FAULT = FaultRecord(name="notes fail", kind="api-fault", injected_s=10.0, healed_s=20.0)
EVENTS = [{"t": 1.0, "event": "copies", "group": "g0", "full": True, "whole": True}]
PLAN = Plan(playbook="day", expect={"recovery": {"writes": 3}})


def requests(begin_s, end_s, *, ok=True, write=True, every_ms=100, took_ms=1, table="notes"):
    sent = []
    for at_ns in range(round(begin_s * 1000) * MS, round(end_s * 1000) * MS, every_ms * MS):
        end_ns = at_ns + took_ms * MS
        request = operation("request", at_ns, at_ns, end_ns if ok else None, answered=end_ns)
        sent.append(replace(request, table=locust.table_for(table), expect=locust.WRITE if write else None))
    return sent


def failed_reads(begin_s, end_s):
    return requests(begin_s, end_s, ok=False, write=False)


CASES = {
    "writes fail": ([*requests(0, 10), *requests(10, 20, ok=False), *requests(20, 30)], [(10, 20, True)]),
    "a write waits": ([*requests(0, 10), *requests(10, 10.1, took_ms=8000), *requests(18, 30)], [(10, 18, True)]),
    "to the end": ([*requests(0, 10), *requests(10, 20, ok=False)], [(10, 19.9, False)]),
    "the read before each write fails": (
        [*requests(0, 10), *failed_reads(10, 20), *requests(20, 30)],
        [(10, 20, True)],
    ),
    "nobody tries again": ([*requests(0, 10), *requests(10, 12, ok=False), *requests(40, 41)], [(10, 11.9, True)]),
    "writes are rare": (requests(0, 60, every_ms=15_000), []),
    "reads fail between rare writes": ([*requests(0, 60, every_ms=8000), *failed_reads(10, 30)], []),
    "reads fail of a table that was filled once": ([*requests(0, 1), *failed_reads(10, 20)], []),
}


@pytest.mark.parametrize(("load", "expected"), CASES.values(), ids=CASES)
def test_an_outage_needs_requests_that_fail_or_wait(load, expected):
    found = table_outages(load, 0)["notes"]
    assert [(round(it.begin_s, 1), round(it.end_s, 1), it.ended) for it in found] == expected


def test_a_table_that_is_only_read_is_not_in_use():
    assert table_outages(failed_reads(10, 20), 0) == {}


def judged(load):
    recovery = with_chains(metrics.recoveries([FAULT], EVENTS, load, 0), [FAULT], EVENTS, load, 0)
    summary, gaps = metrics.summarise(load, 0), write_outages(EVENTS, load, 0, 4).get("notes", [])
    expect = grade(PLAN, Measurements((), [FAULT], recovery, summary, write_gaps=gaps))
    return Verdict(verdict="invalid", faults=[FAULT], recovery=recovery, expect=expect, load=summary)


def test_the_worst_table_decides_and_is_named():
    carts = [
        *requests(0, 10, table="carts"),
        *requests(10, 12, ok=False, table="carts"),
        *requests(12, 30, table="carts"),
    ]
    verdict = judged([*carts, *CASES["writes fail"][0]])
    (promise,) = verdict.expect
    assert promise.why == "10.0 s without acknowledged writes to the table notes, expected at most 3 s"
    assert wording.broken(verdict, Plan(playbook="day")) == {
        promise.name: "writes to the table notes were refused for longer than expected"
    }
    (line,) = recovery_wording.chains(verdict)
    assert line.startswith("notes fail → writes back 10.0 s")
    assert line.endswith("(the table notes)")


@pytest.mark.parametrize(("took_ms", "is_excusable"), [(3, False), (2000, True)])
def test_a_busy_host_does_not_excuse_a_table_that_refuses_at_once(took_ms, is_excusable):
    load = [*requests(0, 10), *requests(10, 20, ok=False, took_ms=took_ms), *requests(22, 30)]
    (promise,) = judged(load).expect
    assert Refusals(load, [], [FAULT], 0).bear_on(promise, [(13, 20)]) != is_excusable


@pytest.mark.parametrize(("write", "result"), [(True, "ok"), (False, "unknown")])
def test_only_a_locustfile_that_writes_shows_that_writes_never_stopped(write, result):
    assert [promise.result for promise in judged(requests(0, 30, write=write)).expect] == [result]
