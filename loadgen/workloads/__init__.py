"""The workloads by name. A built-in one is a file with a :class:`blackstart.Workload`, and a line in this table."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from functools import cache

from blackstart._shared.by_name import ByName
from blackstart.plugins import choose, plug_ins
from blackstart.workload import Workload

DEFAULT = "register"
# `blackstart check` takes the first that fits a history.
BUILT_IN: Mapping[str, type[Workload]] = ByName(
    {
        "register": "loadgen.workloads.register:Register",
        "kv": "loadgen.workloads.checked_only:KeyValue",
        "mutex": "loadgen.workloads.checked_only:Mutex",
        "set": "loadgen.workloads.sets:Sets",
        "counter": "loadgen.workloads.counter:Counters",
        "sequence": "loadgen.workloads.sequence:Sequences",
        "queue": "loadgen.workloads.queue:Queues",
        "bank": "loadgen.workloads.bank:Banks",
        "list-append": "loadgen.workloads.list_append:ListAppend",
        "rw-register": "loadgen.workloads.checked_only:ReadWriteRegister",
        "multi-register": "loadgen.workloads.checked_only:MultiRegister",
    }
)


@cache
def installed() -> Mapping[str, type[Workload]]:
    """The plug-ins of the entry point group ``blackstart.workloads``."""
    return plug_ins("workload", (Workload,), ("functions", "models"))


def workload_named(name: str) -> type[Workload]:
    """A built-in workload or a plug-in. Raises :class:`~blackstart.errors.InputError`."""
    if name in BUILT_IN:
        return BUILT_IN[name]
    return choose("workload plug-in", name, installed())


def playable() -> list[str]:
    """The built-in workloads that have a generator."""
    return [name for name, workload in BUILT_IN.items() if not inspect.isabstract(workload)]
