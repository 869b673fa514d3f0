"""What the game days of a search leave to those that follow on the same system, so that their writes are read again."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from loadgen.journey.templates import Value
from reports.rundir import Operation, RunDir


class Setup(NamedTuple):
    """What one run's setup of a journey has captured, such as the account or the project that its writes belong to."""

    journey: str
    captured: Mapping[str, Value]


@dataclass
class EarlierRuns:
    """What they have left that no history has. It stays in memory, because a setup may capture a token."""

    setups: dict[str, Setup] = field(default_factory=dict)
    """By :func:`source_in_later_runs`, the oldest first."""
    messages: list[Operation] = field(default_factory=list)
    """The enqueues after the latest run's final reads, which have emptied all other queues."""


def source_in_later_runs(journey: str, run: RunDir) -> str:
    """Later runs have a setup of their own, so to them these writes are those of another journey."""
    return f"{journey} of {run.path.name}"
