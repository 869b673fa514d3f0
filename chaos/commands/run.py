"""``blackstart run``: play a game day."""

from __future__ import annotations

import json
from contextlib import ExitStack, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any

import msgspec
import typer
from rich.console import Console
from rich.markup import escape

from blackstart.errors import ExitCode, InputError
from chaos.commands import remote
from chaos.commands.compose.flags import Allowed, ComposeOption, Profiles, Skipped
from chaos.commands.compose.private_copy import PrivateCopy
from chaos.commands.deployer import GIVE_TARGETS, REINSTALL, Replay, SeededBug, deployer
from chaos.commands.live import Display
from chaos.commands.operating.accept import AcceptOption
from chaos.commands.operating.environment import RunningOption, TargetsOption, ValuesOption, environment_of
from chaos.commands.options import ForceOption
from chaos.commands.repeat import repeat
from chaos.commands.show import show_plan, show_verdict
from chaos.commands.terminal import console, results
from chaos.commands.watching.receivers import Receivers
from chaos.engine.game import GameDay
from chaos.engine.stop import StopRequest, signals
from chaos.engine.system import RunOptions
from chaos.planning.prepare import ExternalTarget, Prepared
from chaos.search.player import Player
from chaos.systems.environment import Environment
from reports.phrases import counted
from reports.rundir import Verdict

app = typer.Typer(add_completion=False)

PlaybookArgument = Annotated[
    str,
    typer.Argument(help="A playbook file, the name of one that comes with Blackstart, or what explore has saved."),
]
NotifyOption = Annotated[
    str | None, typer.Option(metavar="FILE", help="Notification receivers; see 'blackstart schema notify'.")
]
SilenceOption = Annotated[
    bool, typer.Option("--silence", help="Silence the expected alarms in the Alertmanagers of --notify.")
]
JsonOption = Annotated[bool, typer.Option("--json", help="Print verdict.json on stdout; with --dry, the plan.")]
RepeatOption = Annotated[
    int | None,
    typer.Option("--repeat", min=1, max=1000, help="Play it so often, with shifted timing, and count the failures."),
]


@app.command()
def run(
    playbook: PlaybookArgument,
    runtime: Annotated[str | None, typer.Option(help="docker, local, kubernetes, embedded or simulated.")] = None,
    cluster: RunningOption = None,
    targets: TargetsOption = None,
    force: ForceOption = False,
    seed: Annotated[int | None, typer.Option(min=0, help="Override the playbook's seed.")] = None,
    values: ValuesOption = None,
    accept: AcceptOption = None,
    out: Annotated[Path, typer.Option(help="Where the run's directory goes.")] = Path("runs"),
    as_json: JsonOption = False,
    dry: Annotated[
        bool, typer.Option("--dry", help="Print the plan and stop; only a private copy is started.")
    ] = False,
    plant: Annotated[str | None, typer.Option(help="Run with a seeded bug; blackstart plants lists them.")] = None,
    no_human: Annotated[bool, typer.Option("--no-human", help="Never prompt for input.")] = False,
    keep: Annotated[bool, typer.Option("--keep", help="Leave the cluster up at the end.")] = False,
    notify: NotifyOption = None,
    silence: SilenceOption = False,
    repeats: RepeatOption = None,
    compose: ComposeOption = None,
    profiles: Profiles = None,
    skipped: Skipped = None,
    allowed: Allowed = None,
    context: remote.Context = None,
    namespace: remote.Namespace = None,
    image: remote.Image = None,
    storage_class: remote.StorageClass = None,
) -> None:
    """Run a game day: deploy, start the load, inject and revert faults, verify, and write a report."""
    flags = remote.flags_of(context, namespace, image, storage_class)
    environment = environment_of(runtime, cluster, targets, flags, plant=plant, keep=keep)
    private_copy = PrivateCopy.of(targets, compose, profiles, skipped, allowed)
    scenario = None if cluster or targets else deployer(GIVE_TARGETS).scenario(playbook)
    if repeats and (notify or keep or scenario):
        raise InputError("--repeat cannot go with --notify, --keep or a scenario of the simulator")
    if notify is not None and (scenario is not None or runtime == "simulated"):
        raise InputError("--notify needs the real clock", hint="Play a playbook with --runtime embedded.")
    if scenario is not None and accept:
        raise InputError("--accept is for playbooks", hint="Give it to 'blackstart recheck latest' afterwards.")
    if scenario is not None:
        raise typer.Exit(scenario(Replay(runtime, seed, plant, out, dry, as_json)))
    planted = deployer(REINSTALL).seeded_bug(plant) if plant is not None else None
    options = RunOptions(out=out, keep=keep, accepted=accept or ())
    if planted is not None:
        options = replace(options, plant=planted.name, plant_path=planted.path)
    if not dry and out.exists() and not out.is_dir():
        raise InputError(f"--out {out} is a file", hint="Give a directory; it is created if it does not exist.")
    with ExitStack() as stack:
        if private_copy is not None:
            environment = stack.enter_context(private_copy.started_for(playbook, values or ()))
        prepared = environment.prepare(playbook, seed, values or ())
        people = results() if dry else console()
        audience = audience_of(notify, prepared, people, silence=silence)
        _announce(prepared, planted, people, as_json=dry and as_json)
        if dry:
            return
        environment.confirm(force=force)
        if repeats:
            if not no_human and any(action.kind == "human" for action in prepared.plan.actions):
                raise InputError("--repeat cannot ask a person", hint="Use --no-human to go on without the answer.")
            player = Player(environment, options, values or ())
            raise typer.Exit(repeat(player, playbook, prepared.seed, repeats, as_json=as_json))
        finish(*play(environment, prepared, options, people, audience, no_human=no_human), as_json=as_json)


def _announce(prepared: Prepared, planted: SeededBug | None, people: Console, *, as_json: bool) -> None:
    if as_json:
        print(json.dumps(prepared.plan.to_json(), indent=2))
        return
    show_plan(prepared, people)
    if planted is not None:
        people.print(f"  [yellow]seeded bug[/yellow] {planted.name}: {planted.breaks}")


def audience_of(notify: str | None, prepared: Prepared, out: Console, *, silence: bool) -> Receivers | None:
    """Load the notification receivers of the ``--notify`` file; None without it. Raises :class:`InputError`."""
    if notify is None:
        if silence:
            raise InputError("--silence needs an Alertmanager: name a file of receivers with --notify")
        return None
    return Receivers(notify, prepared, out, silenced=silence)


def play(
    environment: Environment,
    prepared: Prepared,
    options: RunOptions,
    people: Console,
    audience: Receivers | None,
    *,
    no_human: bool,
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
        if not no_human:
            options = replace(options, ask=display.ask)
        game = environment.game_day(prepared, options, stop, tell, display.progress)
        if game.system.about.kind == "simulated":
            display.simulated = game.clock.now
        verdict = game.play()
    return game, verdict


def finish(game: GameDay, verdict: Verdict, *, as_json: bool) -> None:
    """Print the verdict and exit with its code."""
    people = results(beside_json=as_json)
    met = sum(fault.effect == "confirmed" for fault in verdict.faults)
    if verdict.verdict == "passed" and met and isinstance(game.prepared.subject, ExternalTarget):
        luck = f"It met {counted(met, 'fault')} in one play, which can pass by luck: try run --repeat 10, or explore."
        verdict = msgspec.structs.replace(verdict, why=[*verdict.why, luck])
    show_verdict(verdict, game.run.report, people)
    if as_json:
        print(game.run.verdict.read_text().rstrip())
    if game.failure is not None:
        console().print(f"[red]error:[/red] {escape(str(game.failure))}", soft_wrap=True)
        if verdict.verdict != "failed":
            raise typer.Exit(ExitCode.PLATFORM)
    raise typer.Exit(verdict.exit_code)
