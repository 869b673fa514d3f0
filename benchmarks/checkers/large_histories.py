"""Time and memory of each history checker on large histories, valid and not, each in a process of its own.

The peer is the least that any checker must do: reading the same history from its files.
"""

from __future__ import annotations

import json
import resource
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from benchmarks.checkers import jepsen_histories, journey_histories
from blackstart.history import Model
from reports.judges.checkers import application_writes, durability, linearizability, transactions
from reports.judges.checkers.evidence import History
from reports.judges.checkers.workloads.verdict import recognise_and_judge
from reports.judges.histories.calls import Recording
from reports.judges.histories.files import read_file
from reports.rundir import CheckResult, HistoryWriter
from reports.rundir.history import UNTOLD

CONCURRENCY = 8
UNANSWERED = 0.001
WRITES_A_KEY = 200
"""As with a client plug-in, a key then makes way for a new one."""
LOSSES = 10
"""Times that an invalid history loses an acknowledged write."""
SECONDS_MAX, MEGABYTES_MAX = 5.0, 300.0
"""The goals, for each 100,000 operations."""


class Call(NamedTuple):
    op: str
    key: str
    value: str | None
    observed: str | None
    answered: bool = True


def registers(count: int, losses: int, *, told: bool, writes_a_key: int) -> Iterator[Call]:
    """Reads and writes of one key at a time. A lost write is acknowledged and never applied."""
    rng = Random(1)
    values: dict[str, str | None] = {}
    lose_at = {count * (number + 1) // (losses + 1) for number in range(losses)}
    key, written = "", 0
    for number in range(count):
        if number - CONCURRENCY * 2 <= max((at for at in lose_at if at < number), default=-count):
            yield Call("get", key, None, values[key])  # until a read has begun that must see the loss
            continue
        key = f"key{written // writes_a_key}"
        before = values.setdefault(key, None)
        if number in lose_at:
            yield Call("put", key, f"v{number}", before if told else UNTOLD)
        elif rng.random() < 0.5:
            yield Call("get", key, None, before)
        else:
            answered = rng.random() > UNANSWERED
            written += 1
            if answered or rng.random() < 0.5:
                values[key] = f"v{number}"
            yield Call("put", key, f"v{number}", before if told else UNTOLD, answered)
    yield from (Call("final", key, None, value) for key, value in values.items())


def lists(count: int, losses: int) -> Iterator[Call]:
    """Appends to two of eight lists, and reads of one. A lost transaction is acknowledged and never applied."""
    rng = Random(1)
    values: dict[str, list[str]] = {}
    lose_at = {count * (number + 1) // (losses + 1) for number in range(losses)}
    for number in range(count):
        keys = [f"list{number // (8 * WRITES_A_KEY)}-{place}" for place in rng.sample(range(8), 2)]
        if number not in lose_at and rng.random() < 0.5:
            read = [["r", keys[0], values.get(keys[0], [])]]
            yield Call("tread", "", json.dumps([["r", keys[0], None]]), json.dumps(read))
            continue
        answered = number in lose_at or rng.random() > UNANSWERED
        if number not in lose_at and (answered or rng.random() < 0.5):
            for key in keys:
                values.setdefault(key, []).append(f"v{number}")
        yield Call("twrite", "", json.dumps([["append", key, f"v{number}"] for key in keys]), None, answered)


Check = Callable[[History], CheckResult]
OF_REGISTERS: tuple[Check, ...] = (linearizability.check, durability.check)
SHAPES: dict[str, tuple[Callable[[int, int], Iterator[Call]], tuple[Check, ...]]] = {
    "one key, predecessors reported": (partial(registers, told=True, writes_a_key=10**9), OF_REGISTERS),
    "a plug-in's keys, blind writes": (partial(registers, told=False, writes_a_key=WRITES_A_KEY), OF_REGISTERS),
    "one key, blind writes": (partial(registers, told=False, writes_a_key=10**9), OF_REGISTERS),
    "list-append": (lists, (transactions.check,)),
}


def write_history(path: Path, calls: Iterator[Call]) -> None:
    """The n-th call takes effect at the time 10 n, somewhere within its span; the closing reads come after all."""
    rng = Random(2)
    with HistoryWriter(path, "load", gather=1 << 20, offset=None) as writer:
        for number, call in enumerate(calls):
            at = 10 * number + (1000 if call.op == "final" else 0)
            began, ended = at - rng.randrange(10 * CONCURRENCY), at + rng.randrange(10 * CONCURRENCY)
            identity = writer.invoke(call.op, "t", call.key, call.value, t_ns=began)
            if call.answered:
                writer.complete(identity, "ok", value=call.observed, t_ns=ended)


def _against(model: str, recording: Recording) -> CheckResult:
    return recognise_and_judge(recording, Model.parse(model))[1]


def _of_journeys(history: History) -> CheckResult:
    return application_writes.check(history, strikes=[])


def _judged(path: Path, check: Callable[[Any], CheckResult]) -> dict[str, Any]:
    began = time.process_time()
    history = read_file(path) if path.suffix == ".edn" else History.read(path)
    read = time.process_time()
    result = check(history)
    return {
        "check": result.name,
        "result": result.result,
        "read_s": read - began,
        "check_s": time.process_time() - read,
        "peak_mb": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024,
    }


def _in_new_process(function: Callable[..., Any], *arguments: Any) -> Any:
    with ProcessPoolExecutor(1, get_context("spawn")) as process:
        return process.submit(function, *arguments).result()


def _cases(home: Path, operations: int, losses: int) -> Iterator[tuple[str, Path, Callable[[Any], CheckResult]]]:
    for shape, (calls, checks) in SHAPES.items():
        write_history(path := home / "load.log", calls(operations, losses))
        yield from ((shape, path, check) for check in checks)
        path.unlink()
    _in_new_process(journey_histories.write_history, home / "journey", operations, losses)
    yield "journey: as many writes, each read twice and listed", home / "journey", _of_journeys
    shutil.rmtree(home / "journey")
    path = home / "history.edn"
    for shape, (workload, models) in jepsen_histories.SHAPES.items():
        # Not in this process, whose peak of memory the others would inherit.
        _in_new_process(jepsen_histories.write_history, path, workload, operations, losses, CONCURRENCY, UNANSWERED)
        yield from ((f"{shape} in EDN", path, partial(_against, model)) for model in models)


def measure(operations: int) -> list[dict[str, Any]]:
    """One row for each shape, validity and checker. Seconds are CPU time; the peak includes the history itself."""
    rows, scale = [], operations / 100_000
    with tempfile.TemporaryDirectory(prefix="blackstart-history-") as home:
        for losses in (0, LOSSES):
            for shape, path, check in _cases(Path(home), operations, losses):
                row = _in_new_process(_judged, path, check)
                right = row["result"] == ("failed" if losses else "ok")
                fast = row["read_s"] + row["check_s"] <= SECONDS_MAX * scale
                met = right and fast and row["peak_mb"] <= MEGABYTES_MAX * scale
                rows.append({"shape": shape, "operations": operations, "valid": not losses, "met": met, **row})
    return rows
