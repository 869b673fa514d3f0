"""The faults ``held-lock`` and ``held-connections``: a new service takes from a database what the application needs.

It connects again whenever it is disconnected, and a restart of the project restarts it too.
"""

from __future__ import annotations

import re
import shlex
import time
from abc import abstractmethod
from typing import ClassVar

from pydantic import Field

from blackstart.change import Effect, Lease
from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from blackstart.options import Strict
from chaos.faults.changes.rollout import Rollout, escaped, services_of
from chaos.faults.changes.sql_stores import QueryFailed, Session, SqlStore, log_in
from chaos.machines.docker.compose import Document
from chaos.machines.redeployable import Redeployable

OF_THE_SERVER = ("image", "platform", "dns", "dns_search", "dns_opt", "logging", "cgroup_parent")
"""The settings that the client's service shares with the server's."""
BOOT_MARK = "/dev/.blackstart"
TAKING_S, POLL_S = 45.0, 0.5
CONNECTIONS_MAX = 1000
NEARLY_ALL = 0.9


class GreedyClientOptions(Strict):
    """Options of the faults ``held-lock`` and ``held-connections``: the database, and the name of its new client."""

    store: SqlStore = Field(description="the kind of server; mysql stands for MariaDB too")
    database: str | None = Field(default=None, min_length=1, description="by default, that in the server's variables")
    client: str = Field(default="reports", pattern=r"^[a-z][a-z0-9-]{0,30}$", description="the new service's name")


class GreedyClient(Rollout[GreedyClientOptions]):
    """Base class of the faults that add a service with a database's own command-line client."""

    example: ClassVar = {"store": "postgres"}
    disturbs = ()

    _session: Session

    @abstractmethod
    def script(self, session: Session, client: str) -> str:
        """What the service's shell runs. ``client`` is a command that reads statements."""

    @abstractmethod
    def holds(self, session: Session) -> str:
        """What the service is seen to hold; empty while it is not."""

    def change(self, document: Document, machine: Redeployable, spec: Spec) -> None:
        name, server = next(iter(services_of(document, machine, spec).items()))
        if self.options.client in document["services"]:
            raise FaultRefused(f"the project has a service {self.options.client}", hint="Name another with 'client'.")
        # By the service's name, as the new client will: a server may trust other logins on loopback.
        session = self._session = log_in(machine, name, self.options.store, self.options.database, host=name)
        script = self.script(session, shlex.join(session.argv()))
        document["services"][self.options.client] = {
            **{key: server[key] for key in OF_THE_SERVER if key in server},
            "entrypoint": ["sh", "-c", escaped(script)],
            "environment": {session.dialect.password_variable: escaped(session.password)},
            "networks": list(server["networks"]),
            "volumes": [mount for mount in server["volumes"] if mount["target"] == BOOT_MARK],
            "healthcheck": {"disable": True},
            "restart": "always",
            "stop_signal": "SIGKILL",
        }

    def verify(self, machine: Redeployable, spec: Spec, lease: Lease) -> Effect:
        deadline = time.monotonic() + TAKING_S
        while not (held := self.holds(self._session)):
            if time.monotonic() > deadline:
                return Effect("not-confirmed", f"{self.options.client} has not got it within {TAKING_S:g} s")
            machine.sleep(POLL_S)
        return Effect("confirmed", held)


def _staying(session: Session, client: str, first: str, pause_s: float) -> str:
    """A shell loop that keeps one connection open. Short sleeps let the server notice soon when it has gone."""
    statements = f"echo {shlex.quote(first)}; while echo {shlex.quote(session.dialect.sleep)}; do :; done"
    return f"while :; do {{ {statements}; }} | {client} >/dev/null; sleep {pause_s:g}; done"


class HeldLock(GreedyClient):
    """A new service locks all tables of the target's database against writes, and does so again when it reconnects."""

    name = "held-lock"
    takes = GreedyClientOptions
    verb = "had its tables locked by a new client"

    def script(self, session: Session, client: str) -> str:
        dialect = session.dialect
        tables = session.query(dialect.tables)
        if not tables:
            raise FaultRefused(f"its database '{session.database}' has no table", hint="Name another with 'database'.")
        lock = dialect.lock.format(tables=", ".join(map(dialect.locked_table.format, tables)))
        return _staying(session, client, lock, 0.2)

    def holds(self, session: Session) -> str:
        try:
            is_held = int(session.query(session.dialect.locks)[0]) > 0
        except QueryFailed:  # the application's waiting requests may have taken all connections
            is_held = False
        return "a client holds its locks" if is_held else ""


class HeldConnections(GreedyClient):
    """A new service takes all free connections of the target's server, and takes them again when it loses them."""

    name = "held-connections"
    takes = GreedyClientOptions
    verb = "had all its connections taken by a new client"

    _count = 0

    def script(self, session: Session, client: str) -> str:
        self._count = int(session.query(session.dialect.connections_max)[0])
        if self._count > CONNECTIONS_MAX:
            raise FaultRefused(f"the server allows {self._count:,} connections; the limit is {CONNECTIONS_MAX:,}")
        one = _staying(session, client, "", 1.0)
        return f"n=0; while [ $n -le {self._count} ]; do n=$((n + 1)); {one} & done; wait"

    def holds(self, session: Session) -> str:
        try:
            count = int(session.query(session.dialect.connections)[0])
        except QueryFailed as error:
            return error.message if re.search(session.dialect.no_connection_left, error.message) else ""
        return f"{count} of {self._count} connections are taken" if count >= NEARLY_ALL * self._count else ""
