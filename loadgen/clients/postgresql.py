"""The built-in load client for PostgreSQL, through psycopg."""

from __future__ import annotations

import socket
import struct
from collections.abc import Callable, Iterator, Sequence
from typing import Any, ClassVar

from blackstart import Node
from loadgen.clients.base import TIMEOUT_S, Container, Greeting, Login, Persistence, Volatile
from loadgen.clients.sql import SqlClient

SSL_REQUEST = struct.pack("!II", 8, 80877103)
REFUSALS = {
    "25006",  # the server is read-only
    "40001",  # serialization failure
    "40P01",  # deadlock
    "42501",  # no privilege
    "42P01",  # no such table
    "55P03",  # lock timeout
}
UNLOGGED_TABLES = """SELECT concat(current_database(), '.', oid::regclass) FROM pg_class
    WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY 1"""
ASYNCHRONOUS_LOGINS = """SELECT concat(coalesce('role ' || rolname, 'all roles'), ' in database ' || datname)
    FROM pg_db_role_setting
    LEFT JOIN pg_roles ON pg_roles.oid = setrole
    LEFT JOIN pg_database ON pg_database.oid = setdatabase
    CROSS JOIN unnest(setconfig) AS setting
    WHERE setting ~* '^synchronous_commit=(off|false|no|0)$' ORDER BY 1"""


class PostgreSQL(SqlClient):
    """The shipped client for PostgreSQL."""

    name = "postgres"
    driver = "psycopg"
    extra = "postgresql"
    defaults: ClassVar = {"port": "5432", "user": "postgres", "database": "postgres"}
    images = "postgres|postgresql|postgis|pgvector|pgvecto-rs|timescaledb(-ha)?|pgautoupgrade"
    greeting = Greeting(SSL_REQUEST, rb"[SN]\Z")
    programs = "postgres"
    safe_arguments = ("-c", "synchronous_commit=on", "-c", "fsync=on")
    can_have_volatile_objects = True

    on_conflict = "ON CONFLICT (k) DO UPDATE SET"
    current_schema = "current_schema()"
    identify = "SELECT concat('database ', current_database(), ' of PostgreSQL ', current_setting('server_version'))"
    levels = ("read committed", "repeatable read", "serializable")  # its read uncommitted is read committed
    set_level = "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL"
    # It looks for a deadlock only after a second, and only a superuser may change that.
    set_timeouts = "SET lock_timeout = '100ms'; SET statement_timeout = '10s'"

    @classmethod
    def logins(cls, container: Container) -> Iterator[Login]:
        prefixes = ("POSTGRES", "POSTGRESQL")
        user = container.first(prefixes, "USER", "USERNAME")
        database = container.first(prefixes, "DB", "DATABASE") or user
        yield Login(user, container.first(prefixes, "PASSWORD"), database)

    @classmethod
    def connect(cls, database: str, timeout_s: int, **options: Any) -> Any:
        import psycopg

        options.setdefault("connect_timeout", timeout_s)
        # A client-side cursor prepares no statements, which poolers lose.
        return psycopg.connect(dbname=database, autocommit=True, cursor_factory=psycopg.ClientCursor, **options)

    @classmethod
    def is_conflict(cls, error: Any) -> bool:
        # Serialization failure, deadlock, and a lock timeout, which a race can turn into a cancellation.
        return error.sqlstate in ("40001", "40P01", "55P03", "57014")

    def open(self, node: Node) -> None:
        self._host = node.address
        self.connection = self._connect_to(self.setting("database"))
        self.create_table()

    def _connect_to(self, database: str) -> Any:
        found = socket.getaddrinfo(self._host, self.port, type=socket.SOCK_STREAM)
        _, _, _, _, (address, *_) = min(found, key=lambda entry: entry[0])  # IPv4 first
        return self.connect(
            database,
            TIMEOUT_S,
            host=self._host,
            hostaddr=address,  # or PGHOSTADDR could name another server
            port=self.port,
            user=self.setting("user"),
            password=self.password,
        )

    def is_refusal(self, error: Exception) -> bool:
        return getattr(error, "sqlstate", None) in REFUSALS

    def persistence(self) -> Persistence:
        found = dict(self.execute("SELECT name, setting FROM pg_settings").fetchall())
        unsafe = tuple(f"{name}=off" for name in ("synchronous_commit", "fsync") if found.get(name) == "off")
        return Persistence(found.get("data_directory", ""), unsafe)

    def volatile_objects(self, execute: Callable[[Sequence[str]], str]) -> Iterator[Volatile]:
        if logins := [name for (name,) in self.execute(ASYNCHRONOUS_LOGINS)]:
            remedy = "RESET it with ALTER ROLE or ALTER DATABASE"
            yield Volatile("logins with synchronous_commit=off", logins, remedy)
        tables = []
        databases = self.execute("SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1")
        for (database,) in databases:
            # Each database has a catalogue of its own.
            with self._connect_to(database) as connection:
                tables += [name for (name,) in connection.execute(UNLOGGED_TABLES)]
        if tables:
            yield Volatile("unlogged tables", tables, "use ALTER TABLE ... SET LOGGED")

    def sync_every_write(self) -> None:
        self.execute("ALTER ROLE current_user SET synchronous_commit = on")
