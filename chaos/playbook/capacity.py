"""Playbook models for capacity: provisioned tables and throttling expectations."""

from __future__ import annotations

from pydantic import Field, model_validator

from blackstart.options import Strict
from chaos.faults.fields import TABLE, Duration, TableName


class Provisioned(Strict):
    """The throughput of a table that is not on demand."""

    reads: int = Field(ge=1, le=40_000, description="read units a second; the table is on demand if both are absent")
    writes: int = Field(ge=1, le=40_000, description="write units a second")


class TableSpec(Strict):
    """A table beside the load's own, for surges."""

    partitions: int = Field(default=4, ge=1, le=64, description="of a further table, which only surges use")
    provisioned: Provisioned | None = None

    @property
    def units(self) -> tuple[int, int] | None:
        """The table's provisioned read and write units; None for an on-demand table."""
        return None if self.provisioned is None else (self.provisioned.reads, self.provisioned.writes)


class ThrottlePromise(Strict):
    """Bounds on the share of a table's operations that are throttled within some time."""

    table: TableName = Field(default=TABLE, description="load, or one of load.neighbours")
    from_: Duration = Field(default=0.0, description="from the start of the method")
    until: Duration | None = Field(default=None, description="the end of the load by default")
    at_least: float = Field(default=0, ge=0, le=1, description="the share of its operations that must be throttled")
    at_most: float = Field(default=1, ge=0, le=1, description="the share that may be")

    @model_validator(mode="after")
    def can_fail_and_hold(self) -> ThrottlePromise:
        if (self.at_least, self.at_most) == (0, 1):
            raise ValueError("this checks nothing: give 'at-most' or 'at-least', a share such as 0.01")
        if self.at_least > self.at_most:
            raise ValueError("'at-least' is above 'at-most'")
        if self.until is not None and self.until <= self.from_:
            raise ValueError("'until' is not after 'from'")
        return self
