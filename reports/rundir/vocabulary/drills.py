"""The events of a drill."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, NotRequired

from reports.rundir.vocabulary import Times

IncidentState = Literal["postponed", "baseline", "harmless", "harm", "mitigated", "expired", "called-off"]
"""``postponed``: the fault is due, and waits. ``harmless``: it has hurt nobody so far. ``called-off``: it was not
confirmed."""
StepKind = Literal[
    "command", "restarted", "replaced", "changed", "scaled", "started", "stopped", "removed", "paused", "resumed",
    "reloaded", "volume-removed",
]  # fmt: skip


class LobbyEvent(Times):
    event: NotRequired[Literal["lobby"]]
    state: Literal["open", "closed"]
    left_out: NotRequired[Mapping[str, str]]
    """When it opens. By route: the error that it has without a fault."""


class IncidentEvent(Times):
    event: NotRequired[Literal["incident"]]
    state: IncidentState
    since_s: NotRequired[float]
    """At ``harm`` or ``mitigated``: the second from which the load was hurt, or well. At ``baseline``: the load before
    that second was disturbed."""
    why: NotRequired[str]
    """At ``postponed``."""


class DeadlineEvent(Times):
    event: NotRequired[Literal["deadline"]]
    of: Literal["repair", "diagnosis"]
    until_s: float
    """When the players' time for it ends."""


class AwaitedEvent(Times):
    """The routes that are not well, whenever they change."""

    event: NotRequired[Literal["awaited"]]
    harmed: list[str]
    unknown: list[str]
    """Those with too few requests to be judged."""


class RemainsEvent(Times):
    """What is left of the fault although the load is healthy, whenever that changes. It may be empty."""

    event: NotRequired[Literal["remains"]]
    what: str


class StepEvent(Times):
    """What the players have done to a private copy. :mod:`reports.judges.drill.player_steps` explains the fields."""

    event: NotRequired[Literal["step"]]
    kind: StepKind
    service: str
    began_wall: float
    ended_wall: float
    command: NotRequired[list[str]]
    settings: NotRequired[list[str]]
    replicas: NotRequired[int]


class RestartEvent(Times):
    """Somebody or something else than Blackstart has started a node again."""

    event: NotRequired[Literal["restart"]]
    node: str
    replaced: bool
