"""What a checker of a consistency model finds."""

from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple


class Level(IntEnum):
    """Isolation levels. Each forbids all anomalies that the weaker ones forbid."""

    READ_COMMITTED = 1
    SNAPSHOT_ISOLATION = 2
    SERIALIZABLE = 3


class Anomaly(NamedTuple):
    """A violation of a model: its name, a line about it, and the operations that show it."""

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
    """The history neither proves nor refutes the model. The message says why, and what would help."""
