"""The built-in load client for MySQL and MariaDB, through PyMySQL."""

from __future__ import annotations

import os
import ssl
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from typing import Any, ClassVar

from blackstart import Node
from loadgen.clients.base import PING, TABLE, TIMEOUT_S, Container, Greeting, Login, Persistence, Volatile
from loadgen.clients.sql import SqlClient

FLUSH = "innodb_flush_log_at_trx_commit"
CONFLICTS = {
    1020,  # the row has changed
    1205,  # lock timeout
    1213,  # deadlock, or Galera's certification has failed
}
REFUSALS = {
    *CONFLICTS,
    1047,  # a node of Galera is not ready
    1142,  # no privilege
    1146,  # no such table
    1290,  # the server is read-only
    1792,  # the transaction is read-only
}
VOLATILE_ENGINES = ("MEMORY", "MyISAM", "ARCHIVE", "CSV")
TABLES_OF_ENGINE = """SELECT concat(table_schema, '.', table_name) FROM information_schema.tables
    WHERE engine = %s AND table_name != %s
    AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') ORDER BY 1"""
NO_TLS = 2026
_without_tls: set[tuple[str, int]] = set()


@cache
def _tls_context() -> ssl.SSLContext:
    """It verifies no certificate, like the driver's own, which takes 0.1 s to load the system's authorities."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


class MySQL(SqlClient):
    """The shipped client for MySQL and MariaDB."""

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
    can_have_volatile_objects = True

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
        return error.args[0] in CONFLICTS

    def open(self, node: Node) -> None:
        self.connection = self._connect_to(node.address)
        if not self.setting("database"):
            find = "SELECT 1 FROM information_schema.schemata WHERE schema_name = %s"
            self.create_once(
                lambda: bool(self.execute(find, TABLE).fetchone()), f"CREATE DATABASE IF NOT EXISTS {TABLE}"
            )
        self.connection.select_db(self.setting("database") or TABLE)
        self.create_table()

    def _connect_to(self, address: str) -> Any:
        """With TLS if the server offers it, as the driver does by default, but without a new context each time."""
        import pymysql

        login = {"host": address, "port": self.port, "user": self.setting("user"), "password": self.password}
        if (address, self.port) not in _without_tls:
            try:
                return self.connect("", TIMEOUT_S, ssl=_tls_context(), **login)
            except pymysql.OperationalError as error:
                if error.args[0] != NO_TLS:
                    raise
        _without_tls.discard((address, self.port))  # another server may get the address
        connection = self.connect("", TIMEOUT_S, ssl_disabled=True, **login)
        _without_tls.add((address, self.port))
        return connection

    def is_refusal(self, error: Exception) -> bool:
        import pymysql

        return isinstance(error, pymysql.Error) and bool(error.args) and error.args[0] in REFUSALS

    def persistence(self) -> Persistence:
        directory, flush = self.execute(f"SELECT @@datadir, @@{FLUSH}").fetchone()
        return Persistence(directory, (f"{FLUSH}={flush}",) if flush in (0, 2) else ())

    def volatile_objects(self, execute: Callable[[Sequence[str]], str]) -> Iterator[Volatile]:
        for engine in VOLATILE_ENGINES:
            if tables := [name for (name,) in self.execute(TABLES_OF_ENGINE, engine, TABLE)]:
                yield Volatile(f"{engine} tables", tables, "use ALTER TABLE ... ENGINE = InnoDB")

    def sync_every_write(self) -> None:
        self.execute(f"SET GLOBAL {FLUSH} = 1")
