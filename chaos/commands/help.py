"""Lays out ``--help``: the list of commands, and a command's examples, its common options and its other ones.

An option is common if an example uses it.
"""

from __future__ import annotations

import inspect
import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from typing import Any

from chaos.commands.registry import Command

WIDTH_MAX = 100
USAGE_COLUMNS = 26
"""A longer option gets a line of its own."""
Row = tuple[str, str]


def write_overview(formatter: Any, description: str, commands: Mapping[str, Command], *, is_complete: bool) -> None:
    """The commands by section: the common ones, which fit on one screen, or all."""
    formatter.write_usage("blackstart", "COMMAND [ARGS]...")
    formatter.write_text(description)
    chosen = {name: command for name, command in commands.items() if is_complete or command.is_common}
    listed = {name: command for name, command in chosen.items() if not command.parent}
    width = max(map(len, listed))
    for section, entries in groupby(listed.items(), key=lambda entry: entry[1].section):
        _write_rows(formatter, section, [(name.ljust(width), command.help) for name, command in entries])
    if not is_complete:
        formatter.write_paragraph()
        formatter.write_text("'blackstart COMMAND --help' has examples, and '--help-all' lists all commands.")


def write_command(formatter: Any, ctx: Any, command: Any, examples: Sequence[str]) -> None:
    # Newer versions of typer put an optional argument into brackets, although its name has them.
    pieces = [re.sub(r"^\[(\[.*\])\]$", r"\1", piece) for piece in command.collect_usage_pieces(ctx)]
    formatter.write_usage(ctx.command_path, " ".join(pieces))
    formatter.write_paragraph()
    formatter.write_text(inspect.cleandoc(command.help or ""))
    if examples:
        with formatter.section("Examples" if len(examples) > 1 else "Example"):
            for example in examples:
                formatter.write(f"  blackstart {example}\n")  # not wrapped, so that it can be copied
    subcommands = getattr(command, "commands", {})
    _write_rows(formatter, "Commands", [(name, _first_sentence(one.help)) for name, one in subcommands.items()])
    write_options(formatter, command, examples)


def write_options(formatter: Any, command: Any, examples: Sequence[str] = ()) -> None:
    for title, parameters in _by_section(command.params, examples).items():
        _write_rows(formatter, title, [(usage_of(one), _with_default(one)) for one in parameters])


def _by_section(parameters: Iterable[Any], examples: Sequence[str]) -> dict[str, list[Any]]:
    used = {word.partition("=")[0] for example in examples for word in shlex.split(example)}
    sections: dict[str, list[Any]] = {"Arguments": [], "Options": [], "More options": []}
    for parameter in parameters:
        panel = getattr(parameter, "rich_help_panel", None)
        if parameter.param_type_name == "argument":
            title = "Arguments"
        elif parameter.required or not used.isdisjoint(parameter.opts):
            title = "Options"
        else:
            title = panel if isinstance(panel, str) else "More options"
        if not getattr(parameter, "hidden", False):
            sections.setdefault(title, []).append(parameter)
    if not sections["Options"]:
        sections["Options"] = sections.pop("More options")
    return sections


def _write_rows(formatter: Any, title: str, rows: Sequence[Row]) -> None:
    if rows:
        with formatter.section(title):
            formatter.write_dl(rows, col_max=USAGE_COLUMNS)


def _first_sentence(text: str | None) -> str:
    first, stop, _ = " ".join((text or "").split()).partition(". ")
    return first + stop.strip()


def _with_default(parameter: Any) -> str:
    default = default_of(parameter)
    if default in ("", "required"):
        return description_of(parameter).replace("`", "")
    return f"{description_of(parameter)} Default: {default}.".replace("`", "")


# Built from the declarations, because typer's own formatting differs between its versions.


def usage_of(parameter: Any) -> str:
    """Such as ``--journey FILE ...``."""
    if parameter.param_type_name == "argument":
        usage: str = parameter.metavar or parameter.name.upper()
    else:
        usage = ", ".join([*parameter.opts, *parameter.secondary_opts])
        if not parameter.is_flag:
            usage += f" {parameter.metavar or 'VALUE'}"
    if parameter.multiple or (parameter.nargs == -1 and not parameter.metavar):
        usage += " ..."
    return usage


def description_of(parameter: Any) -> str:
    description = parameter.help or ""
    value_type = getattr(parameter, "type_descriptor", None) or parameter.type  # the latter in older versions of typer
    if choices := getattr(value_type, "choices", ()):
        description += f" One of {', '.join(f'`{choice}`' for choice in choices)}."
    return " ".join(description.split())


def default_of(parameter: Any) -> str:
    if parameter.required:
        return "required"
    if isinstance(parameter.show_default, str):
        return parameter.show_default
    if not parameter.show_default or parameter.default is False or parameter.default in (None, "", [], ()):
        return ""
    return "on" if parameter.default is True else f"`{parameter.default}`"
