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
    """A command's module, its summary in ``--help``, and the name of its Typer application."""

    module: str
    help: str
    attribute: str = "app"


SECTIONS: dict[str, dict[str, Registered]] = {
    "Game days": {
        "run": Registered("chaos.commands.run", "Run a game day from a playbook and write its report."),
        "plan": Registered("chaos.commands.plan", "Show what a playbook would do, without running it."),
        "suite": Registered("chaos.commands.operating.suite", "Run several playbooks, once or on a schedule."),
        "pause": Registered("chaos.commands.operating.pause", "Pause a running game day before its next action."),
        "resume": Registered("chaos.commands.operating.pause", "Resume a paused game day.", "resume_app"),
        "stop": Registered("chaos.commands.stop", "Revert all your active faults and block new ones."),
        "report": Registered("chaos.commands.report", "Render the report of a stored run again."),
        "recheck": Registered("chaos.commands.report", "Run the checkers on a stored run again.", "recheck_app"),
        "compare": Registered("chaos.commands.compare", "Show regressions between two runs."),
        "trend": Registered("chaos.commands.trend", "Chart a playbook's recovery and availability across runs."),
        "doctor": Registered("chaos.commands.doctor", "Check what works on this machine and what is missing."),
    },
    "Your system": {
        "audit": Registered("chaos.commands.compose.audit", "Find what breaks in a private copy of a Compose project."),
        "init": Registered("chaos.commands.compose.init", "Write target files and playbooks for your system."),
        "schema": Registered("chaos.commands.schema", "Print the format of target files, playbooks and other files."),
        "fault": Registered("chaos.commands.fault", "List, inject and revert faults without a playbook."),
        "experiment": Registered("chaos.commands.operating.experiment", "Run a Chaos Toolkit experiment."),
        "convert": Registered("chaos.kubernetes.convert", "Convert Chaos Mesh manifests to playbooks."),
        "check": Registered("chaos.commands.check", "Check a recorded history against a consistency model."),
        "isolation": Registered("chaos.commands.isolation", "Show the anomalies of a SQL database's isolation levels."),
        "serve": Registered("cluster.gameday.commands.serve", "Serve a local DynamoDB for testing your application."),
        "sweep": Registered("chaos.commands.operating.sweep", "Rerun tests with a fault at each DynamoDB call."),
    },
    "Monitoring": {
        "canaries": Registered("chaos.commands.watching.canaries", "Probe a cluster and raise alarms."),
        "alarms": Registered("chaos.commands.watching.alarms", "Test alarm rules, or export them to Prometheus."),
        "dashboard": Registered("chaos.commands.watching.dashboard", "Serve a live dashboard of a run or canaries."),
    },
    "The database": {
        "cluster": Registered("cluster.gameday.commands.cluster.group", "Start, inspect and stop a cluster."),
        "load": Registered("cluster.gameday.commands.load", "Generate load against a cluster."),
        "access": Registered("cluster.gameday.commands.access", "Manage users, policies and encryption keys."),
        "scrub": Registered("cluster.gameday.commands.scrub", "Find and repair replicas that differ."),
        "backup": Registered("cluster.gameday.commands.backups.backup", "Manage backups and point-in-time recovery."),
        "restore": Registered(
            "cluster.gameday.commands.backups.restore", "Restore a table to a backup or a point in time."
        ),
        "export": Registered(
            "cluster.gameday.commands.backups.export_table", "Export a table, or its changes, to files."
        ),
        "import": Registered(
            "cluster.gameday.commands.backups.import_table", "Import a table from JSON, Ion or CSV files."
        ),
        "bucket": Registered(
            "cluster.gameday.commands.backups.bucket", "Copy files to and from import and export buckets."
        ),
        "stream": Registered("cluster.gameday.commands.stream", "Print the changes of a table as they happen."),
    },
    "Development": {
        "explore": Registered("chaos.commands.explore", "Search for database bugs with random simulated game days."),
        "plants": Registered(
            "cluster.gameday.commands.plants", "List the seeded bugs and the check that catches each."
        ),
    },
}
COMMANDS = {name: registered for commands in SECTIONS.values() for name, registered in commands.items()}


class LazyGroup(TyperGroup):
    """A group whose commands are imported when they are called, not when they are listed."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        for section, commands in SECTIONS.items():
            for name, registered in commands.items():
                self.commands[name] = TyperCommand(name=name, help=registered.help, rich_help_panel=section)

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
        """Convert Ctrl-C to :class:`Interrupted`, however this release of typer handles it."""
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt as interrupt:
            raise Interrupted("interrupted") from interrupt


def with_bare_switches(command: Any, ctx: Any) -> Any:
    """Hide the value placeholder of flags in a command's help: newer releases of typer show ``--json <bool>``."""
    for option in command.get_params(ctx):
        if getattr(option, "is_flag", False):
            option.metavar = ""
    for subcommand in getattr(command, "commands", {}).values():
        with_bare_switches(subcommand, ctx)
    return command


def load_command(name: str) -> Any:
    """Import the command ``name`` and return its click command. Raises :class:`PlatformError` on failure."""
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
        lines = [ctx.get_usage()]
        for section, commands in SECTIONS.items():
            lines += ["", f"{section}:", *(f"  {name:<12}{command.help}" for name, command in commands.items())]
        typer.echo("\n".join(lines), err=True)
        raise typer.Exit(ExitCode.INPUT)


def run(argv: Sequence[str] | None = None) -> int:
    """Run the command line and return the exit code."""
    return exit_code_of(lambda: app(args=argv, prog_name="blackstart", standalone_mode=False))


def main() -> None:
    """Entry point of the ``blackstart`` console script: run the command line and exit with its code."""
    sys.exit(run())


__all__ = ["COMMANDS", "InputError", "app", "main", "run"]

if __name__ == "__main__":
    main()
