"""The interface of a checker: recorded evidence in, violations out.

A playbook opts in with ``verify: {checks: [NAME]}``. ``blackstart recheck`` runs the checker again on a stored run.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, NamedTuple


class Operation(NamedTuple):
    """One request of the load. Times are seconds since the run began."""

    op: str
    """Such as ``get``, ``put``, ``cput`` (compare-and-set), ``final`` (the closing read) or ``request`` (Locust)."""
    key: str
    value: str | None
    """What it wrote."""
    observed: str | None
    """What it read, or replaced if the system reported that."""
    outcome: str
    """``ok``, ``fail`` (it had no effect) or ``unknown`` (it may have had one)."""
    invoked_s: float
    ended_s: float | None
    """None if the outcome is unknown."""
    endpoint: str
    error: str | None


class Evidence(NamedTuple):
    """The records of a run that a checker examines: the load's operations, the timeline and the run's directory."""

    operations: Sequence[Operation]
    """In the order of their invocation."""
    events: Sequence[Mapping[str, Any]]
    """The lines of the run's timeline, ``events.jsonl``."""
    directory: Path
    """The run directory, for any other file."""


class Result(NamedTuple):
    """A checker's result: failed with any violation, otherwise ``unknown`` if it examined nothing or has a doubt."""

    examined: int
    violations: Sequence[str] = ()
    doubt: str = ""


class Checker(ABC):
    """Base class of plug-ins that check a run's evidence. The first line of a subclass's docstring states the property
    that holds if the check passes."""

    name: ClassVar[str]
    """Of the form ``vendor.checker``."""

    @abstractmethod
    def check(self, evidence: Evidence) -> Result:
        """Examine a run's evidence for violations. An exception makes the check ``unknown``, and the run invalid."""
