"""Workloads of other tools, whose histories ``blackstart check`` reads. They have no generator."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, ClassVar, Literal

from blackstart.history import LINEARIZABLE, Anomaly, Call, Model
from blackstart.workload import Workload
from loadgen.workloads.list_append import Transactional
from reports.judges.checkers.workloads import kv, mutex, transactional


class KeyValue(Workload):
    """The ``kv`` workload: strings with get, put and append. It has a checker, but no generator."""

    name = "kv"
    functions = ("get", "put", "append")
    reads = ("get",)
    models = (LINEARIZABLE,)
    value_types: ClassVar = {"get": str | None, "put": str, "append": str}

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return kv.check(calls, model)


class Mutex(Workload):
    """The ``mutex`` workload: a lock that is acquired and released. It has a checker, but no generator."""

    name = "mutex"
    functions = ("acquire", "release")
    reads = functions  # that either succeeded says something about the lock
    models = (LINEARIZABLE,)
    value_types: ClassVar = {"acquire": Any, "release": Any}

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return mutex.check(calls, model)


class ReadWriteRegister(Transactional):
    """The ``rw-register`` workload: transactions of ``r`` and ``w`` steps on registers. It has no generator."""

    name = "rw-register"
    value_types: ClassVar = {"txn": list[tuple[Literal["r", "w"], Any, Any]]}

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return transactional.check_registers(calls, model)


class MultiRegister(Transactional):
    """The ``multi-register`` workload: transactions of ``read`` and ``write`` steps. It has no generator."""

    name = "multi-register"
    value_types: ClassVar = {"txn": list[tuple[Literal["read", "write"], Any, Any]]}

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return transactional.check_multi_register(calls, model)
