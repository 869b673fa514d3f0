"""Seeded game days on a model of a store, which misbehaves as a :class:`Day` says.

The store has two nodes. It keeps a log of writes for each key, and performs an operation at one instant of its span. A
fault is a crash: operations under way get no answer, and nothing is sent until the store is back. The seed alone
decides what clients send, so two days that differ in one flaw can be compared.
"""

import json
from collections import defaultdict
from dataclasses import dataclass, replace
from functools import lru_cache
from random import Random

from blackstart.history import NEVER_NS
from reports.judges.checkers.evidence import History
from reports.judges.checkers.workloads.strength import STRICT
from reports.rundir import Plan, RunDir
from reports.rundir.history import CONDITION_FAILED, UNTOLD, HistoryWriter, Operation
from reports.rundir.records import PlannedFault, Promises

WORKLOADS = ("register", "set", "list-append", "queue")
NODES = ("a", "b")
STEP_S, OUTAGE_S, SETTLE_S = 0.1, 1.0, 10.0
OPERATIONS_A_GENERATION = 600
"""After so many the load moves on to new keys, as the real one does."""


@dataclass(frozen=True)
class Day:
    """What the load does, and what is wrong with the store. Operations are numbered, one every ``STEP_S``."""

    seed: int
    workload: str
    operations: int = 90
    crashes_s: tuple[float, ...] = (3.0, 7.0)
    unanswered: float = 0.0
    """The share of writes whose answer is lost."""
    blind: bool = True
    """Whether a register's writes do not say what they replaced."""
    lag_s: float = 0.0
    """How late node b shows writes; for a queue, how late both deliver."""
    loses_s: float = 0.0
    """Each crash loses the writes of this long before it."""
    forgets: frozenset[int] = frozenset()
    """At each of these operations, the next write is acknowledged but not kept."""
    invents: frozenset[int] = frozenset()
    """At each of these operations, the next read returns a value that nobody wrote."""


def random_day(seed: int, workload: str) -> Day:
    """A day that has each flaw with some probability."""
    rng = Random(f"flaws/{seed}")
    day = Day(seed, workload, unanswered=rng.choice([0, 0, 0.2]), blind=rng.random() < 0.6)
    day = replace(day, lag_s=rng.choice([0, 0, 0, 0.5]), loses_s=rng.choice([0, 0.4, 0.9, 2.5]))
    return rng.choice([day, day, day, *worse_days(day, rng)])


def worse_days(day: Day, rng: Random) -> list[Day]:
    """The same day with one more write that is lost, and with one more value that nobody wrote."""
    return [
        replace(day, forgets=day.forgets | {rng.randrange(day.operations)}),
        replace(day, invents=day.invents | {rng.randrange(day.operations)}),
    ]


def record(day: Day, directory, model: str, window_s: float = 0.0) -> RunDir:
    """Store a day as a run whose target file promises ``model`` on both nodes, and this window of loss."""
    run = plan(day, directory, model, window_s)
    for name in ("load", "sweep"):
        with HistoryWriter(run.history / f"{name}.log", name, offset=None) as writer:
            for operation in history_of(day).operations:
                if operation.writer == name:
                    _write(operation, writer)
    return run


def plan(day: Day, directory, model: str, window_s: float = 0.0) -> RunDir:
    """Store the plan and the events of a day, for checks that are given its history."""
    lagging = [] if model in STRICT else list(NODES)
    models = dict.fromkeys(NODES, model)
    promises = Promises(workload=day.workload, consistency=models, lagging=lagging, loss_window_s=window_s)
    faults = [PlannedFault(name=f"crash {at_s}", kind="crash", targets=["a"], at_s=at_s) for at_s in day.crashes_s]
    run = RunDir.create(directory, "day", day.seed)
    run.write_plan(Plan(playbook="day", promises=promises, faults=faults, checks=["consistency", "durability"]))
    after_s = {"injecting": -0.05, "injected": 0.05, "confirmed": 0.05, "healing": OUTAGE_S / 2, "healed": OUTAGE_S}
    with run.events.open("w") as events:
        for fault in faults:
            for state, delay_s in after_s.items():
                event = {"event": "fault", "name": fault.name, "fault_kind": fault.kind, "targets": fault.targets}
                events.write(json.dumps(event | {"state": state, "t": fault.at_s + delay_s}) + "\n")
    return run


def _write(operation: Operation, writer: HistoryWriter) -> None:
    what = (operation.op, operation.table, operation.key, operation.value, operation.expect)
    where = {"az": operation.az, "endpoint": operation.endpoint, "session": operation.session}
    number = writer.invoke(*what, **where, t_ns=operation.invoked_ns)
    answer = {"error": operation.error, "value": operation.observed}
    writer.complete(number, operation.outcome, **answer, t_ns=operation.answered_ns)


@lru_cache(maxsize=4)  # a day is judged by several promises in a row
def history_of(day: Day) -> History:
    return History(sorted(_Play(day).operations, key=lambda operation: operation.invoked_ns))


class _Play:
    def __init__(self, day):
        self.day, self.operations = day, []
        self.perform = getattr(self, day.workload.replace("-", "_"))
        self.logs = defaultdict(list)
        self.to_forget = self.to_invent = 0
        self.last_written = {}
        self.sessions = [0] * 8
        crashes_s = sorted(day.crashes_s, reverse=True)
        up_s = 0.0
        for number in range(day.operations):
            self.now_s = (number + 1.5) * STEP_S
            self.to_forget += number in day.forgets
            self.to_invent += number in day.invents
            if crashes_s and crashes_s[-1] < self.now_s:
                self.lose_since(crashes_s[-1] - day.loses_s)
                up_s = crashes_s.pop() + OUTAGE_S + 2 * STEP_S
            if self.now_s > up_s:
                self.send(number, Random(f"{day.seed}/{number}"), crashes_s[-1] if crashes_s else float("inf"))
        self.now_s += SETTLE_S
        self.to_invent = 0
        for key in list(self.logs):
            for node in NODES:
                self.read_finally(key, node)

    def lose_since(self, since_s):
        for log in self.logs.values():
            while log and log[-1][0] > since_s:
                log.pop()

    def send(self, number, rng, crash_s):
        user = number % len(self.sessions)
        self.node = NODES[user % 2]
        span = (self.now_s - rng.uniform(0, 1.5 * STEP_S), self.now_s + rng.uniform(0, 1.5 * STEP_S))
        keys = [f"{name}{number // OPERATIONS_A_GENERATION}" for name in rng.sample("xyz", 3)]
        writes, lost_answer = rng.random() < 0.55, rng.random() < self.day.unanswered
        self.answered = span[1] <= crash_s and not (writes and lost_answer)
        fields = self.perform(rng, keys, f"v{number}" if writes else None)
        if not self.answered:
            fields |= {"outcome": "unknown", "observed": None, "error": "TimeoutError"}
        self.note("load", span, session=1 + user + len(self.sessions) * self.sessions[user], **fields)
        self.sessions[user] += fields.get("outcome") == "unknown"

    def note(self, writer, span, *, op, key, value=None, expect=None, observed=None, outcome="ok", error=None, session):
        invoked_ns, answered_ns = (round(second * 1e9) for second in span)
        times = (invoked_ns, invoked_ns, NEVER_NS if outcome == "unknown" else answered_ns, answered_ns)
        what = (len(self.operations), op, "load", key, value, expect, self.node, self.node)
        self.operations.append(Operation(writer, *what, *times, outcome, 0, error, observed, session))

    def read_finally(self, key, node):
        self.node = node
        while True:
            self.now_s += STEP_S
            fields = self.perform(None, [key], None)
            if fields["op"] == "get":
                fields["op"] = "final"
            self.note("sweep", (self.now_s, self.now_s + STEP_S / 2), session=len(self.operations) + 1, **fields)
            if fields["op"] != "dequeue" or fields["observed"] is None:
                return

    def keep(self, *elements):
        """Log the keys and values of one write."""
        logs = [(self.logs[key], value) for key, value in elements]
        if self.to_forget:
            self.to_forget -= 1
            return
        for log, value in logs:
            log.append((self.now_s, value))

    def visible(self, key, lag_s=None):
        if lag_s is None:
            lag_s = self.day.lag_s if self.node == "b" else 0
        return [value for at_s, value in self.logs[key] if at_s <= self.now_s - lag_s]

    def invented(self):
        if not self.to_invent or not self.answered:
            return []
        self.to_invent -= 1
        return [f"ghost{len(self.operations)}"]

    def register(self, rng, keys, value):
        key = keys[0]
        if value is None:
            return {"op": "get", "key": key, "observed": [None, *self.visible(key), *self.invented()][-1]}
        current = [None, *self.visible(key, 0)][-1]
        expect = self.last_written.get(key) if rng.random() < 0.3 else None
        self.last_written[key] = value
        fields = {"op": "cput" if expect else "put", "key": key, "value": value, "expect": expect}
        if expect and expect != current:
            return fields | {"outcome": "fail", "error": CONDITION_FAILED, "observed": UNTOLD}
        self.keep((key, value))
        return fields | {"observed": UNTOLD if self.day.blind and not expect else current}

    def set(self, rng, keys, value):
        if value is None:
            return {"op": "read", "key": keys[0], "observed": json.dumps(self.visible(keys[0]) + self.invented())}
        self.keep((keys[0], value))
        return {"op": "add", "key": keys[0], "value": json.dumps(value)}

    def queue(self, rng, keys, value):
        key = keys[0]
        if value is not None:
            self.keep((key, value))
            return {"op": "enqueue", "key": key, "value": json.dumps(value)}
        delivered = self.invented()
        if not delivered and self.visible(key, self.day.lag_s):
            delivered = [self.logs[key].pop(0)[1]]
        return {"op": "dequeue", "key": key, "observed": json.dumps(delivered[0]) if delivered else None}

    def list_append(self, rng, keys, value):
        """Read the first key; a write also appends to one or both of the others, and sees the latest state."""
        elements = [(key, value) for key in keys[1 : rng.randint(2, 3)]] if value else []
        seen = self.visible(keys[0], 0 if value else None) + self.invented()
        if elements:
            self.keep(*elements)
        appends = [["append", *element] for element in elements]
        asked, observed = (json.dumps([["r", keys[0], read], *appends]) for read in (None, seen))
        return {"op": "txn" if value else "rtxn", "key": "", "value": asked, "observed": observed}
