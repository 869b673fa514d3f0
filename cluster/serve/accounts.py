"""The accounts of tests on an embedded cluster: whose a request is, their tables, and their time for TTL."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

from blackstart._shared.aws.signing import Signer, amz_date
from blackstart.errors import PlatformError
from cluster.admin.tables import Tables
from cluster.api.accounts import account_of
from cluster.api.tables import ACCOUNT, owner_of
from cluster.core.access.directory import USER_KEY
from cluster.core.expiry import expiry_of
from cluster.node.replicas.term import Term
from cluster.node.router.node import Router
from cluster.node.storage.node import StorageNode
from cluster.serve import inner_client
from cluster.serve.calls import CallLog

if TYPE_CHECKING:
    from cluster.node.process import Node
    from cluster.runtime.state import ClusterState
    from cluster.sim.simulation import Simulation
    from cluster.wire.http import Request

SIGNER: Final = re.compile(r"(?<=Credential=)[^/]+")
BEHIND_S: Final = 60.0
"""A client whose clock is further behind is taken to have frozen it."""


class Accounts:
    """Hooks into routers and storage nodes to give tests control over their accounts."""

    def __init__(
        self, sim: Simulation, running: dict[str, Node], let_run: inner_client.LetRun, record: ClusterState
    ) -> None:
        self._sim = sim
        self._running = running
        self._let_run = let_run
        self._record = record
        self.calls = CallLog()
        self._declared = {record.access_key}
        self._default = ""
        self._ttl_time: dict[str, float] = {}
        """By account, where it is not the cluster's time. At 0 nothing expires."""

    def watch(self, node: Node) -> None:
        """Hook into a node. Called before each start."""
        if isinstance(node.role, Router):
            node.role.arrived = self._arrived
        elif isinstance(node.role, StorageNode):
            node.role.expirer.time_of = self._ttl_time_of

    def declare(self, access_key: str, default: bool) -> None:
        """Reserve a key's own account. The ``default`` account also gets the requests of undeclared keys."""
        self._declared.add(access_key)
        if default:
            self._default = access_key

    def _arrived(self, request: Request) -> None:
        headers = request.headers
        signer = SIGNER.search(headers.get("authorization", ""))
        if signer is None or headers.get("host") == inner_client.INTERNAL:
            return
        key = signer[0]
        if self._record.topology.any_credentials:
            # Account numbers and users' keys are chosen on purpose; "testing" and moto's key are not.
            if self._default and not (key in self._declared or key == account_of(key) or USER_KEY.fullmatch(key)):
                key = self._default
                headers["authorization"] = SIGNER.sub(lambda _: key, headers["authorization"])
            if "" < headers.get("x-amz-date", "") < amz_date(self._sim.epoch_s + self._sim.now - BEHIND_S):
                self._ttl_time.setdefault(account_of(key), 0.0)  # or its items would expire as they are written
        self.calls.note(key, request)

    def tables(self, access_key: str) -> Tables:
        router = next((node for node in self._up() if isinstance(node.role, Router)), None)
        if router is None:
            raise PlatformError("no router is running", hint="End all faults first.")
        signer = Signer(access_key, self._record.secret_key, router.config.region, inner_client.INTERNAL)
        call = partial(inner_client.call, router, signer, self._let_run)
        return Tables(call, lambda seconds: self._let_run(seconds, lambda: False))

    def settle(self, access_key: str) -> list[str]:
        """Wait until an account's tables are active and its indexes have caught up; return the tables' names."""
        tables, account = self.tables(access_key), self._account(access_key)

        def caught_up() -> bool:
            hosts = (node.role.host for node in self._up() if isinstance(node.role, StorageNode))
            replicas = (it for host in hosts for it in host.replicas.values() if owner_of(it.spec.table) == account)
            return not any(it.leading and it.proposer.outbox and it.proposer.outbox.held_bytes for it in replicas)

        tables.wait("changing tables and indexes", lambda: caught_up() and all(map(tables.is_steady, tables.names())))
        return tables.names()

    def expire(self, access_key: str, now: float) -> None:
        """Have storage nodes delete the items whose TTL has passed at ``now``, and wait for it."""
        tables, account = self.tables(access_key), self._account(access_key)

        def gone() -> bool:
            return not any(expiry_of(item, it.ttl, now) for it in tables.snapshot().values() for item in it.items)

        usual, self._ttl_time = self._ttl_time, {**self._ttl_time, account: now}
        try:
            tables.wait("deleting expired items", gone)
        finally:
            self._ttl_time = usual

    def resume_ttl(self, access_key: str) -> None:
        """Let items expire by the cluster's time again."""
        self._ttl_time.pop(self._account(access_key), None)

    def _ttl_time_of(self, term: Term) -> float:
        """The time by which a group's items expire. The node's own clock cannot move: all accounts share it."""
        return self._ttl_time.get(owner_of(term.spec.table), term.wall())

    def _account(self, access_key: str) -> str:
        return ACCOUNT if access_key == self._record.access_key else account_of(access_key)

    def _up(self) -> Iterator[Node]:
        return (node for name, node in self._running.items() if self._sim.nodes[name].state == "running")
