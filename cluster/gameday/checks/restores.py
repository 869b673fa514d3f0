"""Checks that a restored table holds exactly the writes that had been acknowledged at its restore time.

Judged from the load's history alone. A write is *in* if it was acknowledged before the moment, and *out* if it was
refused or sent after it; only those in flight may be either. An item must be as a write left it that is not out, and
that no write which is in has replaced. A transaction is there with all its parts or with none.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from blackstart._shared.phrases import counted
from reports.judges.checkers.evidence import (
    Check,
    History,
    conclude,
    describe,
    faults_with_evidence,
    finding,
    item_text,
)
from reports.judges.checkers.transactions import steps_of
from reports.rundir import CheckResult, Finding, Operation, RunDir
from reports.rundir.restores import RestoredTable, RestoredTables

NAME = "restores"
WINDOW_MAX_S = 2.0
"""How wide the window around a restore's moment may be. Writes within it may be in or out, so a wider one could hide a
restore to the wrong second. It is normally 0.8 s; a wall clock that is set, or a slow ``CreateBackup``, widens it."""

Wrong = tuple[str, Operation | None]


def check_run(run: RunDir, history: History) -> CheckResult:
    return check(history, run.read_restores(), planned=sum(it.kind == "restore" for it in faults_with_evidence(run)))


def check(
    history: History, restored: RestoredTables | None, *, planned: int = 0, window_max_s: float = WINDOW_MAX_S
) -> CheckResult:
    """Check that each restored table (at least ``planned``) holds what was acknowledged at its restore time."""
    if restored is not None and not restored.tables and not planned:
        return CheckResult(name=NAME, result="skipped", why="no table was restored")
    tables = restored.tables if restored is not None else []
    findings: list[Finding] = []
    looked_at = 0
    for table in [table for table in tables if not table.unread]:
        judge = _Judge(history, table)
        looked_at += len(judge.keys) + len(judge.transactions)
        for what, operation in judge.wrong():
            what = f"{table.name}: {what}"
            findings.append(finding(what, operation, history.start_ns) if operation is not None else {"what": what})
    items = sum(len(table.values) + len(table.lists) + len(table.gains) for table in tables)
    doubts = [doubt for table in tables for doubt in _doubts(table, window_max_s)]
    if (recorded := len({table.name for table in tables})) < planned:
        doubts.append(f"only {recorded} of {counted(planned, 'planned restore')} left a record")
    return conclude(
        NAME,
        history,
        looked_at,
        findings,
        unsure="; ".join(doubts),
        fine=f"{counted(len(tables), 'restored table holds', 'restored tables hold')} exactly what had been "
        f"acknowledged by then: {counted(items, 'item', 'items')}",
        bad=lambda n: f"{counted(n, 'problem')} with restored tables: {findings[0]['what']}",
    )


def _doubts(table: RestoredTable, window_max_s: float) -> Iterator[str]:
    window_s = (table.until_ns - table.from_ns) / 1e9
    if table.unread:
        yield f"{table.name} could not be read: {table.unread}"
    elif not table.failure and not 0 <= window_s <= window_max_s:
        yield f"the restore time of {table.name} is uncertain by {window_s:.1f} s; the limit is {window_max_s:g} s"


class _Judge:
    def __init__(self, history: History, table: RestoredTable) -> None:
        self._history = history
        self._table = table
        self.keys = sorted({*table.values, *(key for name, key in history.by_item if name == table.source)})
        self.transactions = [o for o in history.operations if o.op == "twrite" and o.table == table.source]

    def _is_in(self, write: Operation) -> bool:
        return write.outcome == "ok" and write.ended_ns < self._table.from_ns

    def _is_out(self, write: Operation) -> bool:
        return write.outcome == "fail" or write.invoked_ns > self._table.until_ns

    def wrong(self) -> Iterator[Wrong]:
        table = self._table
        if table.failure:
            yield f"the restore failed: {table.failure}", None
            return
        for key in self.keys:
            yield from self._item(key)
        yield from self._lists()
        yield from self._list_order()
        yield from self._accounts()
        if table.within_s is not None and table.took_s > table.within_s:
            yield f"it took {table.took_s:.1f} s, expected at most {table.within_s:g} s", None

    def _item(self, key: str) -> Iterator[Wrong]:
        value = self._table.values.get(key)
        writes = [o for o in self._history.by_item.get((self._table.source, key), ()) if o.is_write]
        makers = [write for write in writes if write.value == value]
        possible = [write for write in makers if not self._is_out(write)]
        holds = f"{key} holds {item_text(value)}"
        if value is not None and not possible:
            why = "which was never written" if not makers else f"but {describe(makers[0])} {_why_out(makers[0])}"
            yield f"{holds}, {why}", next(iter(makers), None)
            return
        replacing = [
            write for write in writes if value is not None and write.outcome == "ok" and write.observed == value
        ]
        made_by = min([max((write.ended_ns for write in possible), default=-1), *(w.ended_ns for w in replacing)])
        for write in reversed(writes):
            if write.value != value and self._is_in(write) and (write.invoked_ns > made_by or write in replacing):
                yield f"{holds}, but {describe(write)} came later and was acknowledged before the restore time", write
                return

    def _lists(self) -> Iterator[Wrong]:
        left = Counter((key, value) for key, values in self._table.lists.items() for value in values)
        for write in self.transactions:
            parts = [(key, value) for kind, key, value in steps_of(write) if kind == "append"]
            there = [part for part in parts if left[part]]
            left.subtract(there)
            if 0 < len(there) < len(parts):
                yield f"transaction {write.name} is partly applied: {len(there)} of {len(parts)} appends", write
            elif there and self._is_out(write):
                yield f"transaction {write.name} is there, but {_why_out(write)}", write
            elif parts and not there and self._is_in(write):
                yield f"transaction {write.name} is missing, but was acknowledged before the restore time", write
        for key, value in +left:
            yield f"{key} holds {value!r} more often than it was appended", None

    def _list_order(self) -> Iterator[Wrong]:
        """Report restored lists in which an append follows one that was sent only after it had been acknowledged."""
        appends: dict[tuple[str, str], list[Operation]] = {}
        for write in self.transactions:
            for kind, key, value in steps_of(write):
                if kind == "append":
                    appends.setdefault((key, value), []).append(write)
        for key, values in self._table.lists.items():
            latest_ns = -1
            for value in values:
                if len(writes := appends.get((key, value), [])) != 1:
                    continue  # it is not known which write this is
                if writes[0].ended_ns < latest_ns:
                    yield f"{key} has {value!r} behind an append that was sent later", writes[0]
                latest_ns = max(latest_ns, writes[0].invoked_ns)

    def _accounts(self) -> Iterator[Wrong]:
        gains = self._table.gains
        if total := sum(gains.values()):
            yield f"the accounts' total is off by {total}: a transfer is partly applied", None
        least, most = Counter[str](), Counter[str]()
        for write in self.transactions:
            for kind, key, amount in steps_of(write) if not self._is_out(write) else ():
                if kind == "add":
                    least[key] += amount if self._is_in(write) else min(amount, 0)
                    most[key] += amount if self._is_in(write) else max(amount, 0)
        for key in sorted({*gains, *least}):
            if not least[key] <= gains.get(key, 0) <= most[key]:
                yield f"{key} gained {gains.get(key, 0)}; transfers until then give {least[key]} to {most[key]}", None


def _why_out(write: Operation) -> str:
    return "was refused" if write.outcome == "fail" else "was sent after the restore time"


CHECK = Check(
    check_run,
    title="Tables were restored correctly and in time",
    failure="a table was restored incorrectly or too slowly",
    proof="what was restored was exactly as of its restore time",
    validates="restored key",
)
