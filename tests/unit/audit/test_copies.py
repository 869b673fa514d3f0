"""How a series is shared out among copies, within the machine's means and the user's time."""

import threading
import time
from contextlib import contextmanager
from dataclasses import replace
from types import SimpleNamespace

import pytest

from blackstart.errors import Deviation
from chaos.audit.auditing.copies import Copies, Fit, fit_of
from chaos.audit.auditing.forecast import forecast
from chaos.audit.auditing.queue import Estimates, Queue
from chaos.audit.auditing.scheduler import Quiet, Turns
from chaos.audit.planning.gaps import of_budget
from chaos.audit.planning.series import RESTORE_EXPERIMENT
from chaos.engine.stop import StopRequest, thread_crashes
from tests.helpers.blackstart import wait_until
from tests.helpers.in_process.audits import CRASH, CUT_POWER, LAYOUT, PAUSE, audited, seen

GIB = 1 << 30


@pytest.mark.parametrize(
    ("cores", "memory", "free_cores", "within_s", "copies", "busy"),
    [
        (0.3, GIB, 2, 0, 3, 3),
        (0.7, GIB, 2, 0, 2, 2),
        (0.9, GIB, 2, 0, 1, 1),
        (0.2, 5 * GIB, 16, 0, 2, 2),
        (0.1, 0, 64, 0, 4, 4),
        (1.2, GIB, 2, 50, 3, 1),
        (0.3, GIB, 2, 600, 8, 3),
        (0.3, 3 * GIB, 2, 600, 3, 3),
    ],
)
def test_copies_fit_the_processors_and_the_memory(cores, memory, free_cores, within_s, copies, busy):
    assert fit_of(cores, memory, free_cores, 16 * GIB, within_s) == (copies, busy)


def test_a_copy_that_only_waits_makes_room_for_another():
    turns, order = Turns(busy_max=1), []

    def play():
        with turns.take():
            order.append("second")

    second = threading.Thread(target=play)
    with turns.take() as set_busy:
        second.start()
        wait_until(lambda: turns._changed._waiters, 10)
        order.append("first waits")
        set_busy(False)
        second.join(30)
        order.append("first ends")
    assert order == ["first waits", "second", "first ends"]


def test_a_forecast_shares_out_waits_among_all_copies_and_the_rest_among_the_busy_ones():
    def seconds(journey, fit):
        layout = replace(LAYOUT, traffic=replace(LAYOUT.traffic, journeys={"orders.yaml": journey}))
        crashes = [CRASH._replace(service=name) for name in layout.services]
        return forecast(crashes, layout, 10, fit).seconds - forecast([], layout, 10, fit).seconds

    unlisted = "write: {post: /a, text: '{value}'}\nread: {get: '/a/{value}', within: 100s}\n"
    listed = unlisted + "list: {get: /a, items: '@'}"
    each_s = seconds(unlisted, Fit(3, 3))
    assert seconds(unlisted, Fit(3, 1)) == pytest.approx(3 * each_s)
    assert seconds(listed, Fit(1, 1)) == pytest.approx(3 * (each_s + 100))
    assert seconds(listed, Fit(3, 1)) == pytest.approx(each_s + 100)


def test_an_estimate_follows_what_experiments_of_its_kind_have_taken():
    estimates = Estimates(SimpleNamespace(layout=LAYOUT, timeout_s=10, start_s=60), overhead_s=5)
    planned_s = {one: estimates.of(one) - 5 for one in (CRASH, PAUSE)}
    estimates.add(CRASH._replace(service="redis"), planned_s[CRASH] + 20)
    estimates.add(PAUSE, planned_s[PAUSE] + 240)
    assert (estimates.of(CRASH), estimates.of(PAUSE)) == (planned_s[CRASH] + 20, planned_s[PAUSE] + 240)
    assert 45 < estimates.of(CUT_POWER) < 100
    assert estimates.of(RESTORE_EXPERIMENT) > 45 + 3 * 60


def test_what_is_left_includes_the_experiments_that_have_begun():
    queue = Queue([270, 269, 268, 267, 10], float)
    queue.take()
    assert [round(queue.left_s(copies)) for copies in (1, 2, 5)] == [1084, 547, 270]


@pytest.mark.parametrize(("left", "verdict"), [(CUT_POWER, "invalid"), (CUT_POWER._replace(service="redis"), "passed")])
def test_a_budget_must_last_until_lost_data_was_looked_for_except_in_a_cache(left, verdict):
    result = audited(CRASH, seen())
    result.untested += of_budget([left, PAUSE], LAYOUT)
    result.beyond_budget = 2
    result.conclude()
    assert result.verdict == verdict
    assert ("in 1 of 3 experiments" in result.headline) == (verdict == "passed")


def test_a_budget_keeps_the_order_and_always_allows_one_experiment():
    queue = Queue([1000, 1, 1000, 1], float, time.monotonic() + 500)
    assert (list(iter(queue.take, None)), queue.left) == ([1000, 1], [1000, 1])


def test_a_copy_that_is_alone_waits_for_the_others_and_keeps_later_ones_out():
    turns, order = Turns(), []

    def play(name, quiet):
        with turns.take(quiet):
            order.append(name)

    alone = threading.Thread(target=play, args=("alone", Quiet.THROUGHOUT))
    later = threading.Thread(target=play, args=("later", Quiet.NEVER))
    with turns.take() as set_busy:
        set_busy(False)
        alone.start()
        wait_until(lambda: turns._wanting_quiet, 10)
        later.start()
        order.append("first")
    alone.join()
    later.join()
    assert order == ["first", "alone", "later"]


def test_a_load_that_needs_quiet_runs_while_others_wait_and_they_go_on_once_it_ends():
    turns, order = Turns(), []
    with turns.take() as set_other_busy:
        other = threading.Thread(target=lambda: (set_other_busy(True), order.append("the other goes on")))
        set_other_busy(False)
        with turns.take(Quiet.UNDER_LOAD) as set_busy:
            other.start()
            wait_until(lambda: turns._changed._waiters, 10)
            order.append("the load ends")
            set_busy(False)
            other.join(30)
            order.append("its wait ends")
    assert order == ["the load ends", "the other goes on", "its wait ends"]


def play(examine, starts=lambda sandbox: None):
    """Six experiments on up to two copies. Returns how many were used, the queue, and the stops of the removed ones."""
    removed, queue = [], Queue(range(6), float)

    def runner(sandbox):
        return SimpleNamespace(sandbox=sandbox, on_another=runner, restart=lambda: starts(sandbox))

    @contextmanager
    def new_copy(stop):
        try:
            yield SimpleNamespace(stop=stop)
        finally:
            removed.append(stop)

    def work(runner):
        for experiment in iter(queue.take, None):
            examine(experiment, runner.sandbox.stop)
            if runner.sandbox.stop.requested:
                break

    copies = Copies(runner(SimpleNamespace(stop=StopRequest(), say=print)), new_copy, Turns(), work, queue.has_work)
    copies.play(2)
    return copies.used, queue, removed


def test_each_experiment_is_played_once_and_two_at_a_time():
    together, played = threading.Barrier(2, timeout=30), []
    used, _, removed = play(lambda experiment, _: (together.wait(), played.append(experiment)))
    assert (sorted(played), used, len(removed)) == ([*range(6)], 2, 1)


def test_a_copy_that_is_not_ready_in_time_is_given_up():
    def never_ready(sandbox):
        assert sandbox.stop.wait(30)
        raise Deviation("stopped")

    used, queue, _ = play(lambda *_: None, never_ready)
    assert (queue.left, used) == ([], 1)


def test_an_error_on_one_copy_stops_the_other():
    together = threading.Barrier(2, timeout=30)

    def examine(experiment, stop):
        together.wait()
        if experiment == 0:
            raise Deviation("it does not start again")
        assert stop.wait(30)

    with pytest.raises(Deviation, match="does not start again"):
        play(examine)


def test_runs_side_by_side_stay_supervised_until_each_has_ended(monkeypatch):
    monkeypatch.setattr(threading, "excepthook", quiet := lambda crash: None)
    first, second = StopRequest(), StopRequest()
    supervision = thread_crashes(first)
    supervision.__enter__()
    with thread_crashes(second):
        supervision.__exit__(None, None, None)
        thread = threading.Thread(target=lambda: 1 / 0)
        thread.start()
        thread.join()
    assert (first.requested, second.ended, threading.excepthook) == (False, "error", quiet)
