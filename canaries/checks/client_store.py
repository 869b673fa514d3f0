"""A data store that a canary writes to through a shipped client or a plug-in.

Clients cannot delete, so the canary has a bounded set of keys, and overwrites those that it is done with.
"""

from __future__ import annotations

import itertools
import secrets
import threading
from collections.abc import Callable
from typing import Final

from blackstart._shared.masking.values import with_names
from blackstart.client import BadClient, Invocation, Node
from blackstart.workload import WorkloadSettings
from canaries.checks.admission import Admission
from canaries.checks.orders import Context, Writing
from canaries.checks.probing import Failure
from canaries.checks.store import Store
from canaries.checks.write_log import Write, WriteLog
from loadgen.clients import SHIPPED
from loadgen.plugin import ClientThread, load_client
from reports.judges.checkers.workloads.registry import DEFAULT, workload_named

KEY_PREFIX: Final = "blackstart-canary-"


class ClientOrders(Writing, frozen=True, kw_only=True):
    """The orders for a data store that the canary writes to through a client."""

    client: str
    settings: dict[str, str] = {}
    password: str | None = None

    def start(self, context: Context) -> Callable[[], None]:
        return Admission(self, context).round

    def store(self, write_log: WriteLog, limit_s: float) -> ClientStore:
        return ClientStore(self, write_log, limit_s)


class ClientStore(Store):
    """A data store that a canary writes to and reads through a shipped client or a plug-in.

    ``limit_s`` covers an operation with its connection. Raises :class:`BadClient`.
    """

    reuses_keys = True

    def __init__(self, orders: ClientOrders, write_log: WriteLog, limit_s: float) -> None:
        workload = workload_named(SHIPPED[orders.client].workload if orders.client in SHIPPED else DEFAULT)
        self.reads_consume = workload.reads_consume
        self._kind = load_client(orders.client, workload.functions, orders.settings)
        if orders.password is not None:
            self._kind = type(self._kind.__name__, (self._kind,), {"password": orders.password})
        self._workload = workload(WorkloadSettings())
        self._node = Node(orders.name, orders.host, orders.name, "")
        self._secrets = {"PASSWORD": orders.password or ""}
        self._write_log = write_log
        self._timeout_s = limit_s / 2
        self._lock = threading.Lock()
        self._idle: list[ClientThread] = []

    def prove(self) -> None:
        write = self.new_write()
        self.write(write)
        if not self.holds(write):
            raise Failure("wrong", "a read does not show the value that was just written")

    def new_write(self) -> Write:
        held = {write.key for write in self._write_log.writes()}
        keys = (f"{KEY_PREFIX}{self._write_log.facts.id}-{number}" for number in itertools.count())
        return Write(value=secrets.token_hex(8), key=next(key for key in keys if key not in held))

    def write(self, write: Write) -> None:
        self._perform(Invocation("enqueue" if self.reads_consume else "write", write.key, write.value))

    def holds(self, write: Write) -> bool:
        if not self.reads_consume:
            return self._perform(Invocation("read", write.key)) == write.value
        # Before it may lie the message of a write that was never acknowledged.
        return write.value in iter(lambda: self._perform(Invocation("dequeue", write.key)), None)

    def _perform(self, invocation: Invocation) -> object:
        with self._lock:
            connection = self._idle.pop() if self._idle else None
        if connection is None:
            connection = ClientThread(self._kind, self._workload, lambda: self._node, self._timeout_s)
        try:
            completion = connection.perform(invocation)
        except BadClient as error:
            connection.close()
            raise Failure("wrong", str(error)) from None
        self._release(connection)
        if completion.outcome != "ok":
            raise Failure(completion.outcome, with_names(str(completion.error), self._secrets))
        return completion.result

    def _release(self, connection: ClientThread) -> None:
        """Keep one connection open. A spare one could be dropped while it is idle, and would then fail a probe."""
        with self._lock:
            if self._idle:
                self._idle[-1].close()  # it stays in the list, since it counts its calls that still hang
            self._idle.append(connection)
