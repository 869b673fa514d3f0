"""MySQL and MariaDB, through PyMySQL."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Any, ClassVar

from blackstart import Node
from loadgen.clients.base import PING, TABLE, TIMEOUT_S, Container, Greeting, Login, Persistence
from loadgen.clients.sql import SqlClient

FLUSH = "innodb_flush_log_at_trx_commit"


class MySQL(SqlClient):
    name = "mysql"
    driver = "pymysql"
    extra = "mysql"
    defaults: ClassVar = {"port": "3306", "user": "root", "database": ""}
    images = "mysql|mysql-server|mariadb|percona|percona-server"
    greeting = Greeting(PING, rb"..\0\0(\n\d+\.\d|\xff)")
    programs = "mysqld|mariadbd"
    safe_arguments = ("--innodb-flush-log-at-trx-commit=1",)
    safe_values: ClassVar = {FLUSH: "1"}
    disk_retry_s = 60.0

    on_conflict = "ON DUPLICATE KEY UPDATE"
    current_schema = "database()"
    identify = "SELECT concat('database ', database(), if(version() LIKE '%Maria%', ' of ', ' of MySQL '), version())"
    levels = ("read uncommitted", "read committed", "repeatable read", "serializable")
    set_level = "SET SESSION TRANSACTION ISOLATION LEVEL"
    set_timeouts = "SET SESSION innodb_lock_wait_timeout = 1"
    table_options = " ENGINE = InnoDB"

    @classmethod
    def logins(cls, container: Container) -> Iterator[Login]:
        prefixes = ("MARIADB", "MYSQL")
        yield Login(password=container.first(prefixes, "ROOT_PASSWORD"))
        user = container.first(prefixes, "USER")
        yield Login(user, container.first(prefixes, "PASSWORD"), container.first(prefixes, "DATABASE"))

    @classmethod
    def connect(cls, database: str, timeout_s: int, **options: Any) -> Any:
        import pymysql

        password = options.get("password", os.environ.get("MYSQL_PWD", ""))
        options["password"] = password.encode()  # the driver would encode it as Latin-1
        options.setdefault("connect_timeout", timeout_s)
        return pymysql.connect(database=database or None, autocommit=True, read_timeout=timeout_s, **options)

    @classmethod
    def is_conflict(cls, error: Any) -> bool:
        return error.args[0] in (1020, 1205, 1213)  # the row has changed, lock timeout, deadlock

    def open(self, node: Node) -> None:
        self.connection = self.connect(
            "", TIMEOUT_S, host=node.address, port=self.port, user=self.setting("user"), password=self.password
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
