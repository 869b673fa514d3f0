"""What the players of a drill have done to its private copy: the events ``step``, and their wording. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

from blackstart._shared.phrases import counted, shortened
from reports.rundir import Event
from reports.rundir.events import is_a
from reports.rundir.vocabulary.drills import RestartEvent, StepEvent, StepKind

STARTING: Final = ("restarted", "replaced", "changed", "started", "scaled")
RECORDED: Final = (
    "What you do to the copy enters the timeline: restarts, scaling, changed settings, and the commands that you start "
    "in its containers, without passwords."
)
UNSEEN: Final = "What was typed into an interactive shell or client, and edits of mounted files, are not seen."


class PlayerStep(msgspec.Struct, frozen=True, kw_only=True):
    """One thing that the players have done to a service, or to a volume. Times are Unix seconds."""

    kind: StepKind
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


def step_of(event: Event) -> PlayerStep | None:
    """None for other events. Outside a private copy, restarts are all that is seen of the players."""
    if is_a(event, StepEvent):
        return msgspec.convert(event, PlayerStep)
    if not is_a(event, RestartEvent):
        return None
    kind: StepKind = "replaced" if event["replaced"] else "restarted"
    return PlayerStep(kind=kind, service=event["node"], began_wall=event["wall"], ended_wall=event["wall"])


def steps_in(events: Iterable[Event]) -> list[PlayerStep]:
    """In the order in which they began."""
    return sorted(filter(None, map(step_of, events)), key=lambda step: step.began_wall)
