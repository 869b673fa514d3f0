"""``blackstart explore``: searches for bugs with random game days."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from chaos.commands.deployer import REINSTALL, Exploration, deployer

app = typer.Typer(add_completion=False)


@app.command()
def explore(
    seeds: Annotated[int | None, typer.Option(min=1, help="How many seeds to play: 300, with --plants 2000.")] = None,
    start: Annotated[int | None, typer.Option(min=0, help="The first seed: 0, with --soak a random one.")] = None,
    mutants: Annotated[
        int | None, typer.Option(min=0, help="Mutated runs to play after each seed: 0, with --soak 1.")
    ] = None,
    soak: Annotated[
        bool, typer.Option("--soak", help="Use fresh seeds and mutants, keep going, and fail on an unreached probe.")
    ] = False,
    plant: Annotated[
        str | None, typer.Option(help="Enable a seeded bug; exit 0 at the first seed that finds it, or else 1.")
    ] = None,
    wanted: Annotated[
        list[str] | None,
        typer.Option("--with", metavar="FEATURE", help="Add a feature or fault to every seed; repeatable."),
    ] = None,
    plants: Annotated[bool, typer.Option("--plants", help="Measure how soon each seeded bug is found.")] = False,
    shrink: Annotated[
        str | None, typer.Option(metavar="SEED", help="Reduce this failing seed or saved scenario.")
    ] = None,
    replay: Annotated[Path | None, typer.Option(help="Play a saved scenario.")] = None,
    out: Annotated[Path, typer.Option(help="Where shrunk scenarios and failing mutants are saved.")] = Path(
        "runs/explore"
    ),
    jobs: Annotated[int, typer.Option(min=0, help="Worker processes; 0: one for each core.")] = 0,
    keep_going: Annotated[bool, typer.Option("--keep-going", help="Do not stop at the first failing seed.")] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print the summary as JSON on stdout.")] = False,
) -> None:
    """Explore the cluster in the simulator: random topologies, loads and faults, checked at every step."""
    options = Exploration(
        seeds, start, mutants, soak, plant, wanted or [], plants, shrink, replay, out, jobs, keep_going, as_json
    )
    raise typer.Exit(deployer(REINSTALL).explore(options))
