"""``blackstart schema``: the formats of user-written files."""

from __future__ import annotations

import json
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any

import typer

from blackstart._shared.documents.check import DocumentKind
from canaries.notify import file as notify_file
from canaries.rules import file as rules_file
from canaries.watch import file as watch_file
from chaos.commands.terminal import console
from chaos.playbook import find, json_schema
from chaos.playbook.load import KIND
from chaos.playbook.reference import notify_tables, rules_tables, table_of, tables, topology_tables, watch_tables
from chaos.systems.external import file as target_file
from cluster import topology

app = typer.Typer(add_completion=False)


class SchemaKind(StrEnum):
    """The types of configuration file that ``blackstart schema`` describes."""

    PLAYBOOKS = "playbooks"
    TOPOLOGIES = "topologies"
    TARGETS = "targets"
    NOTIFY = "notify"
    RULES = "rules"
    WATCH = "watch"


@app.command()
def schema(
    what: Annotated[SchemaKind, typer.Argument(help="Which kind of file.")] = SchemaKind.PLAYBOOKS,
    fields: Annotated[bool, typer.Option("--fields", help="Print all fields as Markdown tables.")] = False,
    example: Annotated[bool, typer.Option("--example", help="Print an example file to start from.")] = False,
) -> None:
    """Print the JSON Schema of playbooks, or of another kind of file; editors use it for completion and validation."""
    if example:
        shipped = {
            SchemaKind.PLAYBOOKS: lambda: find("az-power-off"),
            SchemaKind.TOPOLOGIES: lambda: topology.find("small"),
            SchemaKind.TARGETS: lambda: target_file.EXAMPLE,
            SchemaKind.NOTIFY: lambda: notify_file.EXAMPLE,
            SchemaKind.RULES: lambda: rules_file.EXAMPLE,
            SchemaKind.WATCH: lambda: watch_file.EXAMPLE,
        }
        show_example(shipped[what]())
    elif fields:
        written = {
            SchemaKind.PLAYBOOKS: tables,
            SchemaKind.TOPOLOGIES: topology_tables,
            SchemaKind.TARGETS: lambda: {"Target files": table_of(target_file.KIND.schema)},
            SchemaKind.NOTIFY: notify_tables,
            SchemaKind.RULES: rules_tables,
            SchemaKind.WATCH: watch_tables,
        }
        shown = written[what]()
        print("\n\n".join("\n".join([f"## {title}", "", *lines]) for title, lines in shown.items()))
    else:
        kinds: dict[SchemaKind, DocumentKind[Any]] = {
            SchemaKind.PLAYBOOKS: KIND,
            SchemaKind.TOPOLOGIES: topology.KIND,
            SchemaKind.TARGETS: target_file.KIND,
            SchemaKind.NOTIFY: notify_file.KIND,
            SchemaKind.RULES: rules_file.KIND,
            SchemaKind.WATCH: watch_file.KIND,
        }
        print(json.dumps(json_schema(kinds[what]), indent=2))


def show_example(path: Path) -> None:
    """Print a file that comes with Blackstart, and say where it and the others are."""
    others = ", ".join(sorted(other.stem for other in path.parent.glob("*.yaml") if other != path))
    console().print(f"{path}; beside it: {others}" if others else str(path), markup=False, soft_wrap=True)
    print(path.read_text().rstrip())
