"""``blackstart sweep``: a sweep around a test command in any language."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import tempfile
from contextlib import suppress
from functools import partial
from math import inf
from pathlib import Path
from typing import Annotated

import typer

import chaos
from blackstart._shared.aws.environment import STRANGERS
from blackstart._shared.command_line.options import seconds_of
from blackstart.errors import InputError
from blackstart.seed_files import packed_option
from blackstart.sweep.outcome import Gap, Outcome
from blackstart.sweep.results import claims_of, conclude, sightings_of
from blackstart.sweep.runs import Run, Trial, recording, timeout_for
from blackstart.sweep.search import Sweep, now
from blackstart.sweep.wording import describe, summary
from blackstart.testing import BlackstartError, Database, Server
from cluster.commands.serve import SeedOption
from cluster.commands.serving import PORT_MAX

app = typer.Typer(add_completion=False)

OUTPUT_SHOWN = 600
CONFLICT = "TransactionConflict"
"""Part of the error of a conflict, also where it cancels a transaction."""


@app.command()
def sweep(
    command: Annotated[list[str], typer.Argument(metavar="-- COMMAND", help="Runs the tests; exits 0 if they pass.")],
    faults: Annotated[str, typer.Option(metavar="A,B", help="default, all, or names of faults.")] = "default",
    time_limit: Annotated[
        float | None, typer.Option(parser=seconds_of, metavar="SECONDS", help="Try no more faults after this.")
    ] = None,
    port: Annotated[int, typer.Option(min=0, max=PORT_MAX, help="For tests with a fixed endpoint.")] = 0,
    seed: SeedOption = None,
    accept: Annotated[
        list[str] | None, typer.Option(metavar="LABEL", help="Accept a finding or an untested gap.")
    ] = None,
) -> None:
    """Rerun a test command once for each of its DynamoDB calls and each way in which that call can fail."""
    settings = Sweep(faults, inf if time_limit is None else time_limit)
    with Server(region_port=port) as server:
        try:
            database = server.database()
            database.ask("POST", "seed", [packed_option(each) for each in seed or ()])
        except BlackstartError as error:
            raise InputError(str(error)) from error
        database.make_default()
        start, began = database.snapshot(), now()

        def play(trial: Trial | None, timeout_s: float | None) -> Run:
            database.restore(start)
            with recording(database, trial, run := Run()):
                _execute(command, database, timeout_s, run)
            return run

        first = play(None, None)
        if first.failure:
            typer.echo(f"Without any fault, {first.failure}\nMake it pass first.", err=True)
            outcome = Outcome(gaps={Gap.FAILING_TEST: ""})
        else:
            rerun = partial(play, timeout_s=timeout_for(now() - began))
            outcome = settings.search(first, rerun, partial(typer.echo, err=True))
    raise typer.Exit(_report(outcome, accept or []))


def _report(outcome: Outcome, accepted: list[str]) -> int:
    """Print the findings and the verdict, and return the exit code."""
    found = sightings_of("", outcome, accepted)
    for _, finding in found:
        print(describe(finding, f"To repeat it: POST /api-faults {json.dumps(finding.trial.rule)}"))
    decision = conclude(claims_of("the command", outcome, accepted))
    sightings = [sighting for sighting, _ in found]
    for line in summary(decision, sightings, outcome.inapplicable, "To accept a label, use --accept LABEL."):
        print(line)
    return decision.exit_code


def _users_environment() -> dict[str, str]:
    """The environment without what :mod:`blackstart.__main__` adds, which would change what the command imports."""
    kept = {name: value for name, value in os.environ.items() if name not in (*STRANGERS, "PYTHONSAFEPATH")}
    first, _, rest = kept.get("PYTHONPATH", "").partition(os.pathsep)
    return {**kept, "PYTHONPATH": rest} if Path(first) == Path(chaos.__file__).parents[1] else kept


def _execute(command: list[str], database: Database, timeout_s: float | None, run: Run) -> None:
    """Run the command against the database, and record in ``run`` how it failed."""
    env = _users_environment() | database.environment
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        try:
            process = subprocess.Popen(
                command, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0
            )
        except OSError as error:
            raise InputError(f"{command[0]}: {error.strerror}", hint="Write the test command after --.") from error
        try:
            code = process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            run.failure = f"the command was still running after {timeout_s:.0f} s"
            return
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)  # children that stay would disturb the next run
            process.wait()
        if code:
            output.seek(0)
            printed = output.read()
            run.failure = f"the command exited with {code}: {printed[-OUTPUT_SHOWN:].strip()}"
            run.error_printed = CONFLICT in printed
