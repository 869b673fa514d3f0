"""The base of the clients of SQL databases: their dialect, and registers and lists in one table."""

from __future__ import annotations

import threading
from abc import abstractmethod
from collections.abc import Callable
from typing import Any, ClassVar

from loadgen.clients.base import TABLE, StoreClient

CREATION_S = 1.0
_creating = threading.Lock()


class SqlClient(StoreClient):
    """The base class of the shipped clients for SQL databases.

    Its class attributes are the dialect, which ``blackstart isolation`` uses too.
    """

    has_table = True
    connection: Any
    on_conflict: ClassVar[str]
    current_schema: ClassVar[str]
    identify: ClassVar[str]
    """A query for the database's name and the server's version."""
    levels: ClassVar[tuple[str, ...]]
    """The isolation levels that differ, the weakest first."""
    set_level: ClassVar[str]
    set_timeouts: ClassVar[str]
    """Makes a statement that waits for a lock fail soon."""
    table_options: ClassVar[str] = ""

    @classmethod
    @abstractmethod
    def connect(cls, database: str, timeout_s: int, **options: Any) -> Any:
        """A connection that commits each statement. ``options`` are the driver's, such as ``host`` and ``user``."""

    @classmethod
    @abstractmethod
    def is_conflict(cls, error: Any) -> bool:
        """Whether an error of the driver means that a concurrent transaction was in the way."""

    def close(self) -> None:
        self.connection.close()

    def execute(self, statement: str, *values: str) -> Any:
        cursor = self.connection.cursor()
        cursor.execute(statement, values)
        return cursor

    def create_table(self) -> None:
        # A standby refuses even CREATE TABLE IF NOT EXISTS, and a cluster replicates it.
        find = f"SELECT 1 FROM information_schema.tables WHERE table_schema = {self.current_schema} AND table_name = %s"
        self.create_once(
            lambda: bool(self.execute(find, TABLE).fetchone()),
            f"CREATE TABLE IF NOT EXISTS {TABLE} (k varchar(190) PRIMARY KEY, v text)",
        )

    def create_once(self, exists: Callable[[], bool], statement: str) -> None:
        """Run a statement unless what it creates exists. Of the users who connect at the same time, one runs it."""
        if exists():
            return
        # Not for ever: the server of the user who has the lock may hang.
        has_lock = _creating.acquire(timeout=CREATION_S)
        try:
            if not exists():
                self.execute(statement)
        finally:
            if has_lock:
                _creating.release()

    def read(self, key: str) -> str | None:
        row = self.execute(f"SELECT v FROM {TABLE} WHERE k = %s", key).fetchone()
        return row[0] if row else None

    def write(self, key: str, value: str) -> None:
        self._upsert(key, value, "%s")

    def append(self, key: str, value: str) -> None:
        self._upsert(key, value, f"concat({TABLE}.v, %s)")

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        return bool(self.execute(f"UPDATE {TABLE} SET v = %s WHERE k = %s AND v = %s", value, key, expected).rowcount)

    def _upsert(self, key: str, value: str, update: str) -> None:
        self.execute(f"INSERT INTO {TABLE} VALUES (%s, %s) {self.on_conflict} v = {update}", key, value, value)
