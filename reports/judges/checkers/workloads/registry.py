"""Looks up workloads (generators of operations, with their checkers) by name, both built-in ones and plug-ins.

A built-in one is a file with a :class:`blackstart.Workload`, and a line in this module's table.

Like plug-ins, the built-in ones are loaded when they are asked for, so the checkers do not import the load.
"""

from __future__ import annotations

import inspect
import traceback
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cache

from blackstart._shared.by_name import ByName
from blackstart.errors import InputError
from blackstart.history import Undecided
from blackstart.plugins import choose, plug_ins
from blackstart.workload import Workload

DEFAULT = "register"
JOURNEY = "journey"
"""It comes with its own client, and is chosen by ``load.journey``."""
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
        JOURNEY: "loadgen.workloads.journey:Journeys",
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
    """The built-in workloads that a client can be asked to play."""
    return [name for name, workload in BUILT_IN.items() if name != JOURNEY and not inspect.isabstract(workload)]


@contextmanager
def calling(workload: type[Workload], method: str) -> Iterator[None]:
    """Report an exception in a plug-in's method as its author's mistake, an :class:`InputError`."""
    try:
        yield
    except Undecided:
        raise
    except Exception as error:
        if workload.name in BUILT_IN:
            raise
        frames = traceback.extract_tb(error.__traceback__)
        own = [frame for frame in frames if frame.filename == inspect.getfile(workload)]
        where = f" ({own[-1].filename}, line {own[-1].lineno})" if own else ""
        what = f"{type(error).__name__}: {error}{where}"
        raise InputError(f"{method}() of the workload {workload.name} failed: {what}") from error
