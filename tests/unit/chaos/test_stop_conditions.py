"""Stop conditions and probes count requests as the verdict does, and do not wait for answers that never come."""

import pytest

from chaos.engine.load_window import LoadWindow
from reports.judges.expectations import Measurements, grade
from reports.rundir import Plan
from tests.helpers.in_process.monitoring import Monitored, second


def stopping(query: str, when: str) -> Monitored:
    it = Monitored(f"safety: {{stop-conditions: [{{name: bad, query: {query}, when: '{when}', for: 2s}}]}}")
    return it.run(10, lambda: second(ok=100))


@pytest.mark.parametrize(("query", "when"), [("availability", "< 0.5"), ("latency", "p99 > 200ms")])
def test_requests_that_hang_abort_the_run_once_they_are_overdue(query, when):
    it = stopping(query, when)
    assert not it.stop.requested
    it.run(1, lambda: second(hanging=60)).run(60, second)
    assert (it.stop.ended, it.stop.reason) == ("aborted", "stop condition 'bad' held for 2 s")
    assert it.now <= 10 + 9


def test_a_load_that_pauses_for_some_seconds_aborts_nothing():
    it = stopping("availability", "< 0.5")
    for _ in range(5):
        it.run(12, second).run(1, lambda: second(ok=1))
    assert not it.stop.requested


@pytest.mark.parametrize("op", ["cput", "update", "twrite"])
def test_conditional_writes_and_transactions_that_fail_cost_availability_unless_they_fail_rightly(op):
    it = stopping("availability", "< 0.5")
    assert not it.run(20, lambda: second(ok=1, unmet=99, op=op)).stop.requested
    assert it.run(20, lambda: second(ok=1, failed=99, op=op)).stop.ended == "aborted"


def test_requests_that_are_merely_under_way_are_not_overdue_and_one_zone_does_not_hide_another():
    def line(az, **counts):
        return {"second": 0, "az": az, **second(**counts).line()}

    assert LoadWindow([line("a", ok=100, hanging=50)], [line("a", ok=100)]).availability() == 1.0
    window = LoadWindow([line("a", ok=80), line("b")], [line("a", ok=80), line("b", hanging=20)])
    assert (window.overdue, window.availability()) == (20, 0.8)


def test_locusts_workers_add_to_the_open_loop_although_they_number_their_seconds_otherwise():
    open_loop = [{"second": number, "az": "a", **second(ok=10).line()} for number in (50, 51)]
    locust = [{"second": number, "az": "a", "source": "Locust a", **second(ok=30).line()} for number in (7, 8)]
    locust[-1]["overdue"] = 20
    window = LoadWindow([*open_loop, *locust])
    assert (window.operations_per_second(), window.availability()) == (40, 0.8)


def test_a_probe_may_take_as_long_as_its_timeout(monkeypatch):
    monkeypatch.setattr("chaos.engine.probes.outside.OutsideProbes._answer", lambda *_: None)
    probes = "steady-state-hypothesis: {probes: [{name: p, command: slow, timeout: 30s}]}\n"
    it = Monitored(probes + "safety: {stop-conditions: [{name: s, probe: p}]}")
    assert not it.run(35, second).stop.requested
    assert it.run(10, second).stop.reason == "stop condition 's' had no data for 40 s"


def test_a_continuous_probe_goes_on_after_the_last_fault():
    it = Monitored(
        "steady-state-hypothesis: {probes: [{name: p, query: availability, tolerance: '> 0.9', mode: continuous}]}"
    )
    it.monitor.phase = "after"
    it.run(5, lambda: second(ok=9)).run(3, lambda: second(failed=9)).run(9, lambda: second(ok=9))
    assert it.monitor.edge("after", 4.0) == []
    assert [one.result for one in grade(Plan(playbook="p"), Measurements(events=it.events))] == ["failed"]


def graded_under_fault(*seconds):
    it = Monitored(
        "steady-state-hypothesis: {probes: [{name: p, query: availability, tolerance: '> 0.9', mode: during}]}"
    )
    it.run(10, lambda: second(ok=40))
    it.monitor.fault_in = lambda: True
    it.run(len(seconds), iter(seconds).__next__)
    (result,) = grade(Plan(playbook="p"), Measurements(events=it.events))
    return result.result


@pytest.mark.parametrize("length", range(2, 9))
def test_a_system_that_hangs_through_a_fault_does_no_better_than_one_that_refuses(length):
    assert graded_under_fault(*[second(ok=40)] * length) == "ok"
    assert graded_under_fault(*[second(failed=40)] * length) == "failed"
    assert graded_under_fault(second(ok=8, hanging=4), *[second()] * (length - 1)) == "failed"


def test_a_fault_that_is_too_short_to_be_measured_is_not_judged_by_the_time_before_it():
    assert graded_under_fault(second(ok=40)) == "unknown"
