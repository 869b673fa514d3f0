"""Defines the section ``explore`` of a target file: which faults a search may draw, and their limits."""

from __future__ import annotations

from pydantic import Field

from blackstart.options import Strict
from chaos.faults.fields import Duration, Regex, or_name
from chaos.playbook.model import Budget, LoadSpec
from chaos.playbook.survivable import Survivable


class Exploring(Strict):
    """The settings of a search: the faults that its schedules may draw, and their limits."""

    survives: list[Survivable] = Field(
        min_length=1, max_length=50, description="the only faults that are drawn", json_schema_extra=or_name
    )
    log_lines: list[Regex] = Field(
        default=[], max_length=50, description="regular expressions for log lines at which faults also strike"
    )
    longest: Duration | None = Field(
        default=None, ge=1, le=120, description="how long a fault lasts at most; by default, what outlasts a failover"
    )
    budget: Budget | None = Field(
        default=None, description="the blast radius; by default none on a private copy, and else a playbook's"
    )
    availability: float = Field(
        default=0.9,
        gt=0,
        le=1,
        description="the share of operations that must succeed before the faults, and on each route after them",
    )
    load: LoadSpec | None = Field(default=None, description="as in a playbook; by default, what suits load.timeout")
    reset: list[str] | None = Field(
        default=None, min_length=1, description="for --reset: a command that wipes the system and starts it again"
    )
