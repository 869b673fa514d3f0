"""Injects a sweep's fault into one run of a test, and records the run's DynamoDB calls and items."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from blackstart.testing import Database

STALE_S = 25


class Origin(NamedTuple):
    """The source lines from which a call was made. Empty if they are unknown, as for another process."""

    lines: tuple[str, ...] = ()
    """The application's line, then those of the libraries between it and the SDK."""
    by: str = ""
    """``application``, ``test`` or ``fixture``."""


class Call(NamedTuple):
    """One DynamoDB call in a run of a test, with its origin and its error, if any."""

    id: str
    operation: str
    request: str
    origin: Origin = Origin()
    failed: bool = False
    """The SDK is known to have raised an error."""
    error: str = ""
    """Its code, if the server has sent it."""
    variant: Hashable = None
    """What sets it apart from other calls of its site, other than its data."""

    @property
    def site(self) -> tuple[str, ...]:
        """What calls of one operation from one line have in common."""
        return self.operation, *self.origin.lines


class Trial(NamedTuple):
    """One fault that a sweep tries on a test, at the first attempt of the n-th call of a DynamoDB operation."""

    fault: str
    call: Call
    nth: int

    def __str__(self) -> str:
        return f"{self.fault} at {self.call.operation} number {self.nth}"

    @property
    def case(self) -> Hashable:
        """What it has in common with the trials that would only repeat it."""
        return self.fault, self.call.site, self.call.variant

    def call_in(self, run: Run) -> Call | None:
        """The call of a run that the fault selects."""
        calls = [call for call in run.calls if call.operation == self.call.operation]
        if len(calls) < self.nth:
            return None
        return calls[self.nth - 1]

    @property
    def rule(self) -> dict[str, Any]:
        """The arguments of :meth:`Database.answering`."""
        rule = {"what": self.fault, "operations": [self.call.operation], "nth": self.nth, "attempts": 1}
        return {**rule, "seconds": STALE_S} if self.fault == "stale" else rule


@dataclass
class Run:
    """The record of one run of a test: its DynamoDB calls, the items that it wrote, and how it failed, if it did."""

    calls: list[Call] = field(default_factory=list)
    items: list[dict[str, Any]] = field(default_factory=list)
    """Each written item's ``table`` and ``key``, its state ``before`` and ``after``, and each call's ``changes``."""
    problems: list[str] = field(default_factory=list)
    """What :meth:`Database.check` finds."""
    doubt: str = ""
    """What it could not check."""
    hit: bool = False
    failure: str = ""
    error_reported: bool = False
    """The failure is the error that the disturbed call returned, or was raised from it."""
    error_printed: bool = False
    """A command failed and its output names that error, which is all that we can know of another process."""
    handlers: Sequence[str] = ()
    """If the failure is the disturbed call's failed condition, the lines at which callers handle it."""
    output: Sequence[tuple[str, str]] = ()
    """What pytest has captured, as titles and texts."""


def timeout_for(usual_s: float) -> float:
    """How long a rerun may take before it counts as hung, with room for back-off and a busy machine."""
    return 10 + 5 * usual_s


@contextmanager
def recording(database: Database, trial: Trial | None, run: Run) -> Iterator[None]:
    """Inject a trial's fault during a block, and record in ``run`` what the database saw."""
    database.ask("DELETE", "calls")
    fault = trial and database.server.ask("POST", "/api-faults", {**trial.rule, "access_key": database.access_key})
    try:
        yield
    finally:
        if fault:
            run.hit = database.server.ask("DELETE", f"/api-faults/{fault['id']}")["hit"] > 0
        seen = database.ask("GET", "calls")
        run.calls, run.items = [Call(**call) for call in seen["calls"]], seen["items"]
        if run.hit:
            checked = database.ask("POST", "check")
            run.problems, run.doubt = checked["problems"], checked["doubt"]
