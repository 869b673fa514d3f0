"""The process that sends load and final reads through a user's client plug-in, and records their history.

Usage: ``python -m loadgen.driver check CLIENT PROFILE WORKLOAD [SETTING...] | load | sweep LIMIT | sweep-again LIMIT``.
"""

from __future__ import annotations

import itertools
import json
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from random import Random

import msgspec

from blackstart.client import BadClient, Invocation, Node
from blackstart.errors import InputError
from blackstart.workload import Completion, Workload, WorkloadSettings
from loadgen.arrivals import Arrivals, arrival_times
from loadgen.encoding import encoding_of
from loadgen.loop import TICK_S, Lane, Loop, Step, stop_on_sigterm
from loadgen.plugin import ClientThread, OpeningTime, has, load_client
from loadgen.recorder import ORDERS_VARIABLE, Orders, Recorder, read_orders
from loadgen.share import WorkloadShare
from loadgen.workloads.register import LISTS, READ_LIST
from reports.judges.checkers.workloads.registry import DEFAULT, calling, workload_named
from reports.rundir.clock import boot_ns, boot_s, wait_out_error
from reports.rundir.history import CHANGES, SWEEP, read_history

PATIENCE_S = 1.0
SWEEPERS_A_NODE = 4
USERS_AN_OPENING = 8
KINDS_OF_ERROR_MAX = 50
MESSAGES_FOR_LATER = 20
FINAL_READS, SWEPT = "final-reads.json", "sweep.jsonl"


@dataclass
class _FinalReads:
    """The final reads that one group of nodes has to answer."""

    waiting: deque[Invocation]
    unanswered: int


class PluginDriver:
    """Runs the load, or the final read of all keys, through a user's client plug-in and records the history."""

    def __init__(self, orders: Path, writer: str) -> None:
        self._path = orders
        self.orders = read_orders(orders)
        self.stopping = threading.Event()
        name = self.orders.promises.workload
        self._client = load_client(self.orders.client, _functions(self.orders.profile, name), self.orders.settings)
        optional = workload_named(name).optional_functions
        self._workload = workload_of(self.orders, [function for function in optional if has(self._client, function)])
        self._encoding = encoding_of(self._workload)
        self._share = WorkloadShare(self._workload, self.orders)
        self._recorder = Recorder(self.orders, writer)
        self._lock = threading.Lock()
        self._errors: set[str] = set()
        # If all users connected at once after a fault, each login could time out, and be repeated for ever.
        at_once = max(SWEEPERS_A_NODE, self.orders.users // USERS_AN_OPENING)
        self._openings = [threading.Semaphore(at_once) for _ in self.orders.nodes]
        self._opening_time = OpeningTime(self.orders.timeout_s)

    def load(self) -> None:
        """Send and record load at the configured rate until :attr:`stopping` is set. Raises :class:`BadClient`."""
        lanes = [self._lane(node) for node in range(len(self.orders.nodes))]
        with closing(self._recorder):
            Loop(lanes, self._recorder.began_s, self.stopping).run(self._tick)

    def _tick(self) -> None:
        self._recorder.flush()
        if self.orders.follows_leader:
            self.orders = read_orders(self._path)

    def _destination(self, node: int, *, writes: bool) -> int:
        """The node for an operation of a user who belongs to ``node``."""
        orders = self.orders
        if not orders.leader or not (writes or orders.follows_leader == "all"):
            return node
        return [candidate.name for candidate in orders.nodes].index(orders.leader)

    def _lane(self, node: int) -> Lane:
        orders = self.orders
        count = len(orders.nodes)
        times = arrival_times(orders.load_curve(orders.rate / count), f"{orders.seed}/{orders.nodes[node].name}")
        # The users are dealt out to the nodes, at least one to each.
        users = len(range(node, max(orders.users, count), count))
        on_skip = partial(self._recorder.skip, orders.nodes[node].az)
        return Lane(Arrivals(times, PATIENCE_S), partial(self._user, node), users, users, on_skip)

    @contextmanager
    def _user(self, node: int) -> Iterator[Step]:
        read_only = self.orders.nodes[node].name in self.orders.promises.read_only
        connections: dict[int, ClientThread] = {}

        def step(due_s: float, skipped: int) -> None:
            with self._lock, calling(type(self._workload), "next"):
                invocation = self._share.next(skipped, read_only=read_only)
            writes = invocation.function not in (*self._workload.reads, READ_LIST) or self._workload.reads_consume
            to = self._destination(node, writes=writes)
            if to not in connections:
                connections[to] = opened.enter_context(closing(self._connection(to)))
            completion = self._perform(connections[to], to, invocation, min(boot_ns(), round(due_s * 1e9)))
            with self._lock:
                self._workload.learn(invocation, completion, boot_s())

        with ExitStack() as opened:
            yield step

    def sweep(self, reads: Sequence[Invocation], limit_s: float) -> dict[str, int]:
        """Do the final reads through each node that may lag and through any one of the rest."""
        wait_out_error()
        deadline = time.monotonic() + limit_s
        # What reads consume can be read only once, and followers that serve no reads promise nothing.
        is_read_once = self._workload.reads_consume or self.orders.follows_leader == "all"
        lagging = [] if is_read_once else self.orders.promises.lagging
        groups = [node.name if node.name in lagging else "" for node in self.orders.nodes]
        work = {group: _FinalReads(deque(reads), len(reads)) for group in groups}

        def read_through(node: int) -> None:
            with closing(self._connection(node)) as connection:
                while work[groups[node]].unanswered and time.monotonic() < deadline:
                    self._read_once(connection, node, work[groups[node]])

        nodes = [self._destination(node, writes=False) for node in range(len(self.orders.nodes))] * SWEEPERS_A_NODE
        with ThreadPoolExecutor(len(nodes)) as pool:
            list(pool.map(read_through, nodes))
        self._recorder.close()
        return {"keys": len(reads), "answered": len(reads) - max(left.unanswered for left in work.values())}

    def _read_once(self, connection: ClientThread, node: int, reads: _FinalReads) -> None:
        try:
            read = reads.waiting.popleft()
        except IndexError:  # others are under way, and may fail
            time.sleep(TICK_S)
            return
        completion = self._perform(connection, node, read, boot_ns(), final=True)
        if completion.outcome != "ok":
            reads.waiting.append(read)
            time.sleep(5 * TICK_S)  # so that a node that answers gets it
        elif self._workload.reads_consume and completion.result is not None:
            reads.waiting.append(read)
        else:
            with self._lock:
                reads.unanswered -= 1

    def _connection(self, node: int) -> ClientThread:
        def address() -> Node:
            return read_orders(self._path).nodes[node]

        timeout_s, openings = self.orders.timeout_s, self._openings[node]
        return ClientThread(self._client, self._workload, address, timeout_s, openings, self._opening_time)

    def _perform(
        self, connection: ClientThread, node: int, invocation: Invocation, due_ns: int, *, final: bool = False
    ) -> Completion:
        request = self._encoding.request(invocation, final=final)
        number = self._recorder.invoke(self.orders.nodes[node], *request, due_ns=due_ns, session=connection.session)
        completion = connection.perform(invocation)
        self._recorder.complete(number, *self._encoding.answer(invocation, completion))
        error = completion.error
        if error and error not in self._errors and len(self._errors) < KINDS_OF_ERROR_MAX:
            self._errors.add(error)
            sys.stderr.write(f"{invocation.function} at {self.orders.nodes[node].name}: {error}\n")
        return completion


def workload_of(orders: Orders, supported: Collection[str] = ()) -> Workload:
    settings = WorkloadSettings(orders.prefix, orders.keys, orders.profile, supported, orders.timeout_s)
    return workload_named(orders.promises.workload)(settings)


def final_reads(orders: Orders) -> list[Invocation]:
    """The reads that show every write that any driver may have made, each once."""
    workload = workload_of(orders)
    encoding = encoding_of(workload)
    operations, _ = read_history(Path(orders.run, "history"))
    reads = {}
    for operation in operations:
        if operation.op not in CHANGES:
            continue
        with calling(type(workload), "final_reads"):
            for read in workload.final_reads(encoding.write_of(operation)):
                if not isinstance(read, Invocation):
                    raise TypeError(f"it must yield instances of blackstart.Invocation, not {read!r:.60}")
                reads[json.dumps(read)] = read  # its value may be a list, which cannot be hashed
    return list(reads.values())


def messages_for_later(orders: Orders) -> list[Invocation]:
    """Enqueues to a queue that the load has not used."""
    workload = workload_of(msgspec.structs.replace(orders, prefix=f"{orders.prefix}later-", keys=1))
    invocations = map(workload.next, itertools.repeat(Random(orders.seed)))
    enqueues = (invocation for invocation in invocations if invocation.function not in workload.reads)
    return list(itertools.islice(enqueues, MESSAGES_FOR_LATER))


def _functions(profile: str, workload: str) -> list[str]:
    """What a client must support."""
    functions = list(workload_named(workload).functions)
    if workload == DEFAULT and profile == LISTS:
        functions.append("append")
    return functions


def main(mode: str, *arguments: str) -> None:
    if mode == "check":
        client, profile, workload, *settings = arguments
        load_client(client, _functions(profile, workload), dict.fromkeys(settings, ""))
        return
    orders = Path(os.environ[ORDERS_VARIABLE])
    driver = PluginDriver(orders, mode)
    if mode.startswith(SWEEP):
        reads = [Invocation(*fields) for fields in json.loads(orders.with_name(FINAL_READS).read_bytes())]
        orders.with_name(SWEPT).write_text(json.dumps(driver.sweep(reads, float(arguments[0]))))
    else:
        stop_on_sigterm(driver.stopping)
        driver.load()


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except (BadClient, InputError) as error:
        sys.exit(str(error))
