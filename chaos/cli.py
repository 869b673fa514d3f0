"""``blackstart``: the command line. It imports a command of :mod:`chaos.commands.registry` only when that is called."""

from __future__ import annotations

import gc
import importlib
import sys
from collections.abc import Sequence
from functools import cache
from itertools import groupby
from types import ModuleType
from typing import Annotated, Any

import typer
from typer.core import TyperCommand, TyperGroup

from blackstart.errors import ExitCode, InputError, Interrupted, PlatformError
from chaos.commands.registry import commands
from chaos.exits import exit_code_of

DESCRIPTION = (
    "Break your system on purpose, and prove what survived: "
    "game days, continuous canaries, and dashboards of customer-facing alarms."
)


class LazyGroup(TyperGroup):
    """A group whose commands are imported when they are called, not when they are listed."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        for name, command in commands().items():
            self.commands[name] = TyperCommand(name=name, help=command.help, rich_help_panel=command.section)

    def list_commands(self, ctx: Any) -> list[str]:
        return list(commands())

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


@cache
def _import_without_collections(name: str) -> ModuleType:
    """Import a module, and exempt what exists by then from garbage collection.

    Classes and schemas last as long as the process. Searching them for cycles only delays its start and its exit.
    """
    gc.disable()
    try:
        return importlib.import_module(name)
    finally:
        gc.freeze()
        gc.enable()


def load_command(name: str) -> Any:
    """Import the command ``name`` and return its click command. Raises :class:`PlatformError` on failure."""
    registered = commands()[name]
    try:
        module = _import_without_collections(registered.module)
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
    help=DESCRIPTION,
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
    """List the commands if none is given."""
    if ctx.invoked_subcommand is None:
        lines = [ctx.get_usage()]
        for section, listed in groupby(commands().items(), key=lambda item: item[1].section):
            lines += ["", f"{section}:"]
            lines += [f"  {name:<12}{command.help}" for name, command in listed]
        typer.echo("\n".join(lines), err=True)
        raise typer.Exit(ExitCode.INPUT)


def run(argv: Sequence[str] | None = None) -> int:
    """Run the command line and return the exit code."""
    return exit_code_of(lambda: app(args=argv, prog_name="blackstart", standalone_mode=False))


def main() -> None:
    """Entry point of the ``blackstart`` console script: run the command line and exit with its code."""
    sys.exit(run())


__all__ = ["InputError", "app", "main", "run"]

if __name__ == "__main__":
    main()
