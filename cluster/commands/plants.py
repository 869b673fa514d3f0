"""``blackstart cluster plants``: the seeded bugs, and which check catches each."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import TYPE_CHECKING

import typer
from rich.table import Table

from blackstart._shared.command_line.options import AsJson
from blackstart._shared.command_line.terminal import console, results
from blackstart.errors import InputError
from cluster.gameday.plants import Plant, Planted, catalogue, find_plant

if TYPE_CHECKING:
    from cluster.explore.plants import ExploredPlant
app = typer.Typer(add_completion=False)


@app.command()
def plants(as_json: AsJson = False) -> None:
    """List the seeded bugs, what each breaks, and what catches it: a game day's check or 'blackstart explore'."""
    found = catalogue()
    explored = only_explored()
    if as_json:
        told = {"plants": [plant.to_json() for plant in found], "explored": [one._asdict() for one in explored]}
        print(json.dumps({"schema": 1, **told}, indent=1))
        return
    out, notes, one = results(), console(), found[0]
    out.print(table_of(found))
    notes.print("\n[dim]Each in the playbook and with the seed that --json names, for example[/dim]")
    notes.print(f"blackstart run {one.playbook} --plant {one.name} --seed {one.seed}\n", soft_wrap=True)
    out.print(table_of(explored))
    notes.print("\n[dim]Most of these break the protocol in moments that only exploring finds, for example[/dim]")
    notes.print(f"blackstart explore --plant {explored[0].name}", soft_wrap=True)


def table_of(found: Sequence[Plant | ExploredPlant]) -> Table:
    """A table of seeded bugs. Names never wrap, so they can be copied."""
    table = Table(box=None, pad_edge=False, padding=(0, 2), header_style="bold")
    table.add_column("plant", no_wrap=True)
    table.add_column("breaks", overflow="fold")
    table.add_column("caught by", overflow="fold")
    for plant in found:
        table.add_row(plant.name, plant.breaks, plant.caught_by)
    return table


def only_explored() -> list[ExploredPlant]:
    """The seeded bugs that only the explorer's catalogues have."""
    from cluster.explore.plants import catalogue as explored
    from cluster.explore.plants import regressions

    known = {plant.name for plant in catalogue()}
    return [plant for plant in (*explored(), *regressions()) if plant.name not in known]


def for_game_days(name: str) -> Plant | ExploredPlant:
    """Look up a seeded bug for a game day, which may have any. Raises :class:`InputError` if it is unknown."""
    try:
        return find_plant(name)
    except InputError:
        explored = next((plant for plant in only_explored() if plant.name == name), None)
        if explored is None:
            raise
        return explored


def for_exploring(name: str) -> Planted:
    """Load a seeded bug for ``explore``. Raises :class:`InputError` if unknown or only a game day detects it."""
    from cluster.explore.plants import planted

    try:
        return planted(name)
    except InputError:
        known = next((plant for plant in catalogue() if plant.name == name), None)
        if known is None:
            raise
        hint = f"blackstart run {known.playbook} --plant {name} --seed {known.seed}"
        raise InputError(f"exploring cannot show the seeded bug '{name}', but a game day does", hint=hint) from None
