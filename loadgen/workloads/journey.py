"""Journeys: each write carries a value of its own, which must be there afterwards exactly once.

A key is such a value. ``write`` has the :class:`Terms` of its promise, ``read`` returns 1 if it has found the value and
otherwise 0, and ``list`` returns how many items show it. A read of a value that nobody wrote is a control.
"""

from __future__ import annotations

import re
import secrets
import uuid
from collections.abc import Mapping, Sequence, Set
from random import Random
from typing import Any, ClassVar, NamedTuple

import msgspec

from blackstart.client import Invocation
from blackstart.history import Anomaly, Call, Model
from blackstart.workload import Workload, WorkloadSettings
from reports.judges.checkers.workloads import journey

_VALUE = re.compile(r"bs[0-9a-f]{6}[0-9]{10}", re.IGNORECASE)
"""Of one length, so that none contains another; only small letters and digits, so that most fields take it."""
_FIRST_NUMBERS = (10**9, 2 * 10**9)
"""Within a signed 32-bit id, and far above those that an application has given out."""


class Terms(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The terms of a journey's write: what is promised of it, and who can look for it."""

    source: str
    """The journey, or the class of Locust users, that has made it."""
    request: str
    read: str
    """Their names in reports."""
    within_s: float = 0.0
    listed: bool = False
    list_needs_details: bool = False
    deleted: bool = False
    shared: tuple[str, ...] = ()
    """Those of ``read`` and ``list`` that are the same request for all writes."""
    updates: bool = False
    """Whether each write replaces the one before."""
    counter: str = ""
    """The method of a Locust user that stands for ``list``."""


class Written(NamedTuple):
    """A unique value that a journey has written, with what a client needs to look for it."""

    value: str
    terms: Terms
    details: Mapping[str, Any] = {}
    """What the write has captured, such as an id."""
    acknowledged_s: float | None = None
    """On the boot clock."""
    sent_s: float = 0.0

    @property
    def lacks_details(self) -> bool:
        """Whether it was acknowledged, but the later requests that look up its id have failed."""
        return journey.NOT_LOOKED_UP in self.details

    @property
    def due_s(self) -> float:
        """From when on reads must show it."""
        assert self.acknowledged_s is not None
        return self.acknowledged_s + self.terms.within_s

    def as_due(self) -> Written:
        """The same write, for reads that are not to wait for its work in the background."""
        assert self.acknowledged_s is not None
        return self._replace(acknowledged_s=self.acknowledged_s - self.terms.within_s)


def values_in(text: str) -> set[str]:
    return {value.lower() for value in _VALUE.findall(text)}


def has_several_writes(values: Set[str]) -> bool:
    """Whether two values come from one process. An item may well show that of its parent, which the setup made."""
    return len({value[:-10] for value in values}) < len(values)


def ids_of(value: str) -> dict[str, str | int]:
    """Ids that belong to a value, for applications that let their clients choose one."""
    digest = uuid.uuid5(uuid.NAMESPACE_URL, value)
    return {"uuid": str(uuid.UUID(bytes=digest.bytes, version=4)), "number": int(value[-10:])}


class Journeys(Workload):
    """The ``journey`` workload: writes of unique values, each of which must be there afterwards exactly once."""

    name = "journey"
    functions = ("write", "read")
    optional_functions = ("list",)
    reads = ("read", "list")
    models = (journey.EXACTLY_ONCE,)
    value_types: ClassVar = {"write": dict[str, Any], "read": int | None, "list": int | None}

    def __init__(self, settings: WorkloadSettings) -> None:
        super().__init__(settings)
        self._number = Random(settings.prefix).randrange(*_FIRST_NUMBERS)

    @classmethod
    def of_this_process(cls) -> Journeys:
        """A generator whose values no other process has."""
        return cls(WorkloadSettings(prefix=f"bs{secrets.token_hex(3)}"))

    def next(self, random: Random, *, read_only: bool = False) -> Invocation:
        """A write of a new value, or else a control."""
        if read_only:
            return Invocation("read", f"{self.settings.prefix}{random.randrange(_FIRST_NUMBERS[0]):010}")
        self._number += 1
        return Invocation("write", f"{self.settings.prefix}{self._number}")

    def final_reads(self, write: Invocation) -> list[Invocation]:
        return [write._replace(function="read")]

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return journey.check(calls)
