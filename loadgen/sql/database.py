"""Connections to a SQL database that a URL names. No message made here contains the URL or its password."""

from __future__ import annotations

import importlib
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from typing import Any, ClassVar
from urllib.parse import SplitResult, parse_qsl, unquote, urlsplit

from blackstart.errors import Deviation, InputError

TIMEOUT_S = 10
_FORM = "Write postgresql://USER@HOST:PORT/DATABASE or mysql://..., and percent-encode any of @ / ? # in a password."

Session = Callable[[str], Any]
"""Runs a statement and returns the first value of its result, if any."""


class Conflict(Deviation):
    """The database refused a statement because of a concurrent transaction."""


class Database(ABC):
    extra: ClassVar[str]
    module: ClassVar[str]
    levels: ClassVar[tuple[str, ...]]
    identify: ClassVar[str]
    set_level: ClassVar[str]
    set_timeouts: ClassVar[str]
    table_options: ClassVar[str] = ""

    def __init__(self, url: SplitResult) -> None:
        parts = {"host": url.hostname, "user": url.username, "password": url.password}
        self.options: dict[str, Any] = {name: unquote(part) for name, part in parts.items() if part}
        self.options |= {"port": url.port, "connect_timeout": TIMEOUT_S, **dict(parse_qsl(url.query))}
        self.name = unquote(url.path.removeprefix("/"))
        try:
            self.driver = importlib.import_module(self.module)
        except ImportError:
            hint = f"Install it: pip install 'blackstart[{self.extra}]'"
            raise InputError(f"the driver {self.module} is missing", hint=hint) from None

    @abstractmethod
    def _connect(self) -> Any: ...

    @abstractmethod
    def _is_conflict(self, error: Any) -> bool: ...

    def describe(self) -> str:
        """Name the database, its address and the server's version, without changing anything."""
        address = ":".join(str(self.options[part]) for part in ("host", "port") if self.options.get(part))
        with self.session() as execute:
            return f"{execute(self.identify)} at {address or 'the default address'}"

    @contextmanager
    def session(self) -> Iterator[Session]:
        def execute(statement: str) -> Any:
            try:
                cursor.execute(statement)
                row = cursor.description and cursor.fetchone()
            except self.driver.Error as error:
                refusal = Conflict if self._is_conflict(error) else Deviation
                raise refusal(f"the database refused '{statement[:100]}': {self._redacted(error)}") from None
            return row[0] if row else None

        try:
            connection = self._connect()
        except (self.driver.Error, OSError, TypeError, ValueError) as error:
            hint = "Check the URL. A password can also be given in PGPASSWORD or MYSQL_PWD."
            raise InputError(f"cannot connect: {self._redacted(error)}", hint=hint) from None
        with closing(connection):
            cursor = connection.cursor()
            yield execute

    def _redacted(self, error: Exception) -> str:
        text, password = str(error).strip(), self.options.get("password")
        return text.replace(password, "***") if password else text


class PostgreSQL(Database):
    extra, module = "postgresql", "psycopg"
    levels = ("read committed", "repeatable read", "serializable")  # its read uncommitted is read committed
    identify = "SELECT concat('database ', current_database(), ' of PostgreSQL ', current_setting('server_version'))"
    set_level = "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL"
    # It looks for a deadlock only after a second, and only a superuser may change that.
    set_timeouts = f"SET lock_timeout = '100ms'; SET statement_timeout = '{TIMEOUT_S}s'"

    def _connect(self) -> Any:
        return self.driver.connect(dbname=self.name, autocommit=True, prepare_threshold=None, **self.options)

    def _is_conflict(self, error: Any) -> bool:
        # Serialization failure, deadlock, and a lock timeout, which a race can turn into a cancellation.
        return error.sqlstate in ("40001", "40P01", "55P03", "57014")


class MySQL(Database):
    extra, module = "mysql", "pymysql"
    levels = ("read uncommitted", "read committed", "repeatable read", "serializable")
    identify = "SELECT concat('database ', database(), if(version() LIKE '%Maria%', ' of ', ' of MySQL '), version())"
    set_level = "SET SESSION TRANSACTION ISOLATION LEVEL"
    set_timeouts = "SET SESSION innodb_lock_wait_timeout = 1"
    table_options = " ENGINE = InnoDB"

    def _connect(self) -> Any:
        password = self.options.get("password", os.environ.get("MYSQL_PWD", ""))
        options = self.options | {"password": password.encode()}  # the driver would encode it as Latin-1
        return self.driver.connect(database=self.name, autocommit=True, read_timeout=TIMEOUT_S, **options)

    def _is_conflict(self, error: Any) -> bool:
        return error.args[0] in (1020, 1205, 1213)  # the row has changed, lock timeout, deadlock


def database_at(url: str) -> Database:
    """Raises :class:`InputError` if the URL is malformed or its driver is missing."""
    kinds: dict[str, type[Database]] = {
        "postgresql": PostgreSQL,
        "postgres": PostgreSQL,
        "mysql": MySQL,
        "mariadb": MySQL,
    }
    try:
        parts = urlsplit(url)
        # With an @ after the host, part of a password would be taken for an address or a name, and be shown.
        if parts.scheme in kinds and parts.path.strip("/") and "@" not in parts.path + parts.query + parts.fragment:
            return kinds[parts.scheme](parts)
    except ValueError:  # its text would quote the URL
        pass
    raise InputError("the URL does not name a PostgreSQL, MySQL or MariaDB database", hint=_FORM)
