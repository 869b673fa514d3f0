"""What a plug-in's answers and exceptions mean to the history."""

from __future__ import annotations

import threading
from collections import Counter
from pathlib import Path
from random import Random
from typing import Any

import msgspec
import pytest

from blackstart import Client, DidNotHappen, Invocation, Node, Replaced, WorkloadSettings
from blackstart.client import BadClient
from blackstart.workload import WRITES_A_KEY
from loadgen.driver import PluginDriver, final_reads
from loadgen.encoding import RegisterEncoding
from loadgen.plugin import HANGING_MAX, REFUSALS_MAX, ClientThread, OpeningTime
from loadgen.recorder import Orders
from loadgen.workloads.register import Register
from reports.judges.checkers import durability, linearizability, transactions
from reports.judges.checkers.evidence import History
from reports.rundir.history import UNTOLD
from tests.helpers.blackstart import wait_until

NODE = Node("n", "127.0.0.1", "a", "r")
PUT = Invocation("write", "k", "v")


def answering(write: Any, open: Any = None, timeout_s: float = 30.0, node: Node = NODE) -> ClientThread:
    def give(what: Any) -> Any:
        if isinstance(what, Exception):
            raise what
        return what() if callable(what) else what

    kind = type("It", (Client,), {"open": lambda *_: give(open), "write": lambda *_: give(write)})
    return ClientThread(kind, Register(WorkloadSettings()), lambda: node, timeout_s)


@pytest.mark.parametrize(
    ("connection", "expected"),
    [
        (answering(None), ("ok", UNTOLD)),
        (answering(Replaced(None)), ("ok", None)),
        (answering(Replaced("old")), ("ok", "old")),
        (answering(ConnectionRefusedError()), ("unknown", None)),
        (answering(DidNotHappen()), ("fail", None)),
        (answering(None, open=OSError()), ("fail", None)),
        (answering(None, node=NODE._replace(address="")), ("fail", None)),
    ],
)
def test_a_write_may_have_happened_unless_it_certainly_did_not(connection: ClientThread, expected: Any) -> None:
    assert RegisterEncoding().answer(PUT, connection.perform(PUT))[:2] == expected
    connection.close()


def test_an_answer_of_the_wrong_kind_ends_the_load() -> None:
    with pytest.raises(BadClient, match="Replaced"):
        answering("OK").perform(PUT)


def test_calls_that_hang_are_given_up_and_do_not_pile_up() -> None:
    release = threading.Event()
    connection = answering(release.wait, timeout_s=0.02)
    answers = [connection.perform(PUT) for _ in range(4 * HANGING_MAX)]
    release.set()
    assert [it.outcome for it in answers].count("unknown") == HANGING_MAX
    assert "still hang" in str(answers[-1].error)


def test_no_key_is_written_without_end() -> None:
    workload = Register(WorkloadSettings(profile="puts"))
    random = Random(1)
    assert max(Counter(workload.next(random).key for _ in range(3 * WRITES_A_KEY)).values()) == WRITES_A_KEY


STORE = """
import itertools, threading
from blackstart import Client

class Store(Client):
    items, lock, calls, enough = {}, threading.Lock(), itertools.count(), None
    def open(self, node): pass
    def read(self, key):
        if next(self.calls) == 150: self.enough()
        return self.items.get(key)
    def write(self, key, value): self.items[key] = value
    def append(self, key, value):
        with self.lock: self.items[key] = self.items.get(key, "") + value
"""


@pytest.mark.parametrize("forgets", [False, True])
def test_load_and_sweep_give_a_history_by_which_loss_is_found(tmp_path: Path, forgets: bool) -> None:
    (tmp_path / "store.py").write_text(STORE)
    (tmp_path / "load").mkdir()
    orders = Orders(
        run=str(tmp_path), nodes=[NODE], client=f"{tmp_path}/store.py:Store", profile="list-append", rate=3000, users=4
    )
    (path := tmp_path / "orders.json").write_bytes(msgspec.json.encode(orders))
    load, sweep = PluginDriver(path, "load"), PluginDriver(path, "sweep")
    load._client.enough = load.stopping.set
    load.load()
    sweep._client.items = {} if forgets else load._client.items
    sweep.sweep(final_reads(sweep.orders), 30.0)
    history = History.read(tmp_path / "history")
    results = {checker.check(history).result for checker in (durability, linearizability, transactions)}
    assert results == {"failed" if forgets else "ok"}


def counting(*errors):
    """A connection whose writes raise these errors in turn, and the calls of ``open`` and ``close``."""
    calls, left = [], list(errors)

    def write(*_):
        if error := left.pop(0):
            raise error

    methods = {"open": lambda *_: calls.append("open"), "close": lambda _: calls.append("close"), "write": write}
    kind = type("It", (Client,), {**methods, "reusable_after_refusal": True})
    connection = ClientThread(kind, Register(WorkloadSettings()), lambda: NODE, 30.0)
    for _ in errors:
        connection.perform(PUT)
    connection.close()
    wait_until(lambda: calls.count("close") == calls.count("open"), 10)
    return calls.count("open")


def caused_by(cause):
    error = DidNotHappen()
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("errors", "clients"),
    [
        ((DidNotHappen(), caused_by(KeyError()), None) * REFUSALS_MAX, 1),
        ((RuntimeError(), None), 2),
        ((caused_by(ConnectionResetError()), None), 2),
        ((*[DidNotHappen()] * REFUSALS_MAX, None), 2),
    ],
)
def test_a_refusal_keeps_a_reusable_client_and_every_client_is_closed(errors, clients):
    assert counting(*errors) == clients


class LeavesAnswersUnread(Client):
    """A standby refuses a write in two lines, of which this client reads one."""

    def open(self, node):
        self.unread = []

    def write(self, key, value):
        self.unread.append("the rest of the refusal")
        raise DidNotHappen("read-only")

    def read(self, key):
        self.unread.append("stored")
        return self.unread.pop(0)


def test_a_client_that_does_not_say_that_it_is_reusable_never_reads_an_earlier_answer():
    connection = ClientThread(LeavesAnswersUnread, Register(WorkloadSettings()), lambda: NODE, 30.0)
    assert connection.perform(PUT).outcome == "fail"
    assert connection.perform(Invocation("read", "k"))[:2] == ("ok", "stored")
    connection.close()


def test_no_more_clients_connect_at_once_than_are_allowed_to():
    openings = threading.Semaphore(0)
    connection = ClientThread(Client, Register(WorkloadSettings()), lambda: NODE, 0.01, openings)
    assert connection.perform(PUT) == ("fail", None, "DidNotHappen: other users are still trying to connect")


@pytest.mark.parametrize(("follows", "readers"), [("writes", {"n", "m"}), ("all", {"m"})])
def test_operations_follow_the_leader(tmp_path, follows, readers):
    (tmp_path / "store.py").write_text(STORE)
    (tmp_path / "load").mkdir()
    places = {"nodes": [NODE, NODE._replace(name="m")], "follows_leader": follows, "leader": "m"}
    orders = Orders(run=str(tmp_path), client=f"{tmp_path}/store.py:Store", rate=3000, users=4, **places)
    (path := tmp_path / "orders.json").write_bytes(msgspec.json.encode(orders))
    load = PluginDriver(path, "load")
    load._client.enough = load.stopping.set
    load.load()
    operations = History.read(tmp_path / "history").operations
    assert {operation.endpoint for operation in operations if operation.is_write} == {"m"}
    assert {operation.endpoint for operation in operations if not operation.is_write} == readers


def test_opening_gets_a_multiple_of_what_it_usually_takes_and_at_least_an_operations_time():
    opening, limits_s = OpeningTime(1.0), []
    for took_s in (2.0, 0.01, 0.01):
        limits_s.append(opening.limit_s())
        opening.learn(took_s)
    assert [*limits_s, opening.limit_s()] == pytest.approx([10, 6, 3.015, 1])


def test_a_client_may_take_longer_to_open_than_an_operation_may():
    kind, opening = type("It", (Client,), {"open": lambda *_: threading.Event().wait(0.05)}), OpeningTime(0.001)
    connection = ClientThread(kind, Register(WorkloadSettings()), lambda: NODE, 0.001, None, opening)
    assert connection.perform(PUT).outcome == "unknown", "it has opened, and has no write"
