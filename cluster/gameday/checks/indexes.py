"""Indexes: once all is quiet, every secondary index holds exactly the projection of its table's items.

The expected rows are recomputed from the items, in the plainest way, with no code of the database's own. An item
that should be in an index and is not, one that should not be there, one with other contents, and two rows of one item
are told apart; the first of each index, by the item's key, is named.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Sequence
from typing import Any

from blackstart._shared.phrases import counted
from cluster.gameday.checks.replicas_agree import LOAD_TABLE
from reports.judges.checkers.evidence import FINDINGS_MAX, Check, History
from reports.rundir import CheckResult, Finding, IndexDump, IndexRows, RunDir, TableDump, read_events
from reports.rundir.events import events_of
from reports.rundir.vocabulary.game_days import NoteEvent

NAME = "indexes"
INDEXED_PROFILE = "indexed"
CREATED_WITH_TABLE, ADDED = ("own-group", "by-group", "by-value"), "later"
"""The indexes of that profile, in every release so far."""
ADDED_NOTE = "a global index is being added to the load's table"
"""The only record that :data:`ADDED` was created: a short run ends before that."""

HASH_BYTES_MAX, SORT_BYTES_MAX = 2048, 1024

Item = dict[str, Any]
Key = tuple[str, ...]


def check_run(run: RunDir, history: History) -> CheckResult:
    plan = run.read_plan()
    if plan.load.profile != INDEXED_PROFILE:
        result = check(run.read_index_rows())
        locust = run.read_locust()
        if locust and locust.found_in_indexes and not result.looked_at and result.result in ("ok", "skipped"):
            return CheckResult(name=NAME, result="unknown", why="the locustfile's indexes have rows, but none was read")
        return result
    added = any(event.get("text") == ADDED_NOTE for event in events_of(NoteEvent, read_events(run.events)[0]))
    return check(run.read_index_rows(), planned=(*CREATED_WITH_TABLE, ADDED) if added else CREATED_WITH_TABLE)


def check(rows: IndexRows | None, *, planned: Sequence[str] = ()) -> CheckResult:
    """Check that every secondary index in ``indexes.json`` holds exactly the projection of its table's items.
    ``planned`` names the indexes of the load's table; if there are any, a missing dump makes the result unknown."""
    if rows is not None and rows.error:
        return CheckResult(name=NAME, result="unknown", why=f"the indexes could not be read: {rows.error}")
    if rows is None or not rows.tables:
        if planned:
            return CheckResult(name=NAME, result="unknown", why="the load's table has indexes, but none was read")
        return CheckResult(name=NAME, result="skipped", why="no table of this run has a secondary index")
    findings: list[Finding] = []
    doubts: list[str] = []
    looked_at = 0
    for table in rows.tables:
        if table.error:
            doubts.append(f"table {table.name}: {table.error}")
            continue
        if not table.indexes or (planned and not table.items):
            doubts.append(f"table {table.name}: no {'item' if table.indexes else 'index'} was read")
        if len({_key(table, item) for item in table.items}) < len(table.items):
            doubts.append(f"table {table.name}: an item was read twice")
        if table.waiting:
            changes = counted(table.waiting, "index change was", "index changes were")
            doubts.append(f"table {table.name}: {changes} still pending after the quiesce phase")
        for index in table.indexes:
            looked_at += len(index.items)
            if index.error:
                doubts.append(f"index {table.name}/{index.name}: {index.error}")
            else:
                findings += _compare(table, index)
    read = {index.name for table in rows.tables if table.name == LOAD_TABLE for index in table.indexes}
    doubts += [f"index {LOAD_TABLE}/{name} was not read" for name in planned if name not in read]
    if findings:
        why = f"{counted(len(findings), 'item is', 'items are')} wrong in an index: {findings[0]['what']}"
        return CheckResult(
            name=NAME, result="failed", looked_at=looked_at, findings=findings[:FINDINGS_MAX], found=len(findings),
            why=why,
        )  # fmt: skip
    if doubts:
        return CheckResult(name=NAME, result="unknown", looked_at=looked_at, why="; ".join(doubts[:3]))
    names = ", ".join(f"{table.name}/{index.name}" for table in rows.tables for index in table.indexes)
    why = f"{looked_at} rows of {names} match the tables' items"
    return CheckResult(name=NAME, result="ok", looked_at=looked_at, why=why)


def _compare(table: TableDump, index: IndexDump) -> list[Finding]:
    """Compare an index with its table and report missing, extra, duplicate or differing rows."""
    expected: dict[Key, Item] = {}
    for item in table.items:
        shown = _shown(table, index, item)
        if shown is not None:
            expected[_key(table, item)] = shown
    found: dict[Key, Item] = {}
    findings: list[Finding] = []
    for item in index.items:
        key = _key(table, item)
        if key in found:
            findings.append(_finding(table, index, key, "has two rows", found[key], item))
        found[key] = item
    for key in sorted(expected.keys() | found.keys()):
        wanted, got = expected.get(key), found.get(key)
        if got is None:
            findings.append(_finding(table, index, key, "is missing", wanted, got))
        elif wanted is None:
            findings.append(_finding(table, index, key, "should not be there", wanted, got))
        elif wanted != got:
            names = sorted(name for name in wanted.keys() | got.keys() if wanted.get(name) != got.get(name))
            findings.append(_finding(table, index, key, f"differs in {', '.join(names[:3])}", wanted, got))
    return findings


def _shown(table: TableDump, index: IndexDump, item: Item) -> Item | None:
    """The item's projection into the index; None if it is not indexed."""
    for names, limit in ((index.hash, HASH_BYTES_MAX), (index.sort, SORT_BYTES_MAX)):
        size = 0
        for name in names:
            kind = table.types[name]
            text = item.get(name, {}).get(kind)
            if not text:
                return None
            size += {"S": len(text.encode()), "B": len(b64decode(text)) if kind == "B" else 0, "N": 0}[kind]
        if size > limit:
            return None
    if index.projection == "ALL":
        return item
    names = [*table.key, *index.hash, *index.sort, *(index.include if index.projection == "INCLUDE" else [])]
    return {name: item[name] for name in names if name in item}


def _key(table: TableDump, item: Item) -> Key:
    return tuple(str(next(iter(item[name].values()))) if name in item else "?" for name in table.key)


def _finding(table: TableDump, index: IndexDump, key: Key, how: str, wanted: Item | None, got: Item | None) -> Finding:
    name = f"{table.name}/{index.name}"
    return {
        "what": f"in index {name}, item {', '.join(key)} {how}",
        "table": table.name,
        "index": index.name,
        "key": list(key),
        "expected": wanted,
        "found": got,
    }


CHECK = Check(
    check_run,
    title="Indexes match their tables",
    failure="indexes do not match their tables",
    validates="index row",
)
