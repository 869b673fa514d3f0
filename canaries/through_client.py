"""``python -m canaries.through_client --config FILE``: a canary that probes a system through a client plug-in.

It keeps the record of :mod:`canaries.driver`, so the same alarms judge it. A round writes a key and reads it back;
every node has one in each interval, and none waits for another. Client and addresses come from the load's orders.
"""

from __future__ import annotations

import argparse
import math
import os
import signal
import threading
import time
from pathlib import Path

from canaries.config import EXIT_FAILED, EXIT_OK, CanaryConfig, load
from canaries.plan import Round, Rounds
from loadgen.custom.plugin import ClientThread, PluginCall, load_client
from loadgen.custom.recorder import ORDERS_VARIABLE, read_orders
from loadgen.translate import RecordedOutcome
from reports.rundir.clock import boot_s
from reports.rundir.history import UNTOLD
from reports.rundir.probes import Probe, ProbeLog, ProbeOp


class ClientCanary:
    """A canary that probes each node through the user's client plug-in. Nodes are indexed as in ``Orders.nodes``."""

    def __init__(self, config: CanaryConfig, orders_file: Path, record: ProbeLog) -> None:
        orders = read_orders(orders_file)
        self.stopping = threading.Event()
        self.failed = False
        self.sent = self.good = 0
        self._config, self._orders_file, self._record = config, orders_file, record
        self._nodes = orders.nodes
        self._client = load_client(orders.client, settings=orders.settings)
        prefix = orders.prefix + orders.name("canary")
        self._rounds = [Rounds(f"{prefix}-{node.name}", config.table, 1) for node in orders.nodes]
        self._idle: list[list[ClientThread]] = [[] for _ in orders.nodes]
        self._lock = threading.Lock()

    def run(self) -> None:
        """Probe every node each interval until :attr:`stopping` is set; then wait for the probes in flight."""
        running: list[threading.Thread] = []
        while not self.stopping.wait(self._config.interval_s):
            running = [thread for thread in running if thread.is_alive()]
            for node in range(len(self._nodes)):
                running.append(threading.Thread(target=self._round, args=(node,)))
                running[-1].start()
        for thread in running:
            thread.join()

    def _round(self, node: int) -> None:
        with self._lock:
            current = self._rounds[node].begin()
            connection = self._idle[node].pop() if self._idle[node] else self._connection(node)
        try:
            self._probe(connection, node, current, "put")
            if not self.stopping.is_set():
                self._probe(connection, node, current, "get")
        except Exception:  # a probe that leaves no record must not look like quiet
            self.failed = True
            self.stopping.set()
            raise
        with self._lock:
            self._rounds[node].end(current)
            self._idle[node].append(connection)

    def _connection(self, node: int) -> ClientThread:
        timeout_s = min(self._config.timeout_s, self._config.overdue_s or math.inf)
        return ClientThread(self._client, lambda: read_orders(self._orders_file).nodes[node], timeout_s)

    def _probe(self, connection: ClientThread, node: int, current: Round, op: ProbeOp) -> None:
        operation, began_s = current.operation(op), boot_s()
        answer = connection.perform(PluginCall(op, operation.key, operation.value))
        value = current.key.holds if answer.value == UNTOLD else answer.value
        judged = current.key.judge(operation, RecordedOutcome(answer.outcome, 0, answer.error, value))
        probe = Probe(
            boot=round(began_s, 4),
            az=self._config.az,
            endpoint=self._nodes[node].name,
            endpoint_az=self._nodes[node].az,
            op=op,
            key=operation.key,
            outcome=judged.outcome,  # type: ignore[arg-type]
            ms=round((boot_s() - began_s) * 1000, 2),
            error=judged.error,
        )
        with self._lock:
            self.sent += 1
            self.good += probe.good
            self._record.append(probe)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m canaries.through_client")
    parser.add_argument("--config", required=True, metavar="FILE", help="see canaries/config.py")
    config = load(parser.parse_args().config)
    record = ProbeLog(config.record)
    canary = ClientCanary(config, Path(os.environ[ORDERS_VARIABLE]), record)
    signal.signal(signal.SIGTERM, lambda *_: canary.stopping.set())
    record.append({"event": "ready", "boot": boot_s(), "pid": os.getpid(), "az": config.az})
    canary.run()
    totals = {"sent": canary.sent, "good": canary.good, "cpu_s": round(time.process_time(), 3)}
    record.append({"event": "finished", "boot": boot_s(), **totals})
    return EXIT_FAILED if canary.failed else EXIT_OK


if __name__ == "__main__":
    raise SystemExit(main())
