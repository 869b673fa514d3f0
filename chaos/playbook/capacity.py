"""Playbook models for capacity: provisioned tables, traffic surges, added nodes and throttling expectations."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import Field, field_validator, model_validator

from blackstart.options import Strict
from chaos.faults.fields import Duration
from loadgen.profiles import PROFILES

TABLE = "load"
"""The table of a game day that its load and its canaries use."""

TableName = Annotated[str, Field(pattern=r"^[A-Za-z0-9_.-]{3,64}$")]
SURGE_PROFILES: list[Any] = sorted(name for name, profile in PROFILES.items() if not profile.workload)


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


class SurgeOptions(Strict):
    """Options of a traffic surge: the extra request rate, and the table or partition that receives it."""

    rate: float = Field(gt=0, le=100_000, description="operations a second on top of the load's")
    ramp: Duration = Field(default=0.0, description="time to rise from zero to the full rate")
    table: TableName = Field(default=TABLE, description="load, or one of load.neighbours")
    partition: int | None = Field(
        default=None,
        ge=1,
        le=64,
        description="only keys of this one of the table's initial partitions; 1 is the first, load/0 in reports",
    )
    profile: str = Field(
        default="mixed", description="the mix of operations", json_schema_extra={"enum": SURGE_PROFILES}
    )
    distribution: Literal["uniform", "zipfian", "hot"] = Field(
        default="uniform", description="of its keys; hot: nine in ten operations on one key in a hundred"
    )

    @field_validator("profile")
    @classmethod
    def known_profile(cls, value: str) -> str:
        if value not in SURGE_PROFILES:
            raise ValueError(f"a surge has no profile '{value}'; there are {', '.join(SURGE_PROFILES)}")
        return value


class GrowOptions(Strict):
    """Options of the ``grow`` action: how many storage nodes to add, and in which zones or racks."""

    storage: int = Field(default=1, ge=1, le=16, description="storage nodes for each of the places")
    in_: list[str] = Field(default=[], max_length=16, description="zones or racks, as [a, b2]; every zone by default")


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
