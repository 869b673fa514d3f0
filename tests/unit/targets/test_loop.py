"""The loop of every load and canary that runs in threads."""

import threading
from contextlib import contextmanager

import pytest

from loadgen.arrivals import Arrivals, LoadCurve, arrival_times
from loadgen.custom.loop import Lane, Loop
from reports.rundir.clock import boot_s

pytestmark = pytest.mark.timeout(60)


def lane(step, users_min=1, users_max=1, closed=None):
    @contextmanager
    def user():
        yield step
        if closed is not None:
            closed.append(threading.current_thread())

    return Lane(Arrivals(arrival_times(LoadCurve.constant(500), "seed"), 1.0), user, users_min, users_max)


def test_a_lane_that_hangs_starves_no_other():
    stopping, served = threading.Event(), []

    def serve(due_s, skipped):
        served.append(due_s)
        if len(served) == 20:
            stopping.set()

    Loop([lane(lambda *_: stopping.wait()), lane(serve)], boot_s(), stopping).run()
    assert len(served) == 20


def test_users_are_added_while_all_are_busy_up_to_the_limit_and_each_is_closed():
    stopping, closed = threading.Event(), []
    all_busy = threading.Barrier(4, action=stopping.set)
    Loop([lane(lambda *_: all_busy.wait(), 1, 4, closed)], boot_s(), stopping).run()
    assert len(set(closed)) == 4


def test_a_step_that_raises_ends_the_loop_with_its_error():
    with pytest.raises(ZeroDivisionError):
        Loop([lane(lambda *_: None), lane(lambda *_: 1 / 0)], boot_s(), threading.Event()).run()
