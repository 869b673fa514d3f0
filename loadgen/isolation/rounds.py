"""Runs random list-append transactions in rounds, and records them as a history and as SQL.

In each round two or three short transactions race on two new rows, and a last one reads both. So every anomaly lies
within one round, and its example starts from empty lists.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from random import Random
from typing import NamedTuple

from blackstart._shared.command_line.broken_pipe import deferred_signals
from blackstart.errors import BlackstartError, Deviation
from blackstart.history import Call
from loadgen.isolation.database import Conflict, Database, Session

ROUNDS = 300
SECONDS_MAX = 10
"""For one isolation level."""
SESSIONS = 3
_ROLLBACKS = 0.1
"""The share of transactions that roll back, so that there are aborted writes to be read."""
_PAUSE_S_MAX = 0.001
"""Before each statement, so that transactions interleave however fast the server is."""


class Statement(NamedTuple):
    """One SQL statement of a transaction, with its time."""

    at_ns: int
    """When it was answered, since it may have waited for a lock; if it releases the locks, when it was sent."""
    transaction: str
    text: str


class Transaction(NamedTuple):
    """A transaction that has run: its call in the history, and its SQL statements."""

    call: Call
    statements: list[Statement]


@contextmanager
def scratch_table(database: Database, table: str) -> Iterator[None]:
    columns = "id integer PRIMARY KEY, list text NOT NULL"
    with ExitStack() as stack:
        with deferred_signals() as received:  # or nobody would know whether the table was made
            _run(database, f"CREATE TABLE {table} ({columns}){database.dialect.table_options}")
            stack.callback(_drop, database, table)
        if received:
            raise KeyboardInterrupt
        yield


def _drop(database: Database, table: str) -> None:
    try:
        _run(database, f"DROP TABLE {table}")
    except BlackstartError as error:
        raise Deviation(error.message, hint=f"The table is left behind. Remove it: DROP TABLE {table}") from None


def _run(database: Database, statement: str) -> None:
    with database.session() as execute:
        execute(statement)


def run_rounds(database: Database, table: str, level: str) -> list[Transaction]:
    """Run transactions at one isolation level, and return them in order of invocation."""
    rng, deadline = Random(0), time.monotonic() + SECONDS_MAX
    done: list[Transaction] = []
    with ExitStack() as stack:
        sessions = [stack.enter_context(database.session()) for _ in range(SESSIONS)]
        threads = stack.enter_context(ThreadPoolExecutor(SESSIONS))
        sessions[0](f"DELETE FROM {table}")
        sessions[0](f"INSERT INTO {table} VALUES " + ", ".join(f"({key}, '')" for key in range(2 * ROUNDS)))
        for execute in sessions:
            execute(database.dialect.set_timeouts)
            execute(f"{database.dialect.set_level} {level}")
        for number in range(ROUNDS):
            keys, racing = (2 * number, 2 * number + 1), []
            for process in range(rng.randint(2, SESSIONS)):
                values = range(3 * process + 1, 3 * process + 1 + rng.randint(2, 3))
                steps = [(rng.choice(["r", "append"]), rng.choice(keys), value) for value in values]
                call = Call(len(done) + process, 0, process, "txn", steps, 0)
                racing.append(threads.submit(_transact, sessions[process], table, call, rng.random() > _ROLLBACKS))
            done += [future.result() for future in racing]
            last = Call(len(done), 0, 0, "txn", [("r", key, None) for key in keys], 0)
            done.append(_transact(sessions[0], table, last, commit=True))
            if time.monotonic() > deadline:
                break
    return sorted(done, key=lambda transaction: transaction.call.invoked_ns)


def _transact(execute: Session, table: str, call: Call, commit: bool) -> Transaction:
    """Run the steps of a call, and complete it with what they read, its outcome and its times."""
    rng, statements = Random(call.index), []

    def run(text: str) -> str:
        time.sleep(rng.uniform(0, _PAUSE_S_MAX))
        sent_ns = time.perf_counter_ns()
        result = execute(text)
        at_ns = sent_ns if text in ("COMMIT", "ROLLBACK") else time.perf_counter_ns()
        comment = "" if result is None else f"  -- {result!r}"
        statements.append(Statement(at_ns, call.name, f"{text};{comment}"))
        return result or ""

    call.invoked_ns = time.perf_counter_ns()
    try:
        run("BEGIN")
        for place, (kind, key, value) in enumerate(call.value):
            if kind == "append":
                run(f"UPDATE {table} SET list = concat(list, '{value}') WHERE id = {key}")
            else:  # each value is one digit
                call.value[place] = (kind, key, tuple(map(int, run(f"SELECT list FROM {table} WHERE id = {key}"))))
        run("COMMIT" if commit else "ROLLBACK")
    except Conflict:
        commit = False
        run("ROLLBACK")
    call.outcome, call.ended_ns = "ok" if commit else "fail", time.perf_counter_ns()
    return Transaction(call, statements)
