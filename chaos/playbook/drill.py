"""The parts of a playbook that only a drill has: a game day whose fault lasts until people have mitigated it."""

from __future__ import annotations

import shlex
from typing import Annotated, Literal, get_args

from pydantic import Field, field_validator

from blackstart._shared.masking.position import without_passwords
from blackstart.options import Strict
from chaos.faults.fields import VARIABLE_PATTERN, Exact, HumanTime
from chaos.machines.players_files import DEPLOY, FILE, FIRST_VERSION, HISTORY

ComposeCommand = Literal["exec", "kill", "restart", "rm", "run", "start", "stop", "unpause", "up"]


class ComposeStep(Strict):
    """A step of a drill's solution: a command of Compose on the private copy."""

    compose: list[Exact] = Field(min_length=1, description=f"its words, from {', '.join(get_args(ComposeCommand))} on")

    @field_validator("compose")
    @classmethod
    def begins_with_a_command(cls, words: list[str]) -> list[str]:
        if words[0] not in get_args(ComposeCommand):  # an option there could name another project
            raise ValueError(f"begin with one of {', '.join(get_args(ComposeCommand))}")
        return words

    @property
    def line(self) -> str:
        return without_passwords(shlex.join(["docker", "compose", *self.compose]))


class RollBackStep(Strict):
    """A step of a drill's solution: the first version of the copy's Compose file is deployed again."""

    roll_back: Literal[True] = Field(description="true")

    @property
    def line(self) -> str:
        return f"cp {HISTORY}/{FIRST_VERSION} {FILE} && {shlex.join(['docker', 'compose', *DEPLOY])}"


class Distraction(Strict):
    """A harmless variable that is the latest change to a private copy when its drill begins."""

    service: Exact = Field(description="of the Compose project")
    name: str = Field(pattern=VARIABLE_PATTERN, description="of the variable")
    value: Exact = Field(description="that it gets")


Text = Annotated[str, Field(min_length=1, max_length=500)]


class DrillSpec(Strict):
    """Settings of a drill, which is a playbook whose fault has ``until: mitigated``."""

    well_for: HumanTime = Field(
        default=30.0, ge=5, le=600, description="how long the load must be healthy again for the fault to be mitigated"
    )
    hidden: bool = Field(default=True, description="keep the plan from the players' page and the terminal")
    briefing: str = Field(default="", max_length=2000, description="what the players read on their page")
    runbook: str | None = Field(default=None, min_length=1, description="a text file that their page shows")
    activities: dict[str, Text] = Field(
        default={}, description="by route, what customers do with it, for the post-mortem: placing an order"
    )
    difficulty: Literal["easy", "medium", "hard"] | None = Field(default=None, description="for the facilitator")
    hints: list[Text] = Field(default=[], max_length=20, description="that the facilitator can give in turn")
    solution: list[ComposeStep | RollBackStep] = Field(
        default=[], max_length=20, description="the steps that repair it, which a rehearsal tries"
    )
    distraction: Distraction | None = None


class ResponsePromises(Strict):
    """Limits on a drill's times, from the first harm."""

    alert: HumanTime | None = Field(default=None, description="until an alert that pages, or an alarm of the canaries")
    acknowledged: HumanTime | None = Field(default=None, description="until a player marks it acknowledged")
    cause: HumanTime | None = Field(default=None, description="until a player marks the cause found")
    mitigated: HumanTime | None = Field(default=None, description="until the load is healthy again")
