"""``blackstart``: the command line.

Commands are registered by name and imported only when called, because some of what they need is slow to import (docker
1.4 s, locust 4 s on the reference machine); ``blackstart --help`` imports none of them. A command module offers a Typer
application under the attribute named in :data:`COMMANDS`; with one command in it that command is the whole thing
(``blackstart doctor``), with several they are subcommands (``blackstart cluster up``).
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Sequence
from typing import Annotated, Any, NamedTuple

import typer
from typer.core import TyperCommand, TyperGroup

from blackstart.errors import ExitCode, InputError, Interrupted, PlatformError
from chaos.exits import exit_code_of


class Registered(NamedTuple):
    """Where a command lives: ``module:attribute``, and its line in ``--help``."""

    module: str
    attribute: str
    help: str


COMMANDS: dict[str, Registered] = {
    "run": Registered("chaos.commands.run", "app", "Play a game day from a playbook and write its report."),
    "plan": Registered("chaos.commands.plan", "app", "Print what a playbook would do, touching nothing."),
    "suite": Registered("chaos.commands.operating.suite", "app", "Play several playbooks, once or on a schedule."),
    "pause": Registered("chaos.commands.operating.pause", "app", "Let a running game day begin no further action."),
    "resume": Registered("chaos.commands.operating.pause", "resume_app", "Let a paused game day go on."),
    "experiment": Registered("chaos.commands.operating.experiment", "app", "Run a Chaos Toolkit experiment."),
    "recheck": Registered("chaos.commands.report", "recheck_app", "Judge a stored run again with today's checkers."),
    "report": Registered("chaos.commands.report", "app", "Render the report of a run again."),
    "compare": Registered("chaos.commands.compare", "app", "Say what got worse from one run to another."),
    "trend": Registered("chaos.commands.trend", "app", "Draw a playbook's recovery and availability over its runs."),
    "cluster": Registered("chaos.commands.cluster.group", "app", "Start, inspect and stop a cluster."),
    "access": Registered("chaos.commands.access", "app", "Users, their policies, and the keys of encrypted tables."),
    "serve": Registered("chaos.commands.serve", "app", "Serve DynamoDB from this process, for applications and tests."),
    "fault": Registered("chaos.commands.fault", "app", "List, inject and heal faults on a running cluster."),
    "stop": Registered("chaos.commands.stop", "app", "Lift all your faults at once, and lock new ones out."),
    "load": Registered("chaos.commands.load", "app", "Drive load at a cluster."),
    "scrub": Registered("chaos.commands.scrub", "app", "Hold every replica against its peers and the archive; mend."),
    "backup": Registered("chaos.commands.backups.backup", "app", "Back a table up; switch point-in-time recovery on."),
    "restore": Registered("chaos.commands.backups.restore", "app", "Get a table back as it was at any second."),
    "export": Registered("chaos.commands.backups.export_table", "app", "Write a table, or its changes, to files."),
    "import": Registered("chaos.commands.backups.import_table", "app", "Make a table from DynamoDB JSON, Ion or CSV."),
    "bucket": Registered("chaos.commands.backups.bucket", "app", "Copy the files of imports and exports by SDKs."),
    "stream": Registered("chaos.commands.stream", "app", "Print the changes of a table as they happen."),
    "explore": Registered("chaos.commands.explore", "app", "Play thousands of simulated game days, each from a seed."),
    "canaries": Registered("chaos.commands.watching.canaries", "app", "Watch a cluster from every zone; raise alarms."),
    "alarms": Registered("chaos.commands.watching.alarms", "app", "Try alarm rules, or take them to Prometheus."),
    "dashboard": Registered("chaos.commands.watching.dashboard", "app", "A live page over a run or over canaries."),
    "plants": Registered("chaos.commands.plants", "app", "The planted bugs, and which check catches each."),
    "schema": Registered(
        "chaos.commands.schema", "app", "How playbooks and topologies are written: schema, tables, example."
    ),
    "doctor": Registered("chaos.commands.doctor", "app", "Say what works on this machine, and what is missing."),
}


class LazyGroup(TyperGroup):
    """A group whose commands are imported when they are called, not when they are listed."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        for name, registered in COMMANDS.items():
            self.commands[name] = TyperCommand(name=name, help=registered.help, callback=None)

    def list_commands(self, ctx: Any) -> list[str]:
        return list(COMMANDS)

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        name, placeholder, rest = super().resolve_command(ctx, args)
        if placeholder is None or name is None:
            return name, placeholder, rest
        return name, with_bare_switches(load_command(name), ctx), rest

    def format_help(self, ctx: Any, formatter: Any) -> None:
        with_bare_switches(self, ctx)
        super().format_help(ctx, formatter)

    def invoke(self, ctx: Any) -> Any:
        """Ctrl-C is told and has its exit code here, whatever this release of typer makes of it."""
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt as interrupt:
            raise Interrupted("interrupted") from interrupt


def with_bare_switches(command: Any, ctx: Any) -> Any:
    """Newer releases of typer show ``--json <bool>`` in help, as if a switch took a value."""
    for option in command.get_params(ctx):
        if getattr(option, "is_flag", False):
            option.metavar = ""
    for subcommand in getattr(command, "commands", {}).values():
        with_bare_switches(subcommand, ctx)
    return command


def load_command(name: str) -> Any:
    """Import the command ``name`` and return its click command. Raises :class:`PlatformError` where it cannot be."""
    registered = COMMANDS[name]
    try:
        module = importlib.import_module(registered.module)
        application = getattr(module, registered.attribute)
    except ModuleNotFoundError as error:
        ours = (error.name or "").split(".")[0] in {"chaos", "cluster", "loadgen", "reports", "canaries"}
        hint = None if ours else "Install the missing part: pip install 'blackstart[load]'"
        raise PlatformError(f"the command '{name}' cannot be loaded: {error}", hint=hint) from error
    command = typer.main.get_command(application)
    command.name = name
    return command


app = typer.Typer(
    cls=LazyGroup,
    name="blackstart",
    help="Game days for a DynamoDB-architecture database: pull the plug, and prove what survived.",
    no_args_is_help=False,
    pretty_exceptions_enable=False,
    context_settings={"help_option_names": ["-h", "--help"]},
)


def show_version(wanted: bool) -> None:
    if wanted:
        from blackstart import __version__

        print(__version__)
        raise typer.Exit


@app.callback(invoke_without_command=True)
def root(
    ctx: typer.Context,
    version: Annotated[
        bool, typer.Option("--version", callback=show_version, is_eager=True, help="Print the version.")
    ] = False,
) -> None:
    """Game days for a DynamoDB-architecture database: pull the plug, and prove what survived."""
    if ctx.invoked_subcommand is None:
        listing = "\n".join(f"  {name:<12}{registered.help}" for name, registered in COMMANDS.items())
        typer.echo(f"{ctx.get_usage()}\n\n{listing}", err=True)
        raise typer.Exit(ExitCode.INPUT)


def run(argv: Sequence[str] | None = None) -> int:
    """Run the command line and return the exit code."""
    return exit_code_of(lambda: app(args=argv, prog_name="blackstart", standalone_mode=False))


def main() -> None:
    """The console script."""
    sys.exit(run())


__all__ = ["COMMANDS", "InputError", "app", "main", "run"]

if __name__ == "__main__":
    main()
