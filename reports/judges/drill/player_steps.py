"""What the players of a drill have done to its private copy: the events ``step``, and their wording. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final, Literal

import msgspec

from blackstart._shared.phrases import counted, shortened

EVENT: Final = "step"
Kind = Literal[
    "command", "restarted", "replaced", "changed", "scaled", "started", "stopped", "removed", "paused", "resumed",
    "reloaded", "volume-removed",
]  # fmt: skip
STARTING: Final = ("restarted", "replaced", "changed", "started", "scaled")
RECORDED: Final = (
    "What you do to the copy enters the timeline: restarts, scaling, changed settings, and the commands that you start "
    "in its containers, without passwords."
)
UNSEEN: Final = "What was typed into an interactive shell or client, and edits of mounted files, are not seen."


class PlayerStep(msgspec.Struct, frozen=True, kw_only=True):
    """One thing that the players have done to a service, or to a volume. Times are Unix seconds."""

    kind: Kind
    service: str
    began_wall: float
    ended_wall: float
    command: list[str] = []
    """With its secrets masked."""
    settings: list[str] = []
    """The names of those that have changed."""
    replicas: int = 0
    """After scaling."""

    @property
    def label(self) -> str:
        return self.kind.removeprefix("volume-").capitalize()

    @property
    def clause(self) -> str:
        """It names only the program of a command, so that it may be passed on."""
        if self.kind == "command":
            program = self.command[0].rpartition("/")[2]
            return f"{program} was run in {self.service}"
        if self.kind == "changed":
            return f"{self.service} was deployed with a change of {shortened(self.settings)}"
        if self.kind == "scaled":
            return f"{self.service} was scaled to {counted(self.replicas, 'replica')}"
        if self.kind == "volume-removed":
            return f"the volume of {self.service} was removed"
        return f"{self.service} was {self.kind}"


def step_of(event: Mapping[str, Any]) -> PlayerStep | None:
    """None for other events. Outside a private copy, restarts are all that is seen of the players."""
    if event.get("event") == EVENT:
        return msgspec.convert(event, PlayerStep)
    if event.get("event") != "restart":
        return None
    kind: Kind = "replaced" if event["replaced"] else "restarted"
    return PlayerStep(kind=kind, service=event["node"], began_wall=event["wall"], ended_wall=event["wall"])


def steps_in(events: Iterable[Mapping[str, Any]]) -> list[PlayerStep]:
    """In the order in which they began."""
    return sorted(filter(None, map(step_of, events)), key=lambda step: step.began_wall)
