"""Large histories in Jepsen's EDN, as ``blackstart check`` reads them.

Each workload yields the function, argument and result of operations in the order in which they take effect. At the
positions in ``lost`` a write is acknowledged and never applied.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Container, Iterator
from functools import partial
from itertools import count
from pathlib import Path
from random import Random
from typing import Any

from reports.judges.histories.edn import dumps
from reports.judges.histories.runs import KEYWORDS

Operations = Iterator[tuple[str, Any, Any]]
Workload = Callable[[Random, int, Container[int]], Operations]
OPERATIONS_A_KEY = 200


def register(rng: Random, size: int, lost: Container[int], *, values: int) -> Operations:
    held: dict[int, int] = {}
    for number in range(size):
        key, value = number // OPERATIONS_A_KEY, rng.randrange(values)
        if number in lost:
            yield "cas", [key, [held.get(key), -1]], None
        elif rng.random() < 0.5:
            yield "read", [key, None], [key, held.get(key)]
        else:
            blind = rng.random() < 0.3
            yield ("write", [key, value], None) if blind else ("cas", [key, [held.get(key), value]], None)
            held[key] = value


def grow_only_set(rng: Random, size: int, lost: Container[int]) -> Operations:
    yield from (("add", number, None) for number in range(size - 1))
    yield "read", None, [number for number in range(size - 1) if number not in lost]


def counter(rng: Random, size: int, lost: Container[int]) -> Operations:
    total = 0
    for number in range(size):
        adds = number in lost or rng.random() < 0.5
        amount = 1000 if number in lost else 1  # more than the unanswered additions could account for
        yield ("add", amount, None) if adds else ("read", None, total)
        total += adds and number not in lost


def queue(rng: Random, size: int, lost: Container[int]) -> Operations:
    held: deque[int] = deque()
    for number in range(size - 1):
        if number in lost or not held or rng.random() < 0.55:
            yield "enqueue", number, None
            held += [] if number in lost else [number]
        else:
            yield "dequeue", None, held.popleft()
    yield "drain", None, list(held)


def bank(rng: Random, size: int, lost: Container[int]) -> Operations:
    held = dict.fromkeys(range(8), size)
    for number in range(size):
        if number in lost or rng.random() < 0.5:
            (source, target), amount = rng.sample(range(8), 2), rng.randint(1, 5)
            yield "transfer", {"from": source, "to": target, "amount": amount}, None
            held[source] -= amount
            held[target] += 0 if number in lost else amount
        else:
            yield "read", None, held


def transactions(rng: Random, size: int, lost: Container[int], *, write: str) -> Operations:
    held: dict[int, Any] = {}
    for number in range(size):
        first = number // OPERATIONS_A_KEY * 8
        keys = range(first, first + 8)
        plan = [(rng.choice(["r", write]), rng.choice(keys)) for _ in range(rng.randint(1, 4))]
        if number in lost or number - 1 in lost:  # a pair that makes a lost update
            plan = [("r", first), (write, first)]
        steps = []
        for value, (kind, key) in enumerate(plan, number % OPERATIONS_A_KEY * 4):
            steps.append([kind, key, held.get(key) if kind == "r" else value])
            if kind == write and number not in lost:
                held[key] = [*held.get(key, []), value] if write == "append" else value
        yield "txn", [[kind, key, None if kind == "r" else value] for kind, key, value in steps], steps


_ISOLATION = ("strict-serializable", "serializable", "snapshot-isolation")
SHAPES: dict[str, tuple[Workload, tuple[str, ...]]] = {
    "registers, unique values": (
        partial(register, values=10**12),
        ("linearizable", "bounded-staleness(5s)", "read-your-writes", "monotonic-reads"),
    ),
    "registers, five values": (partial(register, values=5), ("linearizable",)),
    "set": (grow_only_set, ("linearizable",)),
    "counter": (counter, ("linearizable",)),
    "queue": (queue, ("linearizable",)),
    "bank": (bank, ("invariants", "serializable")),
    "list-append": (partial(transactions, write="append"), _ISOLATION),
    "rw-register": (partial(transactions, write="w"), _ISOLATION),
}


def write_history(path: Path, workload: Workload, size: int, losses: int, concurrency: int, unanswered: float) -> None:
    """The n-th operation takes effect at the time 1000 n, somewhere within its span."""
    rng, events = Random(1), []
    lost = {size * (number + 1) // (losses + 1) for number in range(losses)}
    busy_until: dict[int, int] = {}
    for number, (f, argument, result) in enumerate(workload(rng, size, lost), concurrency):
        began, ended = (1000 * number + sign * rng.randrange(1, 1000 * concurrency) for sign in (-1, 1))
        process = next(each for each in count() if busy_until.get(each, -1) < began)
        busy_until[process] = ended
        outcome = "info" if argument is not None and rng.random() < unanswered else "ok"
        for time, kind, value in (
            (began, "invoke", argument),
            (ended, outcome, argument if result is None else result),
        ):
            events.append(
                (time, f"{{:time {time}, :process {process}, :type :{kind}, :f :{f}, :value {dumps(value, KEYWORDS)}}}")
            )
    path.write_text("\n".join(line for _, line in sorted(events)))
