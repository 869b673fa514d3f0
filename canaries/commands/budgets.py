"""``blackstart alarms budgets``: prints how much of each objective's error budget is left, and how fast it burns."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated

import typer
from rich.table import Table
from rich.text import Text

from blackstart._shared.command_line.options import AsJson
from blackstart._shared.command_line.terminal import results
from blackstart._shared.phrases import percent, span
from blackstart.errors import ExitCode, InputError
from canaries.alarms.trouble import reads_only_mark
from canaries.commands.breakdown import is_of_cluster
from canaries.rules.budget import OBJECTIVES, SERIES, ErrorBudget, budgets
from canaries.rules.file import load
from reports.rundir import read_events
from reports.rundir.events import events_of
from reports.rundir.vocabulary.alarms import CanariesEvent


def print_budgets(
    directory: Annotated[
        Path, typer.Argument(metavar="[DIR]", help="A canary run, or its parent directory for the latest run.")
    ] = Path("runs"),
    rules: Annotated[
        str | None, typer.Option(metavar="FILE", help="Use the objectives in this file, not the canaries' own.")
    ] = None,
    check: Annotated[
        bool, typer.Option("--check", help="Exit with 1 if a budget is used up or has no data of the last hour.")
    ] = False,
    as_json: AsJson = False,
) -> None:
    """Print how much of each objective's error budget is left, and how fast it burns."""
    objectives = [] if rules is None else load(rules)[0].objectives
    if rules is not None and not objectives:
        raise InputError(f"{rules}: has no objectives", hint="'blackstart schema rules --example' prints some.")
    files = [*directory.glob(f"{SERIES}*")] or [*directory.glob(f"*/{SERIES}*")]
    # Readers touch the shared memory, and leave an empty log.
    written = [path for path in files if not path.name.endswith("-shm") and path.stat().st_size]
    if not written:
        raise InputError(
            f"no canaries have written to {directory}", hint="'blackstart canaries' does; game days keep no budgets."
        )
    run = max(written, key=lambda path: path.stat().st_mtime).parents[1]
    events, _ = read_events(run / "events.jsonl")
    read_only = next(
        (event["read_only"] for event in reversed(events_of(CanariesEvent, events)) if "read_only" in event), ()
    )
    if not (found := budgets(run, objectives=objectives, read_only=read_only)):
        raise InputError(f"{run}: no window is over yet, or {SERIES} or {OBJECTIVES} is damaged")
    if as_json:
        print(json.dumps({"schema": 1, "run": str(run), "budgets": [asdict(budget) for budget in found]}))
    else:
        print(run)
        for name in dict.fromkeys(budget.objective for budget in found):
            _show([budget for budget in found if budget.objective == name], is_of_cluster(run))
    if check and any(budget.left is None or budget.left <= 0 or budget.burn_rate is None for budget in found):
        raise typer.Exit(int(ExitCode.FAILED))


def _show(budgets: Sequence[ErrorBudget], has_zones: bool) -> None:
    since = datetime.fromtimestamp(min(budget.since for budget in budgets), UTC)
    mark = reads_only_mark([name for budget in budgets for name in budget.read_only])
    print(f"\n{budgets[0].title}: {budgets[0].promise}, since {since:%Y-%m-%d %H:%M} UTC{mark}")
    table = Table(
        f"source {budgets[0].source}" if budgets[0].source else "az",
        "watched",
        "available,\nmedian canary" if has_zones and not budgets[0].source else "available",
        "spent",
        "left",
        "burn, last hour",
        box=None,
        header_style="dim",
    )
    for it in budgets:
        cells = ["no data"]
        if it.availability is not None and it.left is not None:
            spent = f"{span(it.spent_s)} of {span(it.allowed_s)}"
            burn = "no data" if it.burn_rate is None else f"{it.burn_rate:,.1f}x"
            cells = [span(it.watched_s), percent(it.availability), spent, percent(it.left), burn]
        table.add_row(Text(it.az or "all"), *cells, style="red" if (it.left or 0) < 0 else None)
    results(beside_json=False).print(table)
