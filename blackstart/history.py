"""The types that workloads' checkers use: the clients' recorded operations, consistency models and anomalies."""

from __future__ import annotations

import re
import sys
from collections.abc import Hashable
from enum import IntEnum
from typing import Any, NamedTuple

import msgspec

from blackstart._shared.documents.units import parse_duration
from blackstart.errors import InputError

LINEARIZABLE, BOUNDED_STALENESS, EVENTUAL = "linearizable", "bounded-staleness", "eventual"
NEVER_NS = sys.maxsize
"""The completion time of an operation that was never answered: it stays open to infinity."""


class Call(msgspec.Struct, gc=False):
    """One operation of a client. ``value`` is the result of a successful read, and otherwise the argument."""

    index: int
    line: int
    process: Hashable
    f: str
    """The function, as in Jepsen."""
    value: Any
    invoked_ns: int
    ended_ns: int = NEVER_NS
    outcome: str = "unknown"
    """``ok``, ``fail`` (it had no effect) or ``unknown`` (it may have had one)."""
    key: Hashable = None
    final: bool = False
    """Whether it is a read that was made after the system had been given time to converge."""
    mismatch: bool = False
    """Whether it is a compare-and-set that failed because the register held another value."""

    @property
    def name(self) -> str:
        return f"#{self.index}"


class Model(NamedTuple):
    """A consistency model, such as ``linearizable``."""

    name: str
    staleness_ns: int = 0
    budget: int = 3_000_000
    """Of a search for a linearization."""

    @classmethod
    def parse(cls, text: str) -> Model:
        if not text.startswith(BOUNDED_STALENESS):
            return cls(text)
        bound = re.fullmatch(rf"{BOUNDED_STALENESS}\((.+)\)", text)
        try:
            return cls(BOUNDED_STALENESS, round(parse_duration(bound[1] if bound else "") * 1e9))
        except ValueError:
            raise InputError(f"{text} lacks a valid bound", hint="Write it as 'bounded-staleness(5s)'.") from None


class Level(IntEnum):
    """Isolation levels. Each forbids all anomalies that the weaker ones forbid."""

    READ_COMMITTED = 1
    SNAPSHOT_ISOLATION = 2
    SERIALIZABLE = 3


class Anomaly(NamedTuple):
    """A violation of a consistency model: its name, a line about it, and the operations that show it."""

    kind: str
    what: str
    involved: tuple[int, ...]
    """Positions in the sequence that was checked."""
    level: Level = Level.READ_COMMITTED
    """For transactions, the weakest level that forbids it."""
    explanation: tuple[str, ...] = ()
    edges: tuple[str, ...] = ()
    """Of a cycle: the kind of dependency from each involved operation to the next."""


class Undecided(Exception):
    """Raised if a history neither proves nor refutes a consistency model. The message says why, and what would help."""


class GaveUp(Undecided):
    """Raised if a search has used up its budget, so that it may have overlooked a violation."""
