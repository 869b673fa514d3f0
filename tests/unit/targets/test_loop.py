"""The loop of every load and canary that runs in threads."""

import threading
from contextlib import contextmanager
from types import SimpleNamespace

import msgspec
import pytest

from blackstart import Client, Node
from canaries.checks import through_client
from loadgen.arrivals import Arrivals, LoadCurve, arrival_times
from loadgen.loop import Lane, Loop
from loadgen.recorder import Orders
from reports.rundir.clock import boot_s

pytestmark = pytest.mark.timeout(60)


def lane(step, users_min=1, users_max=1, closed=None):
    @contextmanager
    def user():
        yield step
        if closed is not None:
            closed.append(threading.current_thread())

    return Lane(Arrivals(arrival_times(LoadCurve(((0, 500),)), "seed"), 1.0), user, users_min, users_max)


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


def test_a_canary_keeps_to_one_connection_although_its_users_take_turns(tmp_path, monkeypatch):
    opened = []

    class Store(Client):
        def open(self, node):
            opened.append(self)

        def write(self, key, value):
            pass

    monkeypatch.setattr(through_client, "load_client", lambda *_, **__: Store)
    orders = tmp_path / "orders.json"
    orders.write_bytes(msgspec.json.encode(Orders(run=str(tmp_path), nodes=[Node("n", "127.0.0.1", "a", "r")])))
    config = SimpleNamespace(table="t", az="a", interval_s=1.0, timeout_s=30.0, overdue_s=None)
    canary = through_client.ClientCanary(config, orders, [])
    canary.stopping.set()  # so that each round is only its write
    for _ in range(3):
        user = threading.Thread(target=canary._step, args=(0, 0.0, 0))
        user.start()
        user.join()
    assert (len(opened), canary.sent) == (1, 3)
