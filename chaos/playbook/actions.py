"""The actions of a playbook's method."""

from __future__ import annotations

import operator
from functools import reduce
from typing import TYPE_CHECKING, Annotated, Any, Literal, get_args

from pydantic import (
    Field,
    ValidationError,
    create_model,
    field_validator,
    model_validator,
)

from blackstart.options import Strict
from chaos.faults.fields import NAME_PATTERN, Selectors
from chaos.faults.kind import Kind
from chaos.faults.registry import kinds
from chaos.playbook.api_fault import ApiFaultOptions
from chaos.playbook.capacity import GrowOptions, SurgeOptions
from chaos.playbook.deploy import DeployOptions
from chaos.playbook.restores import RestoreOptions
from chaos.playbook.units import Duration


class _Action(Strict):
    name: str = Field(default="", max_length=100, description="what the report calls it")
    at: Duration = Field(default=0.0, description="from the start of the method")


Patience = Annotated[
    Duration,
    Field(
        description="how long it waits where it would be beyond the budget; after that the run is aborted, and a "
        "power-off left out"
    ),
]


class _Fault(_Action):
    targets: str = Field(pattern=NAME_PATTERN, description="a name from 'targets'")
    for_: Duration | None = Field(default=None, description="how long; to the end of the method where absent")

    @field_validator("for_")
    @classmethod
    def some_time(cls, value: float | None) -> float | None:
        if value is not None and value <= 0:
            raise ValueError("a fault lasts longer than 0s; leave 'for' out to keep it to the end of the method")
        return value


class PowerOffOptions(Strict):
    """What the power takes along, and how the nodes return."""

    unsynced: Literal["lose", "keep"] = Field(
        default="lose",
        description="lose: what was not fsynced is gone, as with real power; keep: the machine only stops",
    )
    boot_stagger: Duration = Field(default=0.0, description="time between one node's boot and the next")


class PowerOffAction(_Fault):
    """The power of every target goes at once; ``for`` later they boot."""

    action: Literal["power-off"]
    patience: Patience = 0.0
    with_: PowerOffOptions = PowerOffOptions()


Cut = Literal["isolate", "isolate-each", "zones", "halves", "majority-minority", "bridge", "majorities-ring"]


class PartitionOptions(Strict):
    """Which packets are stopped, and how."""

    cut: Cut = Field(
        default="isolate",
        description="isolate: the targets, as one set, from the others; isolate-each: each from every other node; "
        "zones: their zones from one another; the rest as in Jepsen, among the targets",
    )
    from_: Selectors | None = Field(default=None, description="the other side of isolate; everybody else where absent")
    direction: Literal["both", "inbound", "outbound"] = Field(default="both", description="as seen from the targets")
    how: Literal["drop", "reset", "new"] = Field(
        default="drop",
        description="drop: silence, as of a cut cable; reset: a TCP reset; new: old connections go on, new ones fail",
    )

    @model_validator(mode="after")
    def only_isolate_has_sides(self) -> PartitionOptions:
        if self.cut not in ("isolate", "isolate-each") and (self.from_ is not None or self.direction != "both"):
            raise ValueError(f"'from' and 'direction' belong to the cuts isolate and isolate-each, not to '{self.cut}'")
        return self


class PartitionAction(_Fault):
    """Packets between the two sides are stopped, in silence or with a reset, both sides staying up."""

    action: Literal["partition"]
    with_: PartitionOptions = PartitionOptions()


class BitRotOptions(Strict):
    """Which bytes change."""

    place: Literal["btree", "log", "archive"] = Field(
        default="btree", description="pages of a replica's B-tree, the node's log, or the archive's objects"
    )
    mode: Literal["bit-flip", "chunk-copy", "old-chunk", "truncate", "helix"] = Field(
        default="bit-flip",
        description="chunk-copy: a sector holds what belongs elsewhere; old-chunk: what stood there before; helix: "
        "every replica of one group, no two in the same place",
    )
    of: str | None = Field(default=None, max_length=128, description="a table or a group; any where absent")
    space: Literal["live", "free"] = Field(default="live", description="free: bytes that nothing need ever read")
    count: int = Field(default=1, ge=1, le=64, description="places on each target")

    @model_validator(mode="after")
    def what_can_be(self) -> BitRotOptions:
        if self.place != "btree" and self.space == "free":
            raise ValueError(f"there is no free space in the {self.place}: every byte of it is under a checksum")
        if self.mode == "helix" and (self.place != "btree" or self.space == "free" or self.count != 1):
            raise ValueError("a helix is one live place in the B-tree of each replica of one group")
        return self


class BitRotAction(_Action):
    """Bytes on the targets' disks change at rest, and stay changed: what finds and mends them is the database."""

    action: Literal["bit-rot"]
    patience: Patience = 0.0
    targets: str = Field(pattern=NAME_PATTERN, description="a name from 'targets'")
    with_: BitRotOptions = BitRotOptions()


class DiskFullOptions(Strict):
    """How full."""

    left_mib: int = Field(
        default=0, ge=0, le=1 << 20, description="MiB that stay free; a node steps aside when a sixteenth is left"
    )


class DiskFullAction(_Fault):
    """Something else takes the room on the targets' disks; ``for`` later it is gone."""

    action: Literal["disk-full"]
    patience: Patience = 0.0
    with_: DiskFullOptions = DiskFullOptions()


class KindAction(_Fault):
    """A fault of :mod:`chaos.faults.registry`. Each kind has a subclass, which narrows ``action`` and ``with``."""

    action: str
    patience: Patience = 0.0
    with_: Strict

    @property
    def kind(self) -> Kind[Any]:
        return kinds()[self.action](dict(self.with_))


def action_of(kind: type[Kind[Any]]) -> type[KindAction]:
    """The model of a kind's action. ``with`` may be left out where all options may."""
    try:
        default: Any = kind.takes()
    except ValidationError:
        default = ...
    fields: dict[str, Any] = {"action": (Literal[kind.name], ...), "with_": (kind.takes, default)}
    return create_model(f"{kind.__name__}Action", __base__=KindAction, __doc__=kind.about(), **fields)


KIND_ACTIONS = {name: action_of(kind) for name, kind in kinds().items()}
if TYPE_CHECKING:
    AnyKindAction = KindAction
else:
    AnyKindAction = reduce(operator.or_, KIND_ACTIONS.values())


class RestartLoopOptions(Strict):
    """A crash that finds a target still starting waits for it."""

    every: Duration = Field(default=4.0, ge=1, description="from one crash to the next")
    down: Duration = Field(default=0.5, gt=0, description="from a crash to the next start")

    @model_validator(mode="after")
    def some_life(self) -> RestartLoopOptions:
        if self.down >= self.every:
            raise ValueError("'down' is shorter than 'every', or the targets would never start")
        return self


class RestartLoopAction(_Fault):
    """The targets crash and start again, over and over, for ``for`` in all."""

    action: Literal["restart-loop"]
    for_: Duration = Field(description="how long")
    with_: RestartLoopOptions = RestartLoopOptions()


class RestartAction(_Fault):
    """Every target is stopped as for maintenance (SIGTERM: leaders hand over first) and ``for`` later it boots."""

    action: Literal["restart"]
    patience: Patience = 0.0
    alone: bool = Field(
        default=False, description="waits until no fault is in, all groups have their voters, and earlier ones are over"
    )


class DrainAction(_Fault):
    """Leaders and replicas leave every target, so that it can be stopped; ``for`` later it is taken back."""

    action: Literal["drain"]


class ApiFaultAction(_Fault):
    """The routers among the targets answer some requests as DynamoDB does on a bad day."""

    action: Literal["api-fault"]
    with_: ApiFaultOptions


class RollingOptions(Strict):
    """A node's turn comes when the one before it is back and every group has its voters again."""

    every: Duration = Field(default=4.0, description="from one node's stop to the next, at the earliest")
    down: Duration = Field(default=0.5, description="how long each stays down")
    patience: Duration = Field(default=300.0, description="how long a node's turn may wait for the one before it")


class RollingRestartAction(_Action):
    """The targets are restarted one after the other, in the order of their names, zone by zone."""

    action: Literal["rolling-restart"]
    targets: str = Field(pattern=NAME_PATTERN, description="a name from 'targets'")
    with_: RollingOptions = RollingOptions()


class RandomPowerOffOptions(Strict):
    """A job that powers off random nodes, never beyond the budget. The times between two cuts are exponential."""

    every: Duration = Field(default=6.0, description="mean time between two cuts")
    shortest: Duration = Field(default=3.0, description="a node is dark for at least this")
    longest: Duration = Field(default=12.0, description="and at most this")
    at_once: int = Field(default=2, ge=1, le=64, description="nodes that are dark at one time, at most")
    patience: Duration = Field(default=5.0, description="how long a cut waits for its budget before it is left out")

    @model_validator(mode="after")
    def some_range(self) -> RandomPowerOffOptions:
        if not 0 < self.shortest <= self.longest:
            raise ValueError("a node stays dark for more than 0s: 'shortest' is not above 'longest'")
        if self.every <= 0:
            raise ValueError("'every' is more than 0s")
        return self


class RandomPowerOffAction(_Fault):
    """Random nodes among the targets lose their power at random moments and return staggered, for ``for`` in all."""

    action: Literal["random-power-off"]
    with_: RandomPowerOffOptions = RandomPowerOffOptions()

    @model_validator(mode="after")
    def some_end(self) -> RandomPowerOffAction:
        if self.for_ is None:
            raise ValueError("random-power-off needs 'for': how long nodes are powered off")
        return self


class SurgeAction(_Action):
    """More traffic for a while: on the load's table, on one range of its keys, or on another table."""

    action: Literal["surge"]
    for_: Duration = Field(description="how long; at least 3s")
    with_: SurgeOptions

    @model_validator(mode="after")
    def long_enough(self) -> SurgeAction:
        if self.for_ < max(3.0, self.with_.ramp):
            raise ValueError("a surge lasts at least 3s, and as long as its ramp")
        return self


class DeployAction(_Action):
    """A release goes to the targets wave by wave, and back where customers suffer. It takes as long as it needs."""

    action: Literal["deploy"]
    targets: str = Field(pattern=NAME_PATTERN, description="a name from 'targets'")
    with_: DeployOptions = DeployOptions()


class GrowAction(_Action):
    """Storage nodes are added, and stay. Later faults of their zone or rack hit them, too."""

    action: Literal["grow"]
    for_: Duration = Field(default=20.0, description="by when each must hold a replica")
    with_: GrowOptions = GrowOptions()


class RestoreAction(_Action):
    """Restores the load's table into a new one, whose items are held against the load's history."""

    action: Literal["restore"]
    for_: Duration = Field(description="how soon the new table must serve; at least 1s")
    with_: RestoreOptions = Field(default_factory=RestoreOptions)

    @model_validator(mode="after")
    def possible(self) -> RestoreAction:
        if self.for_ < 1:
            raise ValueError("give a restore at least 1s")
        if (self.with_.to or 0.0) > self.at:
            raise ValueError("a restore goes back in time: 'to' cannot be later than 'at'")
        return self


class HumanAction(_Action):
    """Asks a person at the terminal; skipped with --no-human."""

    action: Literal["human"]
    prompt: str = Field(min_length=1, max_length=500, description="what the person reads; 'no' aborts the run")
    timeout: Duration = Field(default=120.0, description="without an answer the run then goes on")


FaultAction = (
    PowerOffAction
    | PartitionAction
    | BitRotAction
    | DiskFullAction
    | RestartAction
    | DrainAction
    | ApiFaultAction
    | AnyKindAction
)
SeriesAction = RestartLoopAction | RollingRestartAction | RandomPowerOffAction
"""Written as one action and played as many: see :mod:`chaos.planning.series`."""
Action = Annotated[
    FaultAction | SeriesAction | SurgeAction | RestoreAction | GrowAction | DeployAction | HumanAction,
    Field(discriminator="action"),
]
ACTIONS: tuple[str, ...] = tuple(
    get_args(kind.model_fields["action"].annotation)[0]
    for kind in get_args(
        FaultAction | SeriesAction | SurgeAction | RestoreAction | GrowAction | DeployAction | HumanAction
    )
)
