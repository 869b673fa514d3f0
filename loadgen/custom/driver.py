"""The process that drives a client plug-in: ``python -m loadgen.custom.driver check CLIENT PROFILE WORKLOAD
[SETTING...] | load | sweep LIMIT | sweep-again LIMIT``.

Arrivals are an open model. Each node has its own arrivals and users, so that one that hangs starves no other.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import threading
import time
from collections import deque
from collections.abc import Sequence
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from pathlib import Path

from loadgen.arrivals import Arrivals, LoadCurve, arrival_times
from loadgen.custom.held_keys import HeldKeys
from loadgen.custom.objects import OBJECTS, ObjectWorkload
from loadgen.custom.plugin import BadClient, ClientThread, PluginAnswer, PluginCall, has, load_client
from loadgen.custom.recorder import ORDERS_VARIABLE, Orders, Recorder, read_orders
from loadgen.custom.share import WorkloadShare
from loadgen.custom.workload import LISTS, PluginWorkload
from reports.rundir.clock import boot_ns, boot_s, wait_out_error
from reports.rundir.history import CHANGES, SWEEP, read_history

PATIENCE_S = 1.0
TICK_S = 0.1
SWEEPERS_A_NODE = 4
KINDS_OF_ERROR_MAX = 50
FINAL_READS, SWEPT = "final-reads.json", "sweep.jsonl"


class PluginDriver:
    """Runs the load, or the final read of all keys, through a user's client plug-in and records the history."""

    def __init__(self, orders: Path, writer: str) -> None:
        self._path = orders
        self.orders = read_orders(orders)
        self.stopping = threading.Event()
        name = self.orders.promises.workload
        self._client = load_client(self.orders.client, _functions(self.orders.profile, name), self.orders.settings)
        self._workload = _workload_of(self.orders, conditional=has(self._client, "compare_and_set"))
        self._share = WorkloadShare(self._workload, self.orders)
        self._held = HeldKeys(quiet_s=self.orders.timeout_s + PATIENCE_S)
        self._recorder = Recorder(self.orders, writer)
        self._lock = threading.Lock()
        self._errors: set[str] = set()

    def load(self) -> None:
        """Send and record load at the configured rate until :attr:`stopping` is set. Raises :class:`BadClient`."""
        orders, count = self.orders, len(self.orders.nodes)
        shape, users = LoadCurve.constant(orders.rate / count), max(orders.users, count)
        arrivals = [Arrivals(arrival_times(shape, f"{orders.seed}/{node.name}"), PATIENCE_S) for node in orders.nodes]
        with ThreadPoolExecutor(users) as pool:
            running = [pool.submit(self._user, user % count, arrivals[user % count]) for user in range(users)]
            try:
                while not wait(running, TICK_S, FIRST_EXCEPTION).done:
                    self._recorder.flush()
            finally:
                self.stopping.set()
        self._recorder.close()
        for user in running:
            user.result()

    def _user(self, node: int, arrivals: Arrivals) -> None:
        connection, began_s = self._connection(node), self._recorder.began_s
        read_only = self.orders.nodes[node].name in self.orders.promises.read_only
        while True:
            with self._lock:
                now = boot_s() - began_s
                self._recorder.skip(self.orders.nodes[node].az, skipped := arrivals.expire(now))
                due = arrivals.take(now)
            if due is None or self.stopping.wait(max(0.0, due - now)):
                return connection.close()
            with self._lock:
                call = self._held.divert(self._share.next(skipped, read_only=read_only))
            answer = self._perform(connection, node, call, min(boot_ns(), round((began_s + due) * 1e9)))
            with self._lock:
                self._workload.learn(call, answer)
                self._held.learn(call, answer, boot_s())

    def sweep(self, reads: Sequence[PluginCall], limit_s: float) -> dict[str, int]:
        """Do the final reads through each node that may lag and through any one of the rest."""
        wait_out_error()
        promises, deadline = self.orders.promises, time.monotonic() + limit_s
        lagging = [] if promises.workload == "queue" else promises.lagging  # a queue can be drained only once
        groups = [node.name if node.name in lagging else "" for node in self.orders.nodes]
        work = {group: (deque(reads), list[PluginCall]()) for group in groups}

        def read(node: int) -> None:
            connection, (left, answered) = self._connection(node), work[groups[node]]
            while len(answered) < len(reads) and time.monotonic() < deadline:
                with self._lock:
                    call = left.popleft() if left else None
                if call is None:
                    time.sleep(TICK_S)
                elif (answer := self._perform(connection, node, call, boot_ns())).outcome != "ok":
                    left.append(call)
                    time.sleep(5 * TICK_S)  # so that a node that answers gets it
                elif call.op == "dequeue" and answer.value is not None:
                    left.append(call)
                else:
                    answered.append(call)
            connection.close()

        nodes = [*range(len(self.orders.nodes))] * SWEEPERS_A_NODE
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(read, nodes))
        self._recorder.close()
        return {"keys": len(reads), "answered": min(len(answered) for _, answered in work.values())}

    def _connection(self, node: int) -> ClientThread:
        return ClientThread(
            self._client, lambda: read_orders(self._path).nodes[node], self.orders.timeout_s, self._workload.perform
        )

    def _perform(self, connection: ClientThread, node: int, call: PluginCall, due_ns: int) -> PluginAnswer:
        number = self._recorder.invoke(
            self.orders.nodes[node], *call.recorded(), due_ns=due_ns, session=connection.session
        )
        answer = connection.perform(call)
        self._recorder.complete(number, *answer)
        new = answer.value is None and answer.error not in self._errors
        if answer.error and new and len(self._errors) < KINDS_OF_ERROR_MAX:
            self._errors.add(answer.error)
            sys.stderr.write(f"{call.op} at {self.orders.nodes[node].name}: {answer.error}\n")
        return answer


def _workload_of(orders: Orders, *, conditional: bool = False) -> PluginWorkload | ObjectWorkload:
    name = orders.promises.workload
    return OBJECTS[name](orders) if name in OBJECTS else PluginWorkload(orders, conditional=conditional)


def final_reads(orders: Orders) -> list[PluginCall]:
    """A read of every key that any driver may have written."""
    workload, history = _workload_of(orders), read_history(Path(orders.run, "history"))[0]
    return list(dict.fromkeys(read for it in history if it.op in CHANGES for read in workload.final_reads(it)))


def _functions(profile: str, workload: str) -> list[str]:
    """What a client must support."""
    if workload in OBJECTS:
        return [OBJECTS[workload].write, OBJECTS[workload].read]
    return ["read", "write", "append"] if profile == LISTS else ["read", "write"]


def main(mode: str, *arguments: str) -> None:
    if mode == "check":
        load_client(arguments[0], _functions(*arguments[1:3]), dict.fromkeys(arguments[3:], ""))
        return
    orders = Path(os.environ[ORDERS_VARIABLE])
    driver = PluginDriver(orders, mode)
    if mode.startswith(SWEEP):
        reads = [PluginCall(*it) for it in json.loads(orders.with_name(FINAL_READS).read_bytes())]
        orders.with_name(SWEPT).write_text(json.dumps(driver.sweep(reads, float(arguments[0]))))
    else:
        signal.signal(signal.SIGTERM, lambda *_: driver.stopping.set())
        driver.load()


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except BadClient as error:
        sys.exit(str(error))
