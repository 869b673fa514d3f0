"""How the statistics of a running load reach the model of harm."""

from types import SimpleNamespace

from chaos.engine.load_recovery import RecoveryWatch, requests_in
from reports.judges.harm.baseline import WHOLE_LOAD, Baseline, RequestCounts
from reports.judges.harm.course import State
from tests.helpers.in_process.monitoring import second


def line(at, az="a", **counts):
    return {"az": az, "second": at, "boot": at, **second(**counts).line()}


def watch_of(lines):
    load, clock = SimpleNamespace(recent=lambda seconds: lines), SimpleNamespace(now=lambda: 10.0)
    return RecoveryWatch(load, clock, 10.0, before=[line(0, ok=50)])


def test_a_line_without_routes_counts_each_request_once_and_unmet_conditions_as_good():
    requests = requests_in([line(0, ok=5, failed=2, unmet=3)])
    assert Baseline().tally(requests[WHOLE_LOAD]) == RequestCounts(10, 2, 0)


def test_a_line_that_comes_late_counts_once():
    lines = [line(at, ok=10) for at in range(10, 15)]
    watch = watch_of(lines)
    assert watch.look().state is State.HEALTHY
    lines += [line(11, "b", failed=10), line(15, ok=10)]
    assert watch.look().state is State.HARMED
    lines += [line(at, ok=10) for at in range(16, 25)]
    assert watch.look().recovered_s == 15


def test_requests_that_are_never_sent_are_harm():
    assert watch_of([line(at, ok=10) | {"skipped": 10} for at in range(10, 15)]).look().state is State.HARMED


def test_a_backlog_keeps_its_route_in_doubt_across_a_gap_and_no_longer():
    lines, states = [], {}
    watch = watch_of(lines)
    for at in range(10, 40):
        backlogs = {"backlogs": {"work of POST /": [20, 15.0]}} if at in (12, 15) else {}
        lines.append(line(at, ok=10) | backlogs)
        states[at] = watch.look().state
    doubted = [at for at, state in states.items() if at > 11 and state is not State.HEALTHY]
    assert doubted == list(range(13, 21))
