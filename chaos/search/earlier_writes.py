"""Samples what the plays on one system have written, so that later plays read it again.

Each play has keys of its own, so a system that loses only old data, as in a snapshot, would otherwise pass. A sampled
item joins the next play's history with the operations that say what it holds, and the usual checkers judge it.
"""

from __future__ import annotations

import json
import zlib
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from random import Random

from msgspec.structs import replace

from blackstart.excuses import Excuse
from chaos.systems.earlier_runs import Setup, source_in_later_runs
from reports.judges.checkers.evidence import Item
from reports.judges.checkers.workloads.journey import NOT_LOOKED_UP
from reports.rundir import CheckResult, Operation, RunDir, Verdict, read_history
from reports.rundir.history import CHANGE, CHANGES, EARLIER, JOURNEYS, TRANSACTIONS

ITEMS_A_PLAY, ITEMS_MAX = 20, 100
OPERATIONS_MAX = 5000
"""Of one play's items. Some workloads put all their operations on a few."""
WITH_STEPS = TRANSACTIONS | {"txn", "rtxn"}

Items = dict[Item, list[Operation]]


def sample_after(
    run: RunDir, verdict: Verdict, earlier: Sequence[Operation], setups: Mapping[str, Setup], rng: Random
) -> list[Operation]:
    """The sample for the next play: the ``earlier`` one, and some items of a play that has passed."""
    if any(map(_has_allowed_a_loss, verdict.checks)):
        return []  # what this play's faults have excused would have no excuse in the next
    items = _by_item(earlier)
    own = _by_item(operation for operation in read_history(run.history)[0] if not operation.is_earlier)
    written = [(item, kept) for item in own if (kept := _to_read_again(own[item], run, setups))]
    rng.shuffle(written)
    room = OPERATIONS_MAX
    for item, operations in written[:ITEMS_A_PLAY]:
        if len(operations) <= room:
            room -= len(operations)
            items[item] = [of_an_earlier_run(operation, run) for operation in operations]
    unwanted = _setups_in_between(setups)
    wanted = [item for item in sorted(items) if _source_of(items[item][0]) not in unwanted]
    kept_items = rng.sample(wanted, min(len(wanted), ITEMS_MAX))
    return sorted((operation for item in kept_items for operation in items[item]), key=lambda it: it.invoked_ns)


def _has_allowed_a_loss(check: CheckResult) -> bool:
    return bool(check.found) or any(excused.excuse == Excuse.LOSS_WINDOW.id for excused in check.excused)


def _by_item(operations: Iterable[Operation]) -> Items:
    items: Items = {}
    for operation in operations:
        for key, part in _parts_of(operation):
            items.setdefault((operation.table, key), []).append(part)
    return items


def _parts_of(operation: Operation) -> Iterator[tuple[str, Operation]]:
    """An operation by key. A transaction is taken apart, since a read of another key could not be explained."""
    if operation.op not in WITH_STEPS:
        yield operation.key, operation
        return
    for key in dict.fromkeys(key for _, key, _ in json.loads(str(operation.value))):
        # In one session, the parts would seem to have followed each other.
        writer = operation.writer if operation.is_earlier else f"{operation.writer}-{_as_name(key)}"
        steps, results = _steps_on(key, operation.value), _steps_on(key, operation.observed)
        yield str(key), replace(operation, writer=writer, value=steps, observed=results)


def _as_name(key: object) -> str:
    """A writer's name is that of a file."""
    return f"{zlib.crc32(str(key).encode()):08x}"


def _steps_on(key: object, steps: str | None) -> str | None:
    return steps and json.dumps([step for step in json.loads(steps) if step[1] == key])


def _to_read_again(operations: Sequence[Operation], run: RunDir, setups: Collection[str]) -> list[Operation]:
    """Of the operations on one item, those that a later play needs; none if it has nothing to look for."""
    first = operations[0]
    if first.table == JOURNEYS:
        return _of_a_journey(operations, run, setups)
    if first.op in WITH_STEPS:
        operations = [operation for operation in operations if operation.is_final or _has_a_write(operation)]
    # A queue has been drained. The load leaves new messages in its place.
    is_drained = any(operation.op == "enqueue" for operation in operations)
    is_written = any(operation.op in CHANGES and operation.outcome == "ok" for operation in operations)
    return list(operations) if is_written and not is_drained else []


def _has_a_write(transaction: Operation) -> bool:
    return any(kind != "r" for kind, _, _ in json.loads(str(transaction.value)))


def _of_a_journey(operations: Sequence[Operation], run: RunDir, setups: Collection[str]) -> list[Operation]:
    """A write, and the last read that has shown it."""
    write = next((operation for operation in operations if operation.op == CHANGE), None)
    sightings = [read for read in operations if read.op == "read" and read.is_final and read.observed == "1"]
    if write is None or write.outcome != "ok" or not sightings:
        return []
    function, terms = json.loads(str(write.value))
    is_cleaned_up = terms.get("deleted") and not run.read_plan().on_copy
    if is_cleaned_up or terms.get("updates") or NOT_LOOKED_UP in json.loads(write.observed or "{}"):
        return []
    if (source := source_in_later_runs(terms["source"], run)) in setups:
        write = replace(write, value=json.dumps([function, terms | {"source": source}]))
    return [write, sightings[-1]]


def _source_of(write: Operation) -> str:
    return str(json.loads(str(write.value))[1]["source"]) if write.table == JOURNEYS else ""


def _setups_in_between(setups: Mapping[str, Setup]) -> set[str]:
    """Each setup costs logins and witnesses, so only the oldest and the latest of a journey keep their writes."""
    by_journey: dict[str, list[str]] = {}
    for source, setup in setups.items():
        by_journey.setdefault(setup.journey, []).append(source)
    return {source for sources in by_journey.values() for source in sources[1:-1]}


def of_an_earlier_run(operation: Operation, run: RunDir) -> Operation:
    """Its last reads were only the last of that run."""
    op = "get" if operation.op == "final" else operation.op
    return replace(operation, writer=f"{EARLIER}-{run.path.name}-{operation.writer}", op=op)
