"""The action ``surge``: its validation against the playbook's tables, and its schedule for the load drivers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Annotated, Any, Literal

from pydantic import Field, field_validator

from blackstart._shared.documents.problems import suggest
from blackstart.errors import InputError
from blackstart.nodes import CLIENT, NodeRef
from chaos.actions import Planned
from chaos.faults.fields import TABLE, Duration, TableName
from chaos.playbook import rehearsals
from loadgen.dynamodb.surges import EVERYWHERE, Surge, doubling, is_within
from loadgen.profiles import PROFILES

if TYPE_CHECKING:
    from blackstart._shared.documents.tree import Document
    from chaos.playbook.model import LoadSpec, Playbook


DOUBLINGS_MAX = 16
SURGE_PROFILES: list[Any] = sorted(name for name, profile in PROFILES.items() if not profile.workload)


class SurgeOptions(rehearsals.SurgeOptions):
    """Options of a traffic surge: the extra request rate, and the table or partition that receives it."""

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
    doubling: Annotated[Duration, Field(gt=0)] | None = Field(
        default=None, description="during the ramp, the rate doubles in each such time, and does not rise evenly"
    )
    to_saturation: bool = Field(
        default=False, description="the ramp is meant to outgrow the cluster; needs verify.lesson: latency"
    )

    @field_validator("profile")
    @classmethod
    def known_profile(cls, value: str) -> str:
        if value not in SURGE_PROFILES:
            raise ValueError(f"a surge has no profile '{value}'; there are {', '.join(SURGE_PROFILES)}")
        return value


class SurgeAction(rehearsals.SurgeAction):
    """More traffic for a while. On our database: on the load's table, on one range of its keys, or on another table."""

    with_: SurgeOptions

    def complete(self, planned: Planned, nodes: Sequence[NodeRef]) -> Planned:
        if not any(node.role == CLIENT for node in nodes):  # a user's system
            if ours := sorted(self.with_.model_dump(exclude_defaults=True, by_alias=True).keys() - {"rate", "ramp"}):
                raise InputError(f"'{planned.name}': '{ours[0]}' is for a surge on Blackstart's own database")
            return super().complete(planned, nodes)
        return planned._replace(
            targets=(f"table {self.with_.table}",), options=self.with_.model_dump(exclude={"table"})
        )

    @classmethod
    def problems(cls, playbook: Playbook, document: Document) -> Iterator[str]:
        return surge_problems(playbook, document)


def surges_of(playbook: Playbook) -> list[Surge]:
    """Build the schedule of traffic surges for the load drivers, which start ``report.before`` ahead of actions."""
    found, before_s = [], playbook.report.before
    for number, action in enumerate(playbook.method, 1):
        if isinstance(action, SurgeAction):
            options, start_s = action.with_, before_s + action.at
            name, span = action.name or f"surge {number}", _span(action, playbook.load)
            end_s = start_s + action.for_
            surge = Surge(
                name,
                options.table,
                options.profile,
                options.distribution,
                options.rate,
                start_s,
                end_s,
                options.ramp,
                span,
            )
            found += doubling(surge, options.doubling) if options.doubling else [surge]
    return found


def _span(action: SurgeAction, load: LoadSpec) -> tuple[float, float]:
    chosen, partitions = action.with_.partition, load.tables[action.with_.table].partitions
    return EVERYWHERE if chosen is None else ((chosen - 1) / partitions, chosen / partitions)


def surge_problems(playbook: Playbook, document: Document) -> Iterator[str]:
    """Report surges and expectations that name a nonexistent table, partition or time."""
    load, names = playbook.load, set()
    for index, action in enumerate(playbook.method):
        if not isinstance(action, SurgeAction):
            continue
        options, place = action.with_, ("method", index, "with")
        if action.name and action.name in names:
            yield f"{document.where(('method', index, 'name'))}: another surge has this name"
        names.add(action.name)
        if options.to_saturation and (playbook.verify.lesson != "latency" or not options.ramp):
            yield f"{document.where((*place, 'to-saturation'))}: needs a ramp, and verify: {{lesson: latency}}"
        if options.doubling and not 1 < options.ramp / options.doubling <= DOUBLINGS_MAX:
            yield f"{document.where((*place, 'doubling'))}: needs a ramp that is up to {DOUBLINGS_MAX} times as long"
        if options.table not in load.tables:
            yield f"{document.where((*place, 'table'))}: {_no_table(options.table, load)}"
        elif (options.partition or 0) > (partitions := load.tables[options.table].partitions):
            yield f"{document.where((*place, 'partition'))}: the table '{options.table}' has only {partitions}"
        elif not any(is_within(key, _span(action, load)) for key in range(load.keys)):
            yield f"{document.where((*place, 'partition'))}: none of the load's keys lies there; raise load.keys"
    for index, promise in enumerate(playbook.expect.throttled):
        if promise.table not in load.tables:
            yield f"{document.where(('expect', 'throttled', index, 'table'))}: {_no_table(promise.table, load)}"
        if promise.from_ >= playbook.method_end + playbook.report.after:
            yield f"{document.where(('expect', 'throttled', index, 'from'))}: the load has ended by then"
    if playbook.verify.fair_share == "all" and (load.provisioned is None or PROFILES[load.profile].workload):
        yield f"{document.where(('verify', 'fair-share'))}: needs load.provisioned, and a profile without transactions"


def _no_table(name: str, load: LoadSpec) -> str:
    return f"no table named '{name}' in load.neighbours{suggest(name, list(load.tables))}"
