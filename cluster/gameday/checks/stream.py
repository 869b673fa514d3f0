"""Stream: each consumer was given every acknowledged change exactly once, those of an item in order, and no others.

Every write of the load has a value of its own and reports what it replaced, so the history alone says which record it
must have made. A write without an answer may have a record or none; once its value has been read, it must have one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from blackstart._shared.phrases import counted, shortened
from reports.judges.checkers.evidence import Check, History, conclude, describe, finding, item_text
from reports.rundir import CheckResult, Finding, Operation, RunDir
from reports.rundir.history import CHANGES
from reports.rundir.streams import Delivery, Reading, StreamReadings

NAME = "stream"
CONSUMERS = ("live", "replay")
OTHER_WRITERS = ("canary-", "expiring-")
"""Key prefixes of other writers to the load's table, which are not in the history."""

Wrong = tuple[str, Operation | None]


def check_run(run: RunDir, history: History) -> CheckResult:
    return check(history, run.read_stream(), CONSUMERS)


def check(history: History, read: StreamReadings | None, consumers: Sequence[str] = ()) -> CheckResult:
    """Check that stream consumers got every change exactly once and in order. All ``consumers`` must have a record."""
    if read is None:
        return CheckResult(name=NAME, result="unknown", why="the stream was not read: the run ended too early")
    findings = [found for reading in read.readings for found in _findings(history, read.table, reading)]
    counts = [len(reading.records) for reading in read.readings]
    shards = len({record.shard for reading in read.readings for record in reading.records})
    doubts = [f"the {each.consumer} consumer gave up: {each.error}" for each in read.readings if each.error]
    present = {each.consumer for each in read.readings}
    doubts += [f"the {name} consumer left no record" for name in consumers if name not in present]
    doubts += unrecorded(history, read.table, (record.key for each in read.readings for record in each.records))
    return conclude(
        NAME,
        history,
        sum(counts),
        findings,
        unsure="; ".join(doubts),
        fine=f"{counted(len(counts), 'consumer', 'consumers')} got every change once and in order: "
        f"{max(counts, default=0)} records of {counted(shards, 'shard', 'shards')}",
        bad=lambda n: f"the stream is wrong about {counted(n, 'item', 'items')}: {findings[0]['what']}",
    )


def unrecorded(history: History, table: str, keys: Iterable[str]) -> list[str]:
    """Return a reason why a check is inconclusive if the history lacks the writes to any of these keys. The items of
    transactions are not in :attr:`History.by_item`, so a load with transactions is exempt."""
    writes = {each.op for each in history.operations if each.table == table and each.op in CHANGES}
    if not writes:
        return [f"the history has no write to {table}"]
    unknown = sorted(
        key for key in set(keys) if (table, key) not in history.by_item and not key.startswith(OTHER_WRITERS)
    )
    return [f"the history has nothing about {shortened(unknown)}"] if unknown and "twrite" not in writes else []


def _findings(history: History, table: str, reading: Reading) -> Iterator[Finding]:
    """Yield the first violation in a consumer's stream records for each item; later ones mostly follow from it."""
    by_key: dict[str, list[Delivery]] = {key: [] for name, key in history.by_item if name == table}
    for record in reading.records:
        by_key.setdefault(record.key, []).append(record)
    for key, records in by_key.items():
        operations = history.by_item.get((table, key), [])
        first = next(_wrong(operations, records, whole=reading.error is None), None)
        if first is not None:
            what, operation = f"for the {reading.consumer} consumer, {first[0]}", first[1]
            yield (
                finding(what, operation, history.start_ns) if operation else {"what": what, "table": table, "key": key}
            )


def _wrong(operations: Sequence[Operation], records: Sequence[Delivery], *, whole: bool) -> Iterator[Wrong]:
    if operations:  # the items of transactions have none, and their values may come again
        yield from _once(operations, records)
        if whole:
            yield from _complete(operations, records)
    yield from _chained(records)
    yield from _timely(operations, records)


def _change(record: Delivery) -> str:
    return f"the change of {record.key} from {item_text(record.old)} to {item_text(record.new)}"


def _acknowledged(operations: Sequence[Operation]) -> dict[tuple[str | None, str | None], Operation]:
    """Acknowledged writes by (old, new) value, without deletes of absent items."""
    done = [each for each in operations if each.is_write and each.outcome == "ok"]
    return {(each.observed, each.value): each for each in done if each.observed != each.value}


def _once(operations: Sequence[Operation], records: Sequence[Delivery]) -> Iterator[Wrong]:
    """Report stream records that were delivered twice or that no write produced."""
    acknowledged = _acknowledged(operations)
    in_doubt = Counter(each.value for each in operations if each.is_write and each.outcome == "unknown")
    told = set()
    for record in records:
        change = record.old, record.new
        if change in told:
            yield f"{_change(record)} was delivered twice", acknowledged.get(change)
        elif change not in acknowledged:
            in_doubt[record.new] -= 1
            if in_doubt[record.new] < 0 or record.old == record.new:
                yield f"{_change(record)} was delivered, but no write made it", None
        told.add(change)


def _complete(operations: Sequence[Operation], records: Sequence[Delivery]) -> Iterator[Wrong]:
    told = {(record.old, record.new) for record in records}
    for change, operation in _acknowledged(operations).items():
        if change not in told:
            yield f"{describe(operation)} was acknowledged and has no record", operation
    values = {None, *(record.new for record in records)}
    last = records[-1].new if records else None
    for operation in operations:
        if operation.observes and operation.observed not in values:
            yield f"{describe(operation)} saw {operation.observed!r}, which no record has", operation
        elif operation.op == "final" and operation.observes and operation.observed != last:
            yield f"the records end with {item_text(last)}, the table with {item_text(operation.observed)}", operation


def _chained(records: Sequence[Delivery]) -> Iterator[Wrong]:
    state, number = None, -1
    for record in records:
        if record.old != state:
            yield f"{_change(record)} is out of order: the records before it leave {item_text(state)}", None
        elif int(record.sequence) <= number:
            yield f"{_change(record)} has no higher sequence number than the one before it", None
        state, number = record.new, int(record.sequence)


def _timely(operations: Sequence[Operation], records: Sequence[Delivery]) -> Iterator[Wrong]:
    """Check the records against real time: values alone cannot order an item's insert-to-delete sequences."""
    acknowledged = _acknowledged(operations)
    latest: Operation | None = None
    for operation in filter(None, (acknowledged.get((record.old, record.new)) for record in records)):
        if latest is not None and operation.ended_ns < latest.invoked_ns:
            yield f"{describe(operation)} was delivered after {describe(latest)}, which was sent later", operation
        if latest is None or operation.invoked_ns > latest.invoked_ns:
            latest = operation


CHECK = Check(
    check_run,
    title="The stream has every change",
    meaning="Each consumer was given every acknowledged change exactly once, and those of an item in order.",
    failure="the stream did not deliver every change once and in order",
    proof="the stream delivered every change once and in order",
    validates="stream record",
)
