"""Small random histories, of which about half are valid.

A model executes operations at instants within their spans and now and then misbehaves: it forgets, answers from an
older state, applies in part, or lies about the outcome. Each history draws which features it has at all.
"""

import json
from random import Random

from reports.rundir.history import CONDITION_FAILED, UNTOLD, Operation
from tests.helpers.oracles.definitions import condition_holds
from tests.helpers.report_synth import operation


def spans(rng: Random, count: int) -> list[tuple[int, int]]:
    """In the order of taking effect. Times are few, so that they often coincide."""
    width = rng.choice([0, 2, 4, 12])
    return [(2 * at - rng.randint(0, width), 2 * at + rng.randint(0, width)) for at in range(count)]


def register_history(rng: Random) -> list[Operation]:
    """Up to seven operations on one item, of which one is an acknowledged write, and a closing read."""
    repeats, blind, unanswered = rng.random() < 0.3, rng.choice([0, 0, 0.5, 1]), rng.choice([0, 0.2, 0.5])
    faulty = rng.choice([0, 0.15, 0.4])
    kinds = ["put", "get", *(kind for kind in ("put", "cput", "delete", "get", "eget") if rng.random() < 0.6)]
    count = rng.randint(1, 7)
    values = ["a", "b"] if repeats else [f"v{number}" for number in range(count)]
    certain = rng.randrange(count)
    past: list[str | None] = [None]
    history = []

    def state() -> str | None:
        if rng.random() < faulty:
            wrong = rng.choice(past if rng.random() < 0.8 else [*values, "ghost"])
            if rng.random() < 0.5:
                return wrong
            past.append(wrong)
        return past[-1]

    for number, (invoked, ended) in enumerate(spans(rng, count)):
        kind, found = "put" if number == certain else rng.choice(kinds), state()
        if kind in ("get", "eget"):
            history.append(operation(kind, number, invoked, ended, observed=found))
            continue
        value = None if kind == "delete" else rng.choice(values) if repeats else values[number]
        conditional = kind == "cput" or (kind == "delete" and rng.random() < 0.4)
        expect = rng.choice([found or "-", found or "-", "-", "*", rng.choice(values)]) if conditional else None
        applies = condition_holds(expect, found) != (conditional and rng.random() < faulty / 2)
        outcome, error = ("ok", None) if applies else ("fail", CONDITION_FAILED)
        observed = UNTOLD if rng.random() < blind else found
        if number != certain and rng.random() < unanswered:
            outcome, error, observed = rng.choice([("unknown", None, None)] * 4 + [("fail", "Throttled", None)])
            applies = applies and rng.random() < (0.6 if outcome == "unknown" else faulty)
        if applies:
            past.append(value)
        answer = {"outcome": outcome, "error": error, "observed": observed}
        history.append(operation(kind, number, invoked, ended, value=value, expect=expect, **answer))
    history.sort(key=lambda each: each.invoked_ns)
    return [*history, operation("final", count, 100, 101, observed=state())]


def list_history(rng: Random) -> list[Operation]:
    """Up to six transactions of up to four steps on up to three lists."""
    repeats, unanswered, faulty = rng.random() < 0.3, rng.choice([0, 0.3, 0.6]), rng.choice([0, 0.15, 0.4])
    keys = "xyz"[: rng.randint(1, 3)]
    past: list[dict[str, list[str]]] = [{key: [] for key in keys}]
    history = []
    for number, (invoked, ended) in enumerate(spans(rng, rng.randint(2, 6))):
        state = dict(rng.choice(past) if rng.random() < faulty else past[-1])
        writing = rng.random() < 0.6
        steps = []
        for place in range(rng.randint(1, 4)):
            key = rng.choice(keys)
            if writing and rng.random() < 0.7:
                steps.append(["append", key, rng.choice("ab") if repeats else f"{number}.{place}"])
                state[key] = [*state[key], steps[-1][2]]
            else:
                steps.append(["r", key, garbled(rng, state[key]) if rng.random() < faulty / 3 else state[key]])
        if rng.random() < faulty / 3:
            rng.shuffle(steps)
        outcome = rng.choice(["unknown"] * 3 + ["fail"]) if rng.random() < unanswered else "ok"
        if writing and rng.random() < {"ok": 1, "unknown": 0.6, "fail": faulty}[outcome]:
            past.append({key: garbled(rng, ids) if rng.random() < faulty / 3 else ids for key, ids in state.items()})
        history.append(transaction(number, steps, invoked, ended, outcome, writing=writing))
    if rng.random() < 0.5:
        history.append(transaction(9, [["r", key, past[-1][key]] for key in keys], 100, 101, "ok", writing=False))
    return sorted(history, key=lambda each: each.invoked_ns)


def garbled(rng: Random, ids: list[str]) -> list[str]:
    at = rng.randrange(len(ids) + 1)
    return rng.choice([ids[:at], ids[:at] + ids[at + 1 :], ids[at:] + ids[:at], ids + ids[at:], [*ids, "ghost"]])


def transaction(
    number: int, steps: list[list], invoked: int, ended: int, outcome: str = "ok", *, writing: bool | None = None
) -> Operation:
    """A transaction as a history records it. Unless told otherwise it is a write if it has an append."""
    if any(step[0] == "append" for step in steps) if writing is None else writing:
        return operation("twrite", number, invoked, ended, key="", value=json.dumps(steps), outcome=outcome)
    asked = json.dumps([["r", key, None] for _, key, _ in steps])
    seen = json.dumps(steps) if outcome == "ok" else None
    return operation("tread", number, invoked, ended, key="", value=asked, observed=seen, outcome=outcome)
