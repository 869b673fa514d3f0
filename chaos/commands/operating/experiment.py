"""``blackstart experiment``: runs a Chaos Toolkit experiment with that tool's own library, and gives it a verdict."""

from __future__ import annotations

import importlib.util
import json
import logging
import os
from collections.abc import Iterator
from contextlib import contextmanager
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any

import typer

from blackstart._shared.documents.variables import settings
from blackstart._shared.masking.known import KNOWN
from blackstart._shared.masking.position import credentials_in
from blackstart.errors import InputError
from chaos.commands.operating.accept import AcceptOption
from chaos.commands.operating.journal_claims import decision_on

app = typer.Typer(add_completion=False)


class RollbackStrategy(StrEnum):
    """When an experiment's rollbacks run, as Chaos Toolkit names the choices."""

    DEFAULT = "default"
    ALWAYS = "always"
    NEVER = "never"
    DEVIATED = "deviated"


@app.command()
def experiment(
    file: Annotated[Path, typer.Argument(exists=True, dir_okay=False, help="The experiment, in JSON or YAML.")],
    values: Annotated[
        list[str] | None, typer.Option("--set", "--var", metavar="NAME=VALUE", help="A value for its configuration.")
    ] = None,
    journal_path: Annotated[Path, typer.Option(dir_okay=False, help="Where its journal goes.")] = Path("journal.json"),
    rollback_strategy: Annotated[RollbackStrategy | None, typer.Option(help="When to run rollbacks.")] = None,
    accept: AcceptOption = None,
    dry: Annotated[bool, typer.Option("--dry", help="Validate it and stop.")] = False,
) -> None:
    """Run a Chaos Toolkit experiment as it is. Its activities run with your privileges and no blast radius limit."""
    if importlib.util.find_spec("chaoslib") is None:
        raise InputError("experiments need Chaos Toolkit's library", hint="pip install 'blackstart[chaostoolkit]'")
    if not os.access(journal_path.parent, os.W_OK):
        raise InputError(f"--journal-path: nothing can be written in {journal_path.parent}")
    with logged():
        journal = run(file, settings(values or ()), rollback_strategy, dry=dry)
    if journal is not None:
        journal_path.write_text(KNOWN.mask_json(json.dumps(journal, indent=2, default=str)) + "\n")
        decision = decision_on(journal, accept or ())
        print(f"{decision.word.upper()}  {decision.sentence}")
        print(f"{'deviated' if journal['deviated'] else journal['status']}; journal: {journal_path}")
        raise typer.Exit(decision.exit_code)


def run(file: Path, values: dict[str, str], rollbacks: str | None, *, dry: bool) -> dict[str, Any] | None:
    """Run an experiment with Chaos Toolkit's own settings; return its journal, or None if ``dry``."""
    from chaoslib.control import load_global_controls
    from chaoslib.exceptions import ChaosException
    from chaoslib.experiment import ensure_experiment_is_valid, run_experiment
    from chaoslib.loader import load_experiment
    from chaoslib.settings import load_settings
    from chaoslib.types import Schedule, Strategy

    own = load_settings() or {}
    try:
        load_global_controls(own)
        loaded = load_experiment(str(file), own)
        ensure_experiment_is_valid(loaded)
        KNOWN.add(secrets_in(loaded, values))
        runtime = loaded.get("runtime", {})
        hypothesis = runtime.get("hypothesis", {})
        strategy = Strategy.from_string(hypothesis.get("strategy", "default"))
        schedule = Schedule(hypothesis.get("frequency", 1.0), hypothesis.get("fail_fast", False))
        if rollbacks := rollbacks or runtime.get("rollbacks", {}).get("strategy"):
            own.setdefault("runtime", {})["rollbacks"] = {"strategy": str(rollbacks)}
    except (ChaosException, ValueError, AttributeError, TypeError) as error:  # the last two: a malformed file
        raise InputError(f"{file} is not a valid experiment: {error}") from None
    return None if dry else dict(run_experiment(loaded, own, (values, {}), strategy, schedule))


def secrets_in(loaded: dict[str, Any], values: dict[str, str]) -> Iterator[str]:
    """The secrets that an experiment has or takes from the environment, and the passwords of its configuration."""

    def value_of(written: Any) -> str:
        return os.environ.get(written.get("key", ""), "") if isinstance(written, dict) else str(written)

    for group in (loaded.get("secrets") or {}).values():
        yield from map(value_of, group.values())
    configuration = {name: value_of(written) for name, written in (loaded.get("configuration") or {}).items()}
    yield from credentials_in(configuration | values, [])


@contextmanager
def logged() -> Iterator[None]:
    """Send Chaos Toolkit's log messages to stderr while the context is open."""
    logger, handler = logging.getLogger("chaostoolkit"), logging.StreamHandler()
    logger.setLevel(logging.INFO)
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)
