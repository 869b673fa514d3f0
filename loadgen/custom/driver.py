"""The process that drives a client plug-in: ``python -m loadgen.custom.driver check CLIENT PROFILE | load | sweep
LIMIT``.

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
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from pathlib import Path

from loadgen.arrivals import Arrivals, LoadCurve, arrival_times
from loadgen.custom.plugin import BadClient, ClientThread, PluginAnswer, PluginCall, has, load_client
from loadgen.custom.recorder import ORDERS_VARIABLE, Recorder, read_orders
from loadgen.custom.workload import LISTS, PluginWorkload
from reports.rundir.clock import boot_ns, boot_s
from reports.rundir.history import CHANGES, read_history

PATIENCE_S = 1.0
TICK_S = 0.1
SWEEPERS_A_NODE = 4
KINDS_OF_ERROR_MAX = 50
SWEPT = "sweep.json"


class PluginDriver:
    """Runs the load, or the final read of all keys, through a user's client plug-in and records the history."""

    def __init__(self, orders: Path, writer: str) -> None:
        self._path = orders
        self.orders = read_orders(orders)
        self.stopping = threading.Event()
        self._client = load_client(self.orders.client, lists=self.orders.profile == LISTS)
        self._workload = PluginWorkload(self.orders, conditional=has(self._client, "compare_and_set"))
        self._recorder = Recorder(Path(self.orders.run), writer)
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
        while True:
            with self._lock:
                now = boot_s() - began_s
                self._recorder.skip(self.orders.nodes[node].az, arrivals.expire(now))
                due = arrivals.take(now)
            if due is None or self.stopping.wait(max(0.0, due - now)):
                return connection.close()
            with self._lock:
                call = self._workload.next()
            answer = self._perform(connection, node, call, min(boot_ns(), round((began_s + due) * 1e9)))
            with self._lock:
                self._workload.learn(call, answer)

    def sweep(self, limit_s: float) -> dict[str, int]:
        """Read every key that may have been written, through whichever nodes answer."""
        changes = [it for it in read_history(Path(self.orders.run, "history"))[0] if it.op in CHANGES]
        reads = [
            PluginCall("final", it.key) if it.key else PluginCall("tread", json.loads(str(it.value))[0][1])
            for it in changes
        ]
        left = deque(dict.fromkeys(reads))
        keys, deadline = len(left), time.monotonic() + limit_s
        answered: list[PluginCall] = []

        def read(node: int) -> None:
            connection = self._connection(node)
            while len(answered) < keys and time.monotonic() < deadline:
                with self._lock:
                    call = left.popleft() if left else None
                if call is None:
                    time.sleep(TICK_S)
                elif self._perform(connection, node, call, boot_ns()).outcome == "ok":
                    answered.append(call)
                else:
                    left.append(call)
                    time.sleep(5 * TICK_S)  # so that a node that answers gets it
            connection.close()

        nodes = [*range(len(self.orders.nodes))] * SWEEPERS_A_NODE
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(read, nodes))
        self._recorder.close()
        return {"keys": keys, "answered": len(answered)}

    def _connection(self, node: int) -> ClientThread:
        return ClientThread(self._client, lambda: read_orders(self._path).nodes[node], self.orders.timeout_s)

    def _perform(self, connection: ClientThread, node: int, call: PluginCall, due_ns: int) -> PluginAnswer:
        number = self._recorder.invoke(self.orders.nodes[node], *call.recorded(), due_ns=due_ns)
        answer = connection.perform(call)
        self._recorder.complete(number, *answer)
        new = answer.value is None and answer.error not in self._errors
        if answer.error and new and len(self._errors) < KINDS_OF_ERROR_MAX:
            self._errors.add(answer.error)
            sys.stderr.write(f"{call.op} at {self.orders.nodes[node].name}: {answer.error}\n")
        return answer


def main(mode: str, *arguments: str) -> None:
    if mode == "check":
        load_client(arguments[0], lists=arguments[1] == LISTS)
        return
    orders = Path(os.environ[ORDERS_VARIABLE])
    driver = PluginDriver(orders, mode)
    if mode == "sweep":
        orders.with_name(SWEPT).write_text(json.dumps(driver.sweep(float(arguments[0]))))
    else:
        signal.signal(signal.SIGTERM, lambda *_: driver.stopping.set())
        driver.load()


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except BadClient as error:
        sys.exit(str(error))
