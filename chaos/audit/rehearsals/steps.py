"""Runs the user's steps of a backup or a restore in a private copy."""

from __future__ import annotations

import re
from typing import NamedTuple

from blackstart._shared.masking.known import redacted
from blackstart._shared.masking.position import passwords_in, without_passwords
from blackstart.errors import InputError
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.judging.explanations import alarming_lines
from chaos.playbook.rehearsals import BackupProcedure, Step

STEP_S = 1800.0
SHELL_S = 120.0
OF_SQL = "ERROR"
"""psql goes on after an error, and exits with 0."""
OF_THE_SCHEMA = re.compile(r"ERROR.*(already exists|multiple primary keys)")
"""A dump creates what the new database has made already. That costs no row."""


class StepResult(NamedTuple):
    """What has become of a step, as clauses without secrets. Both are empty if it has simply succeeded."""

    failure: str = ""
    warning: str = ""


def refuse_steps_without_shell(sandbox: Sandbox, procedure: BackupProcedure) -> None:
    """Raises :class:`InputError`. The step would fail, and that would be taken for a flaw of the backup.

    The copy must have started: a shell may come from a mount, which a job may have filled.
    """
    for name in dict.fromkeys(step.service for step in (*procedure.backup, *procedure.restore)):
        has_succeeded, output = sandbox.run_shell(name, "exit 0", None, SHELL_S)
        if not has_succeeded:
            hint = "Run the step in another service that has a shell and mounts the same volume, or reaches the store."
            raise InputError(f"a step of the backup cannot run in {name}, where 'sh' fails: {output}", hint=hint)


def shown(sandbox: Sandbox, step: Step) -> str:
    """A step's command without secrets."""
    return sandbox.project.redact(without_passwords(step.run))


def run_step(sandbox: Sandbox, step: Step) -> StepResult:
    has_succeeded, output = sandbox.run_shell(step.service, step.run, step.user, STEP_S)
    output = redacted(output, passwords_in(step.run))
    command = f"in {step.service}, '{shown(sandbox, step)}'"
    if not has_succeeded:
        return StepResult(failure=f"{command} has failed: {output}")
    # With pipefail, which not every shell has, a sound 'yes | ...' would fail.
    errors = [line for line in alarming_lines(output) if "|" in step.run or OF_SQL in line]
    errors = [line for line in errors if not OF_THE_SCHEMA.search(line)]
    if not errors:
        return StepResult()
    return StepResult(warning=f"{command} has exited with 0, but printed '{errors[-1][:300]}'")
