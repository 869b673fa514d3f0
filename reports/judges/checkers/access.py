"""Defines the interface of a read or write for the linearizability checker, and the terms of its violation messages."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

from reports.judges.checkers.evidence import describe


class Access(Protocol):
    """A read or write of one item. The fields are those of :class:`~reports.rundir.history.Operation`."""

    @property
    def op(self) -> str: ...
    @property
    def value(self) -> str | None: ...
    @property
    def expect(self) -> str | None: ...
    @property
    def observed(self) -> str | None: ...
    @property
    def outcome(self) -> str: ...
    @property
    def invoked_ns(self) -> int: ...
    @property
    def ended_ns(self) -> int: ...
    @property
    def is_write(self) -> bool: ...
    @property
    def observes(self) -> bool: ...
    @property
    def condition_failed(self) -> bool: ...


class Terms(NamedTuple):
    """The wording with which the linearizability checker describes operations and values in its findings.

    It differs between a DynamoDB table and a register in Jepsen's form.
    """

    describe: Callable[[Any], str] = describe
    absent: str = "no item"
    chain: str = "the item's chain"

    def state(self, value: str | None) -> str:
        return self.absent if value is None else repr(value)
