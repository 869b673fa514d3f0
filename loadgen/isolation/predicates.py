"""Runs scripted pairs of SQL transactions that provoke two isolation anomalies: phantoms and vanishing transactions.

The list-append workload, which reads lists by key, cannot show these.

One thread plays both sessions. A statement that waits for the other's lock runs into the lock timeout, which counts
like any other refusal: the database has prevented the anomaly.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from typing import NamedTuple

from blackstart.history import Level
from loadgen.isolation.database import Conflict, Database, Session


class Line(NamedTuple):
    """One SQL statement of a script that provokes an isolation anomaly, run in session 1 or 2.

    The anomaly has happened if each line that ``shows`` something returns that.
    """

    session: int
    statement: str
    shows: object = None


class Script(NamedTuple):
    """The interleaved statements of two sessions that try to provoke one anomaly."""

    anomaly: str
    what: str
    refutes: Level
    """The weakest level that forbids it."""
    lines: Sequence[Line]


COUNT_NEW = "SELECT count(*) FROM {table} WHERE list LIKE 'new%'"
INSERT_NEW = "INSERT INTO {table} VALUES (3, 'new')"
SCRIPTS = (
    Script(
        "PMP",
        "T1 asks twice for the rows that match a predicate, and only the second time sees the one that T2 has inserted",
        Level.SNAPSHOT_ISOLATION,
        [Line(1, COUNT_NEW, 0), Line(2, INSERT_NEW), Line(2, "COMMIT"), Line(1, COUNT_NEW, 1), Line(1, "COMMIT")],
    ),
    Script(
        "PMP",
        "T1 finds no row that matches a predicate, and then updates one that does, which T2 has inserted",
        Level.SNAPSHOT_ISOLATION,
        [
            Line(1, COUNT_NEW, 0),
            Line(2, INSERT_NEW),
            Line(2, "COMMIT"),
            Line(1, "UPDATE {table} SET list = 'changed' WHERE list LIKE 'new%'"),
            Line(1, "SELECT count(*) FROM {table} WHERE list = 'changed'", 1),
            Line(1, "COMMIT"),
        ],
    ),
    Script(
        "G2",
        "T1 and T2 each find no row that matches a predicate, and each inserts one",
        Level.SERIALIZABLE,
        [
            Line(1, COUNT_NEW, 0),
            Line(2, COUNT_NEW, 0),
            Line(1, INSERT_NEW),
            Line(2, "INSERT INTO {table} VALUES (4, 'newer')"),
            Line(1, "COMMIT"),
            Line(2, "COMMIT"),
        ],
    ),
    Script(
        "OTV",
        "T1 sees T2's write of one row, and then misses its write of another",
        Level.SNAPSHOT_ISOLATION,
        [
            Line(2, "UPDATE {table} SET list = 'new' WHERE id = 1"),
            Line(1, "SELECT list FROM {table} WHERE id = 1", "new"),
            Line(1, "SELECT list FROM {table} WHERE id = 2", "old"),
            Line(2, "UPDATE {table} SET list = 'new' WHERE id = 2"),
            Line(2, "COMMIT"),
            Line(1, "COMMIT"),
        ],
    ),
)


def run_scripts(database: Database, table: str, level: str) -> Iterator[tuple[Script, list[str]]]:
    """Yield each script that shows its anomaly at an isolation level, with its SQL."""
    with ExitStack() as stack:
        sessions = [stack.enter_context(database.session()) for _ in range(2)]
        for execute in sessions:
            execute(database.dialect.set_timeouts)
            execute(f"{database.dialect.set_level} {level}")
        for script in SCRIPTS:
            sessions[0](f"DELETE FROM {table}")
            sessions[0](f"INSERT INTO {table} VALUES (1, 'old'), (2, 'old')")
            sql = _play(script, sessions, table)
            for execute in sessions:
                execute("ROLLBACK")
            if sql:
                yield script, sql


def _play(script: Script, sessions: Sequence[Session], table: str) -> list[str]:
    """The statements with their results; empty if the anomaly was prevented."""
    sql = []
    for line in (Line(1, "BEGIN"), Line(2, "BEGIN"), *script.lines):
        statement = line.statement.format(table=table)
        try:
            result = sessions[line.session - 1](statement)
        except Conflict:
            return []
        if line.shows is not None and result != line.shows:
            return []
        comment = "" if result is None else f"  -- {result!r}"
        sql.append(f"/* T{line.session} */ {statement};{comment}")
    return sql
