"""The faults ``store-read-only`` and ``store-out-of-memory``: a setting makes a data store refuse writes."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Literal

from pydantic import Field

from blackstart.change import Change, Effect, Lease, step
from blackstart.errors import FaultRefused
from blackstart.fault import OptionsT, Spec
from blackstart.machine import OPERATIONS
from blackstart.options import Strict
from chaos.faults.changes.rollout import Rollout, escaped, services_of
from chaos.faults.changes.sql_stores import log_in
from chaos.machines.docker.compose import Document
from chaos.machines.redeployable import Redeployable
from loadgen.clients import SHIPPED

SETTING = "default_transaction_read_only"
RELOAD = "SELECT pg_reload_conf()"
RELOAD_S = 0.5


class ServerArguments(Rollout[OptionsT]):
    """Base class of faults that deploy a store with further arguments on its command line."""

    arguments: ClassVar[Mapping[str, Sequence[str]]]
    """By the kind of store."""

    def change(self, document: Document, machine: Redeployable, spec: Spec) -> None:
        options: Any = self.options
        for name, settings in services_of(document, machine, spec).items():
            command = machine.command_of(name)
            # An image's entry point hands a command that begins with an option to the server.
            if command and not re.fullmatch(rf"-.*|(.*/)?({SHIPPED[options.store].programs})", command[0]):
                raise FaultRefused(f"{name} is started by {command[0]}, which may ignore the server's arguments")
            settings["command"] = [*map(escaped, command), *self.arguments[options.store]]


class StoreReadOnlyOptions(Strict):
    """Options of the ``store-read-only`` fault: the kind of store."""

    store: Literal["postgres", "mysql", "redis"] = Field(description="the kind of server; mysql stands for MariaDB too")


class StoreReadOnly(ServerArguments[StoreReadOnlyOptions]):
    """The target refuses writes: PostgreSQL after ALTER SYSTEM, and the others since they are deployed so."""

    name = "store-read-only"
    takes = StoreReadOnlyOptions
    verb = "was made read-only"
    undone = "let the store take writes again"
    example: ClassVar = {"store": "postgres"}
    arguments: ClassVar = {"mysql": ["--read-only"], "redis": ["--min-replicas-to-write", "9"]}

    def check(self, machine: Redeployable, spec: Spec) -> None:
        if self.options.store != "postgres":
            super().check(machine, spec)
            return
        for node in spec.targets:
            log_in(machine, machine.service_of(node), "postgres", None)

    def prepare(self, machine: Redeployable, spec: Spec, lease: Lease) -> Change:
        if self.options.store != "postgres":
            return super().prepare(machine, spec, lease)
        services = list(dict.fromkeys(map(machine.service_of, spec.targets)))

        def alter() -> None:
            for service in services:
                log_in(machine, service, "postgres", None).query(f"ALTER SYSTEM SET {SETTING} = on", RELOAD)
            machine.sleep(RELOAD_S)

        return Change(alter, [step("allow_writes", service=service) for service in services])

    def verify(self, machine: Redeployable, spec: Spec, lease: Lease) -> Effect:
        if self.options.store != "postgres":
            return super().verify(machine, spec, lease)
        effects = {}
        for node in spec.targets:
            (value,) = log_in(machine, machine.service_of(node), "postgres", None).query(f"SHOW {SETTING}")
            effects[node] = Effect.of(value == "on", f"{SETTING} is {value}")
        return Effect.worst(effects)


def allow_writes(machine: Redeployable, service: str) -> None:
    """Undo step. The setting is in the volume, and so in whichever container the service has now."""
    if machine.containers_of(service):
        log_in(machine, service, "postgres", None).query(f"ALTER SYSTEM RESET {SETTING}", RELOAD)


OPERATIONS["allow_writes"] = allow_writes


class StoreOutOfMemoryOptions(Strict):
    """Options of the ``store-out-of-memory`` fault: the kind of store."""

    store: Literal["redis"] = Field(default="redis", description="for other stores, use memory-limit")


class StoreOutOfMemory(ServerArguments[StoreOutOfMemoryOptions]):
    """The target is deployed with a maxmemory that it has reached, and may evict nothing. It refuses writes."""

    name = "store-out-of-memory"
    takes = StoreOutOfMemoryOptions
    verb = "was deployed with too low a maxmemory"
    arguments: ClassVar = {"redis": ["--maxmemory", "64kb", "--maxmemory-policy", "noeviction"]}
