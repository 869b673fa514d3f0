"""MySQL and MariaDB, through PyMySQL."""

from __future__ import annotations

from typing import ClassVar

import pymysql

from blackstart import Node
from loadgen.clients.base import TABLE, TIMEOUT_S, Persistence
from loadgen.clients.sql import SqlClient

FLUSH = "innodb_flush_log_at_trx_commit"


class MySQL(SqlClient):
    defaults: ClassVar = {"port": "3306", "user": "root", "database": ""}
    on_conflict, current_schema = "ON DUPLICATE KEY UPDATE", "database()"

    def open(self, node: Node) -> None:
        self.connection = pymysql.connect(
            host=node.address,
            port=self.port,
            user=self.setting("user"),
            password=self.password.encode(),  # the driver would encode it as Latin-1
            connect_timeout=TIMEOUT_S,
            read_timeout=TIMEOUT_S,
            autocommit=True,
        )
        if not self.setting("database"):
            self.execute(f"CREATE DATABASE IF NOT EXISTS {TABLE}")
        self.connection.select_db(self.setting("database") or TABLE)
        self.create_table()

    def persistence(self) -> Persistence:
        directory, flush = self.execute(f"SELECT @@datadir, @@{FLUSH}").fetchone()
        return Persistence(directory, (f"{FLUSH}={flush}",) if flush in (0, 2) else ())

    def sync_every_write(self) -> None:
        self.execute(f"SET GLOBAL {FLUSH} = 1")
