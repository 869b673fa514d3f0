"""``blackstart run``: play a game day."""

from __future__ import annotations

import json
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any

import msgspec
import typer
from rich.console import Console
from rich.markup import escape

from blackstart._shared.documents.source import read_text
from blackstart.errors import ExitCode, InputError
from chaos.commands import remote
from chaos.commands.live import Display
from chaos.commands.operating.accept import AcceptOption
from chaos.commands.operating.environment import Environment, RunningOption, TargetsOption, ValuesOption
from chaos.commands.options import ForceOption
from chaos.commands.show import show_plan, show_verdict
from chaos.commands.terminal import console, results
from chaos.commands.watching.receivers import Receivers
from chaos.engine.game import GameDay, Listener
from chaos.engine.stop import StopRequest, signals
from chaos.engine.system import RunOptions
from chaos.nemesis.availability import refuse_on_machines
from chaos.planning.prepare import ExternalTarget, Prepared
from cluster.gameday.commands.plants import for_exploring, for_game_days
from cluster.gameday.explore.scenario import Scenario, to_yaml
from cluster.gameday.planning.playable import refuse_unplayable
from cluster.runtime import attach, choose, why_embedded
from reports.rundir import Verdict

app = typer.Typer(add_completion=False)


@app.command()
def run(
    playbook: Annotated[
        str,
        typer.Argument(
            help="A playbook file, the name of one that comes with Blackstart, or what explore --shrink saved."
        ),
    ],
    runtime: Annotated[str | None, typer.Option(help="docker, local, kubernetes, embedded or simulated.")] = None,
    cluster: RunningOption = None,
    targets: TargetsOption = None,
    force: ForceOption = False,
    seed: Annotated[int | None, typer.Option(min=0, help="Override the playbook's seed.")] = None,
    values: ValuesOption = None,
    accept: AcceptOption = None,
    out: Annotated[Path, typer.Option(help="Where the run's directory goes.")] = Path("runs"),
    as_json: Annotated[
        bool, typer.Option("--json", help="Print verdict.json on stdout; with --dry, the plan.")
    ] = False,
    dry: Annotated[bool, typer.Option("--dry", help="Print the plan and stop: nothing is touched.")] = False,
    plant: Annotated[str | None, typer.Option(help="Run with a seeded bug; blackstart plants lists them.")] = None,
    no_human: Annotated[bool, typer.Option("--no-human", help="Never prompt for input.")] = False,
    keep: Annotated[bool, typer.Option("--keep", help="Leave the cluster up at the end.")] = False,
    notify: Annotated[
        str | None, typer.Option(metavar="FILE", help="Notification receivers; see 'blackstart schema notify'.")
    ] = None,
    silence: Annotated[
        bool, typer.Option("--silence", help="Silence the expected alarms in the Alertmanagers of --notify.")
    ] = False,
    context: remote.Context = None,
    namespace: remote.Namespace = None,
    image: remote.Image = None,
    storage_class: remote.StorageClass = None,
) -> None:
    """Run a game day: deploy, start the load, inject and revert faults, verify, and write a report."""
    environment = Environment(runtime, cluster, targets, remote.flags_of(context, namespace, image, storage_class))
    environment.check(plant=plant, keep=keep)
    scenario = None if cluster or targets else scenario_of(playbook)
    if notify is not None and (scenario is not None or runtime == "simulated"):
        raise InputError("--notify needs the real clock", hint="Play a playbook with --runtime embedded.")
    if scenario is not None and accept:
        raise InputError("--accept is for playbooks", hint="Give it to 'blackstart recheck latest' afterwards.")
    if scenario is not None:
        raise typer.Exit(run_scenario(scenario, runtime, seed, plant, out, dry=dry, as_json=as_json))
    planted = for_game_days(plant) if plant is not None else None
    prepared = environment.prepare(playbook, seed, values or ())
    people = results() if dry else console()
    audience = audience_of(notify, prepared, people, silence=silence)
    if dry and as_json:
        print(json.dumps(prepared.plan.to_json(), indent=2))
        return
    show_plan(prepared, people)
    if planted is not None:
        people.print(f"  [yellow]seeded bug[/yellow] {planted.name}: {planted.breaks}")
    if dry:
        return
    if out.exists() and not out.is_dir():
        raise InputError(f"--out {out} is a file", hint="Give a directory; it is created if it does not exist.")
    environment.allow(force=force)
    options = RunOptions(
        runtime=runtime, cluster=cluster, out=out, keep=keep, flags=environment.flags, accepted=accept or ()
    )
    if planted is not None:
        options = replace(options, plant=planted.name, plant_path=planted.path)
    finish(*play(prepared, options, people, audience, no_human=no_human), as_json=as_json)


def audience_of(notify: str | None, prepared: Prepared, out: Console, *, silence: bool) -> Receivers | None:
    """Load the notification receivers of the ``--notify`` file; None without it. Raises :class:`InputError`."""
    if notify is None:
        if silence:
            raise InputError("--silence needs an Alertmanager: name a file of receivers with --notify")
        return None
    return Receivers(notify, prepared, out, silenced=silence)


def play(
    prepared: Prepared, options: RunOptions, people: Console, audience: Receivers | None, *, no_human: bool
) -> tuple[GameDay, Verdict]:
    """Run the game day with live display and notifications."""

    def tell(event: dict[str, Any]) -> None:
        try:
            if audience is not None:
                audience.hear(event)
        finally:
            display.take(event)

    stop = StopRequest()
    with audience or nullcontext(), signals(stop), Display(prepared, people) as display:
        game = game_on(prepared, replace(options, ask=None if no_human else display.ask), stop, display, tell)
        verdict = game.play()
    return game, verdict


def game_on(prepared: Prepared, options: RunOptions, stop: StopRequest, display: Display, tell: Listener) -> GameDay:
    """Build the :class:`GameDay` for an external system, a running cluster, or a new cluster on the chosen runtime."""
    if isinstance(prepared.subject, ExternalTarget):
        from chaos.systems.external.system import ExternalSystem

        return GameDay(prepared, options, stop, tell, ExternalSystem(prepared, stop))
    if options.cluster is not None:
        from cluster.gameday.running import RunningCluster

        running = RunningCluster(prepared, options, stop, display.progress, attach(options.cluster))
        return GameDay(prepared, options, stop, tell, running)
    if options.runtime == "simulated":
        from cluster.gameday.simulated.day import SimulatedDay

        simulated = SimulatedDay(prepared, options, stop, tell)
        display.simulated = simulated.clock.now
        return simulated
    if options.runtime == "embedded" or (options.runtime is None and not prepared.topology.engines and only_embedded()):
        from cluster.gameday.simulated.day import SimulatedDay
        from cluster.gameday.simulated.embedded import EmbeddedSystem

        refuse_unplayable(prepared.plan.actions, "embedded")
        return SimulatedDay(prepared, options, stop, tell, EmbeddedSystem)
    from cluster.gameday.deployed import ClusterSystem

    refuse_on_machines(prepared.plan.actions, here=not (prepared.topology.engines or options.flags))
    return GameDay(prepared, options, stop, tell, ClusterSystem(prepared, options, stop, display.progress))


def only_embedded() -> bool:
    """Whether only the embedded runtime works here; if so, prints why."""
    if choose().kind != "embedded":
        return False
    note = f"note: all nodes share one process (embedded). The other runtimes would need more. {why_embedded()}"
    console().print(note, markup=False, soft_wrap=True)
    return True


def scenario_of(name: str) -> tuple[Path, Scenario] | None:
    """Load a scenario saved by ``blackstart explore``; None if ``name`` is a playbook or not a file."""
    path = Path(name)
    if not path.is_file() or "\nexplore:" not in f"\n{(text := read_text(path))}":
        return None
    from cluster.gameday.explore.recorded import scenario_in

    scenario = scenario_in(text, name)
    return None if scenario is None else (path, scenario)


def run_scenario(
    found: tuple[Path, Scenario],
    runtime: str | None,
    seed: int | None,
    plant: str | None,
    out: Path,
    *,
    dry: bool,
    as_json: bool,
) -> int:
    """Run a scenario from ``explore`` in the simulator; return the exit code."""
    from cluster.gameday.explore.recorded import play_recorded, with_options

    path, scenario = found
    if runtime not in (None, "simulated"):
        raise InputError(
            f"{path} is a scenario of blackstart explore, and --runtime {runtime} cannot play it",
            hint="Leave --runtime out: its times are too fine for anything but the simulator.",
        )
    scenario = with_options(scenario, seed, plant)
    if dry and as_json:
        print(json.dumps(msgspec.to_builtins(scenario), indent=2))
        return 0
    (results() if dry else console()).print(to_yaml(scenario), markup=False, soft_wrap=True)
    if dry:
        return 0
    module = for_exploring(scenario.plant) if scenario.plant else None
    run, verdict = play_recorded(scenario, module, path.stem, out)
    show_verdict(verdict, run.report, results(beside_json=as_json))
    if as_json:
        print(run.verdict.read_text().rstrip())
    return int(verdict.exit_code)


def finish(game: GameDay, verdict: Verdict, *, as_json: bool) -> None:
    """Print the verdict and exit with its code."""
    show_verdict(verdict, game.run.report, results(beside_json=as_json))
    if as_json:
        print(game.run.verdict.read_text().rstrip())
    if game.failure is not None:
        console().print(f"[red]error:[/red] {escape(str(game.failure))}", soft_wrap=True)
        if verdict.verdict != "failed":
            raise typer.Exit(ExitCode.PLATFORM)
    raise typer.Exit(verdict.exit_code)
