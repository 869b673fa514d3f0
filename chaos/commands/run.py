"""``blackstart run``: plays a game day, which injects a playbook's faults under load, and writes its report."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import AbstractContextManager, ExitStack, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, NamedTuple

import msgspec
import typer
from rich.console import Console
from rich.markup import escape

from blackstart._shared.command_line.options import ForceOption, PublicUrlOption
from blackstart._shared.command_line.terminal import console, results
from blackstart._shared.phrases import counted, sentence
from blackstart.errors import ExitCode, InputError
from chaos.commands import remote
from chaos.commands.compose.flags import Allowed, ComposeOption, Profiles, Skipped
from chaos.commands.compose.private_copy import PrivateCopy
from chaos.commands.deployer import GIVE_TARGETS, REINSTALL, Replay, SeededBug, deployer
from chaos.commands.drills.flags import Addresses, ApplicationPort, ApplicationUrl, Rehearse
from chaos.commands.following.ending import show_ending
from chaos.commands.following.live import Display, page_line
from chaos.commands.following.receivers import Receivers
from chaos.commands.following.run_page import NAME as LIVE_PAGE
from chaos.commands.following.run_page import RunPage
from chaos.commands.operating.accept import AcceptOption
from chaos.commands.operating.cpu_weight import CpuWeight, weighted_for
from chaos.commands.operating.environment import RunningOption, TargetsOption, ValuesOption, environment_of
from chaos.commands.repeat import repeat
from chaos.commands.show import show_hidden_plan, show_plan
from chaos.engine.environment import Environment
from chaos.engine.game import GameDay
from chaos.engine.stop import StopRequest, signals
from chaos.engine.system import RunOptions
from chaos.machines.docker import engine
from chaos.planning.prepare import Prepared
from chaos.playbook.catalogue import catalogue
from chaos.playbook.load import PLAYBOOKS
from chaos.search.player import Player
from chaos.search.result import REPEATS_MAX
from reports.judges.drill.secrecy import event_for_terminal, public_event
from reports.rundir import Event, Verdict

if TYPE_CHECKING:
    from chaos.commands.drills.pages import HostedDrill

NO_PAGE = "--port and --public-url are for a live page, and this run has none"
USE_DASHBOARD = "Start 'blackstart dashboard' instead."

app = typer.Typer(add_completion=False)


def require_playbook(playbook: str) -> str:
    """The callback of a playbook argument. Without one, it lists the catalogue and raises :class:`InputError`."""
    if playbook:
        return playbook
    themes, people = catalogue(), console()
    width = max(len(entry.name) for entries in themes.values() for entry in entries)
    for theme, entries in themes.items():
        people.print(f"[bold]{theme}:[/bold]")
        for name, title in entries:
            people.print(escape(f"  {name:<{width}}  {title}"), soft_wrap=True)
        people.print()
    hint = "Give a file or one of these names: 'blackstart run NAME' plays it, 'blackstart plan NAME' describes it."
    raise InputError("Missing argument 'playbook'.", hint=hint)


PlaybookArgument = Annotated[
    str,
    typer.Argument(
        help="A playbook file, the name of one that comes with Blackstart, what explore has saved, "
        "or a directory of drills to draw from. "
        "Without it, the error lists the catalogue.",
        callback=require_playbook,
        show_default=False,
    ),
]
DryOption = Annotated[bool, typer.Option("--dry", help="Print the plan and stop; only a private copy is started.")]
PortOption = Annotated[
    int, typer.Option(min=0, max=65535, help="Port of loopback for the live page; by default, a free one.")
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
    typer.Option(
        "--repeat", min=1, max=REPEATS_MAX, help="Play it so often, with shifted timing, and count the failures."
    ),
]


@app.command()
def run(
    playbook: PlaybookArgument = "",
    runtime: Annotated[str | None, typer.Option(help="docker, local, kubernetes, embedded or simulated.")] = None,
    cluster: RunningOption = None,
    targets: TargetsOption = None,
    force: ForceOption = False,
    seed: Annotated[int | None, typer.Option(min=0, help="Override the playbook's seed.")] = None,
    values: ValuesOption = None,
    accept: AcceptOption = None,
    out: Annotated[Path, typer.Option(help="Where the run's directory goes.")] = Path("runs"),
    as_json: JsonOption = False,
    dry: DryOption = False,
    plant: Annotated[
        str | None, typer.Option(help="Run with a seeded bug; blackstart cluster plants lists them.")
    ] = None,
    no_human: Annotated[bool, typer.Option("--no-human", help="Never prompt for input.")] = False,
    keep: Annotated[bool, typer.Option("--keep", help="Leave the cluster up at the end.")] = False,
    notify: NotifyOption = None,
    silence: SilenceOption = False,
    repeats: RepeatOption = None,
    cpu_weight: CpuWeight = None,
    port: PortOption = 0,
    public_url: PublicUrlOption = "",
    rehearse: Rehearse = False,
    application_port: ApplicationPort = 0,
    application_url: ApplicationUrl = "",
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
    addresses = Addresses(port, public_url, application_port, application_url)
    addresses.check()
    if not dry and out.exists() and not out.is_dir():
        raise InputError(f"--out {out} is a file", hint="Give a directory; it is created if it does not exist.")
    if rehearse:
        raise typer.Exit(_rehearse(playbook, private_copy, values or (), out, cpu_weight, as_json=as_json, dry=dry))
    if _is_deck(playbook):
        from chaos.commands.drills.decks import drawn

        playbook, seed = drawn(Path(playbook), seed, values or (), out)
    scenario = None if cluster or targets else deployer(GIVE_TARGETS).scenario(playbook)
    _refuse_conflicts(runtime, repeats, notify, accept, keep=keep, is_scenario=scenario is not None)
    if scenario is not None:
        raise typer.Exit(scenario(Replay(runtime, seed, plant, out, dry, as_json)))
    planted = deployer(REINSTALL).seeded_bug(plant) if plant is not None else None
    options = _with_seeded_bug(RunOptions(out=out, keep=keep, accepted=accept or ()), planted)
    with ExitStack() as stack:
        if private_copy is not None:
            if not (dry or repeats):
                addresses.refuse_taken_ports()  # before the copy takes its time to start
            environment = stack.enter_context(private_copy.started_for([playbook], values or (), out, cpu_weight))
        prepared = environment.prepare(playbook, seed, values or ())
        manner = Manner(
            runtime, values or (), addresses, notify, repeats, cpu_weight, silence, dry, force, no_human, as_json
        )
        _conduct(playbook, environment, prepared, options, planted, manner)


class Manner(NamedTuple):
    """The options of ``run`` that say how a prepared playbook is played."""

    runtime: str | None
    values: Sequence[str]
    addresses: Addresses
    notify: str | None
    repeats: int | None
    cpu_weight: bool | None
    silence: bool
    dry: bool
    force: bool
    no_human: bool
    as_json: bool


def _conduct(
    playbook: str,
    environment: Environment,
    prepared: Prepared,
    options: RunOptions,
    planted: SeededBug | None,
    manner: Manner,
) -> None:
    addresses, no_human, is_drill = manner.addresses, manner.no_human, prepared.playbook.is_drill
    people = results() if manner.dry else console()
    audience = audience_of(manner.notify, prepared, people, silence=manner.silence)
    with ExitStack() as stack:
        page = None
        if not (manner.dry or manner.repeats or is_drill) and _can_be_watched(manner.runtime):
            page = stack.enter_context(RunPage(addresses.port, addresses.public_url).served())
            people.print(page_line(LIVE_PAGE, page.url), soft_wrap=True)
        _announce(prepared, planted, people, dry=manner.dry, as_json=manner.as_json)
        if manner.dry:
            return
        environment.confirm(force=manner.force)
        if not options.keep:  # or the cluster would keep the weight
            stack.enter_context(weighted_for(environment, prepared, manner.cpu_weight))
        if manner.repeats:
            _refuse_questions(prepared, no_human=no_human)
            player = Player(environment, options, manner.values)
            raise typer.Exit(repeat(player, playbook, prepared.seed, manner.repeats, as_json=manner.as_json))
        drill = None
        if is_drill and manner.runtime != "simulated":
            drill = stack.enter_context(_hosted(environment, prepared, addresses, people, no_human=no_human))
        elif page is None and (addresses.port or addresses.public_url):
            raise InputError(NO_PAGE, hint=USE_DASHBOARD)
        game, verdict = play(
            environment, prepared, options, people, audience, no_human=no_human, drill=drill, page=page
        )
        finish(game, verdict, as_json=manner.as_json)


def _is_deck(playbook: str) -> bool:
    """A directory may have the name of one of our playbooks."""
    is_ours = "/" not in playbook and (PLAYBOOKS / f"{playbook}.yaml").is_file()
    return Path(playbook).is_dir() and not is_ours


def _rehearse(
    name: str,
    copy: PrivateCopy | None,
    values: Sequence[str],
    out: Path,
    cpu_weight: bool | None,
    *,
    as_json: bool,
    dry: bool,
) -> int:
    from chaos.commands.drills.decks import rehearse

    if copy is None or dry:
        raise InputError("--rehearse plays on a private copy", hint="Give --targets and --compose, and no --dry.")
    return rehearse(name, copy, values, out, cpu_weight, as_json=as_json)


def _refuse_conflicts(
    runtime: str | None,
    repeats: int | None,
    notify: str | None,
    accept: list[str] | None,
    *,
    keep: bool,
    is_scenario: bool,
) -> None:
    if repeats and (notify or keep or is_scenario):
        raise InputError("--repeat cannot go with --notify, --keep or a scenario of the simulator")
    if notify is not None and (is_scenario or runtime == "simulated"):
        raise InputError("--notify needs the real clock", hint="Play a playbook with --runtime embedded.")
    if is_scenario and accept:
        raise InputError("--accept is for playbooks", hint="Give it to 'blackstart recheck latest' afterwards.")


def _can_be_watched(runtime: str | None) -> bool:
    """Whether a live page is of use: not in virtual time, nor in a virtual machine that no browser reaches."""
    return runtime != "simulated" and not engine.is_beside_it()


def _hosted(
    environment: Environment, prepared: Prepared, addresses: Addresses, people: Console, *, no_human: bool
) -> AbstractContextManager[HostedDrill]:
    from chaos.commands.drills.pages import hosted

    return hosted(environment, prepared, addresses, people, has_players=not no_human)


def _with_seeded_bug(options: RunOptions, planted: SeededBug | None) -> RunOptions:
    if planted is None:
        return options
    return replace(options, plant=planted.name, plant_path=planted.path)


def _refuse_questions(prepared: Prepared, *, no_human: bool) -> None:
    if not no_human and any(action.kind == "human" for action in prepared.plan.actions):
        raise InputError("--repeat cannot ask a person", hint="Use --no-human to go on without the answer.")


def _announce(prepared: Prepared, planted: SeededBug | None, people: Console, *, dry: bool, as_json: bool) -> None:
    if dry and as_json:
        print(json.dumps(prepared.plan.to_json(), indent=2))
        return
    if prepared.playbook.is_hidden and not dry:
        show_hidden_plan(prepared, people)
    else:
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
    drill: HostedDrill | None = None,
    page: RunPage | None = None,
) -> tuple[GameDay, Verdict]:
    """Run the game day with live display and notifications."""
    pages = drill or page

    def tell(event: Event) -> None:
        if pages is not None and (event["event"], event.get("state")) == ("run", "begin"):
            pages.show(game.run.path)
        is_hidden = prepared.playbook.is_hidden
        try:
            if audience is not None and (public := public_event(event) if is_hidden else event):
                audience.hear(public)
        finally:
            if shown := event_for_terminal(event) if is_hidden else event:
                display.take(shown)

    stop = StopRequest()
    if drill is not None:
        from chaos.drills.draw import items_left_open

        targets = prepared.subject.plan_fields().get("targets", "")
        stop = drill.stop
        options = replace(options, drill=drill.options._replace(open_items=items_left_open(options.out, targets)))
    with audience or nullcontext(), signals(stop), Display(prepared, people) as display:
        if page is not None:
            display.page_url = page.url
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
    met = sum(fault.has_struck for fault in verdict.faults)
    may_be_luck = game.prepared.subject.can_pass_by_luck and not game.playbook.is_drill
    if verdict.verdict == "passed" and met and may_be_luck:
        luck = f"It met {counted(met, 'fault')} in one run, which can pass by luck: try run --repeat 10, or explore."
        verdict = msgspec.structs.replace(verdict, why=[*verdict.why, luck])
    show_ending(_with_lesson(verdict, game.playbook.verify.lesson), game.run, people)
    if verdict.incident is not None:
        people.print(f"post-mortem draft: {escape(str(game.run.postmortem))}", soft_wrap=True)
    if as_json:
        print(game.run.verdict.read_text().rstrip())
    if game.failure is not None:
        console().print(f"[red]error:[/red] {escape(str(game.failure))}", soft_wrap=True)
        if verdict.verdict != "failed":
            raise typer.Exit(ExitCode.PLATFORM)
    raise typer.Exit(verdict.exit_code)


def _with_lesson(verdict: Verdict, lesson: str | None) -> Verdict:
    """A pass says what its lesson's check has seen, as a failure does anyway."""
    name = (lesson or "").replace("-", "_")
    shown = [sentence(check.why) for check in verdict.checks if check.name == name and verdict.verdict == "passed"]
    return msgspec.structs.replace(verdict, why=[*verdict.why[:1], *shown, *verdict.why[1:]])
