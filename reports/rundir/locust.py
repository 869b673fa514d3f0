"""``locust.json``: Locust's own statistics of the locustfile that a playbook played on our database."""

from __future__ import annotations

import msgspec

TABLE = "(locust)"
"""The ``table`` of that locustfile's requests in a history. The table that a request names comes after it."""


def table_for(named: str) -> str:
    """The ``table`` in a history for a request that names this one, or none."""
    return f"{TABLE} {named}".rstrip()


def is_its_table(table: str) -> bool:
    return table.startswith(TABLE)


def named_in(table: str) -> str:
    """The table that an operation of a history is about; empty if a locustfile has not said."""
    return table.removeprefix(TABLE).lstrip()


class TaskStatistics(msgspec.Struct, frozen=True, kw_only=True):
    """One row of Locust's statistics: the requests that a locustfile reported under one name and method."""

    name: str
    method: str
    requests: int
    failures: int
    median_ms: float
    p99_ms: float
    max_ms: float
    average_bytes: float


class Trouble(msgspec.Struct, frozen=True):
    """An error of requests or an exception of tasks, and how often it occurred."""

    text: str
    count: int


class LocustStatistics(msgspec.Struct, frozen=True, kw_only=True):
    """The master's totals so far. It is rewritten while the locustfile runs."""

    schema: int = 1
    seconds: float = 0.0
    workers: int = 0
    peak_users: int = 0
    finished_tasks: int = 0
    """Those that raised no exception."""
    tasks: list[TaskStatistics] = []
    errors: list[Trouble] = []
    exceptions: list[Trouble] = []
    """As the errors, the most frequent first."""
