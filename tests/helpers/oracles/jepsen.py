"""Small random histories in Jepsen's form, from a system that now and then works on an old state or lies.

Each workload is a function that draws an operation: from a state and a source of values to the function, its
argument, its result and the next state. With ``last`` it draws a read.
"""

from functools import partial
from itertools import count
from random import Random

from reports.judges.histories.calls import pair_events
from reports.judges.histories.files import frozen
from tests.helpers.oracles.histories import spans

MISMATCH = object()


def register(rng, state, new, last):
    f, value = "read" if last else rng.choice(["read", "read", "read", "write", "write", "cas"]), new()
    if f == "cas":
        expected = state if rng.random() < 0.7 else rng.choice([None, 1, 2])
        return (f, [expected, value], None, value) if expected == state else (f, [expected, value], MISMATCH, state)
    return (f, None, state, state) if f == "read" else (f, value, None, value)


def kv(rng, state, new, last):
    f, value = "get" if last else rng.choice(["get", "put", "append", "append"]), str(new())
    return (f, None, state, state) if f == "get" else (f, value, None, value if f == "put" else state + value)


def mutex(rng, held, new, last):
    return "release" if held else "acquire", None, None, not held


def grow_only_set(rng, state, new, last):
    if last or rng.random() < 0.5:
        return "read", None, sorted(state), state
    return "add", (value := new()), None, state | {value}


def counter(rng, state, new, last):
    if last or rng.random() < 0.5:
        return "read", None, state, state
    return "add", (amount := rng.choice([1, 1, 3, -2])), None, state + amount


def sequence(rng, state, new, last):
    if last or rng.random() < 0.5:
        return "read", None, state, state
    number = (state or 0) + rng.randint(1, 2)
    return "increment", None, number, number


def queue(rng, state, new, last):
    if last or rng.random() < 0.45:
        state = state[::-1] if rng.random() < 0.2 else state
        return "dequeue", None, [*state, None][0], state[1:]
    return "enqueue", (value := new()), None, [*state, value]


def bank(rng, state, new, last):
    if last or rng.random() < 0.5:
        return "read", None, state, state
    (source, target), amount = rng.sample("abc", 2), rng.randint(1, 2)
    after = state | {source: state[source] - amount, target: state[target] + amount + (rng.random() < 0.15)}
    return "transfer", {"from": source, "to": target, "amount": amount}, None, after


def transaction(read, write, rng, state, new, last):
    state, steps = dict(state), []
    for key in rng.choices("xxyyz", k=rng.randint(1, 3)):
        if last or rng.random() < 0.5:
            wrong = state[key][:-1] if write == "append" else rng.randint(1, 4)
            steps.append([read, key, wrong if rng.random() < 0.04 else state[key]])
        else:
            steps.append([write, key, value := new()])
            state[key] = [*state[key], value] if write == "append" else value
    return "txn", [[kind, key, None if kind == read else value] for kind, key, value in steps], steps, state


SYSTEMS = {
    "register": (register, None),
    "kv": (kv, ""),
    "mutex": (mutex, False),
    "set": (grow_only_set, frozenset()),
    "counter": (counter, 0),
    "sequence": (sequence, None),
    "queue": (queue, []),
    "bank": (bank, dict.fromkeys("abc", 3)),
    "list-append": (partial(transaction, "r", "append"), {key: [] for key in "xyz"}),
    "rw-register": (partial(transaction, "r", "w"), dict.fromkeys("xyz")),
    "multi-register": (partial(transaction, "read", "write"), dict.fromkeys("xyz", 0)),
}


def random_history(rng: Random, workload: str, *, repeats: bool, size: int = 5):
    """Up to ``size`` operations and a final read; a queue is read until it is empty."""
    draw, initial = SYSTEMS[workload]
    new = partial(rng.randint, 0, 2) if repeats else count(1).__next__
    faulty, unanswered = rng.choice([0, 0.3, 0.7]), rng.choice([0, 0, 0.4])
    past, events, busy_until = [initial], [], {}
    times = [*spans(rng, rng.randint(2, size)), (100, 101)]
    for invoked, ended in times:
        last = invoked >= 100
        state = rng.choice(past) if rng.random() < faulty and invoked <= 100 else past[-1]
        f, argument, result, after = draw(rng, state, new, last)
        kind = rng.choice(["info", "info", "fail"]) if rng.random() < unanswered and not last else "ok"
        if f == "txn" and rng.random() < 0.7:  # as from a snapshot: only what it wrote replaces the latest state
            after = past[-1] | {key: value for key, value in after.items() if value != state[key]}
        if rng.random() < {"ok": 1, "info": 0.6, "fail": faulty}[kind]:
            past.append(after)
        if last and f == "dequeue" and result is not None:
            times.append((invoked + 2, ended + 2))
        process = next(each for each in count(rng.random() < 0.3) if busy_until.get(each, -99) < invoked)
        busy_until[process] = ended
        event = {"process": process, "f": f, "final?": last}
        answer = {"type": "fail", "error": "mismatch"} if result is MISMATCH else {"type": kind, "value": result}
        events.append(event | {"type": "invoke", "value": argument, "time": 1000 * (invoked + 20)})
        events.append(event | answer | {"time": 1000 * (ended + 20) + 500})
    return pair_events(enumerate(map(frozen, sorted(events, key=lambda event: event["time"])), 1))
