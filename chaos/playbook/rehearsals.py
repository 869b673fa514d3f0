"""The actions that rehearse operations on a user's system: a restore, an upgrade and a surge."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import ClassVar, Literal

from pydantic import Field, model_validator

from blackstart._shared.masking.position import without_passwords
from blackstart.errors import InputError
from blackstart.nodes import NodeRef
from blackstart.options import Strict
from chaos.actions import Planned, SystemAction
from chaos.faults.fields import Duration, Exact
from reports.judges.words.rehearsals import RESTORE_BACKUP, SURGE, UPGRADE

ON_A_COPY = (RESTORE_BACKUP, UPGRADE)
"""The actions that destroy containers and data, and so are played only on a private copy."""
STEPS_MAX = 20
KEPT_MAX = 100


class Step(Strict):
    """One step of a backup or a restore: a shell command in a container. All containers share the directory /backup."""

    service: Exact = Field(description="where it runs: in the service's container, or in a new one if that is not up")
    run: Exact = Field(min_length=1, description="for sh -c")
    user: Exact | None = Field(default=None, description="by default, the service's")
    running: list[Exact] | None = Field(
        default=None, description="the services that are up meanwhile; by default all for a backup, none for a restore"
    )


class RestoreExpectations(Strict):
    back_within: Duration | None = Field(
        default=None, gt=0, description="from the loss of all data until a new write succeeds"
    )


class BackupProcedure(Strict):
    """How a project is backed up, and how it is restored after all its data was lost."""

    backup: list[Step] = Field(min_length=1, max_length=STEPS_MAX, description="one step, or several")
    restore: list[Step] = Field(min_length=1, max_length=STEPS_MAX, description="the same, on empty volumes")
    keep: list[Exact] = Field(
        default=[],
        max_length=KEPT_MAX,
        description="files and directories in bind mounts that come back without the backup, besides what git tracks",
    )
    expect: RestoreExpectations = RestoreExpectations()

    def services(self) -> set[str]:
        """All that its steps name."""
        return {name for step in (*self.backup, *self.restore) for name in (step.service, *(step.running or ()))}


class _OnACopy(SystemAction):
    undone: ClassVar[str] = "nothing: the private copy is removed"
    open_ended: ClassVar[bool] = True
    builds_up: ClassVar[bool] = True

    with_: Strict

    def complete(self, planned: Planned, nodes: Sequence[NodeRef]) -> Planned:
        options = self.with_.model_dump(by_alias=True, exclude_none=True)
        return planned._replace(targets=tuple(node.name for node in nodes), options=options)

    @classmethod
    def check_schedule(cls, actions: Sequence[Planned]) -> None:
        rehearsals = [action for action in actions if action.kind in ON_A_COPY]
        if rehearsals and any(action.kind != "human" and action is not rehearsals[0] for action in actions):
            raise InputError(f"'{rehearsals[0].name}' replaces containers, so it must be the method's only action")


class RestoreBackupAction(_OnACopy):
    """On a private copy: makes a backup under the journeys' load, destroys all data, and restores the backup."""

    action: Literal["restore-backup"]
    with_: BackupProcedure

    def complete(self, planned: Planned, nodes: Sequence[NodeRef]) -> Planned:
        """The plan is printed and stored, so its steps have no passwords. The rehearsal runs those of the playbook."""
        planned = super().complete(planned, nodes)
        for step in (*planned.options["backup"], *planned.options["restore"]):
            step["run"] = without_passwords(step["run"])
        return planned


class UpgradeOptions(Strict):
    """The release that the private copy starts in."""

    from_: Exact = Field(min_length=1, description="a git reference of the project, or another Compose file")


class UpgradeAction(_OnACopy):
    """On a private copy: goes from an earlier release to the working tree and back, under the journeys' load."""

    action: Literal["upgrade"]
    with_: UpgradeOptions


class SurgeOptions(Strict):
    """The extra request rate of a surge."""

    rate: float = Field(gt=0, le=100_000, description="operations a second on top of the load's")
    ramp: Duration = Field(default=0.0, description="time to rise from zero to the full rate")


class SurgeAction(SystemAction):
    """More of the load's requests for a while, whether they are answered or not."""

    undone: ClassVar[str] = "nothing: the load's drivers end it by their schedule"
    builds_up: ClassVar[bool] = True

    action: Literal["surge"]
    for_: Duration = Field(description="how long; at least 3s")
    until: Literal["mitigated"] | None = Field(
        default=None, description="makes it a drill, whose surge requests only the load's URLs; 'for' at most"
    )
    with_: SurgeOptions

    @model_validator(mode="after")
    def long_enough(self) -> SurgeAction:
        if self.for_ < max(3.0, self.with_.ramp):
            raise ValueError("a surge must last at least 3s, and as long as its ramp")
        return self

    def complete(self, planned: Planned, nodes: Sequence[NodeRef]) -> Planned:
        return planned._replace(targets=("the load",), options={"rate": self.with_.rate, "ramp": self.with_.ramp})


def refuse_overlapping_surges(actions: Sequence[Planned]) -> None:
    """A user's load follows one curve. ``actions`` are in order of their start."""
    for earlier, later in pairwise(action for action in actions if action.kind == SURGE):
        if later.start_s < earlier.end_s:
            raise InputError(f"'{later.name}' begins before '{earlier.name}' has ended")
