"""PostgreSQL, through psycopg."""

from __future__ import annotations

from typing import ClassVar

import psycopg

from blackstart import Node
from loadgen.clients.base import TIMEOUT_S, Persistence
from loadgen.clients.sql import SqlClient


class PostgreSQL(SqlClient):
    defaults: ClassVar = {"port": "5432", "user": "postgres", "database": "postgres"}
    on_conflict, current_schema = "ON CONFLICT (k) DO UPDATE SET", "current_schema()"

    def open(self, node: Node) -> None:
        self.connection = psycopg.connect(
            host=node.address,
            hostaddr=node.address,  # or PGHOSTADDR could name another server
            port=self.port,
            user=self.setting("user"),
            password=self.password,
            dbname=self.setting("database"),
            connect_timeout=TIMEOUT_S,
            autocommit=True,
            cursor_factory=psycopg.ClientCursor,  # no prepared statements, which poolers lose
        )
        self.create_table()

    def persistence(self) -> Persistence:
        found = dict(self.execute("SELECT name, setting FROM pg_settings").fetchall())
        unsafe = tuple(f"{name}=off" for name in ("synchronous_commit", "fsync") if found.get(name) == "off")
        return Persistence(found.get("data_directory", ""), unsafe)

    def sync_every_write(self) -> None:
        self.execute("ALTER ROLE current_user SET synchronous_commit = on")
