"""``blackstart serve``: a DynamoDB endpoint in this terminal, for as long as it is open."""

from __future__ import annotations

from typing import Annotated

import typer

from blackstart._shared.command_line.addresses import LOOPBACK
from cluster.commands import serving
from cluster.commands.cluster.up import AnybodyOption, DataOption
from cluster.commands.serving import FIRST_PORT, PORT_MAX, ServeOptions

app = typer.Typer(add_completion=False, rich_markup_mode=None)  # its boxes would cut a long flag off at 80 columns

SeedOption = Annotated[
    list[str] | None,
    typer.Option(metavar="[TABLE=]FILE", help="Tables from a template or describe-table's output, or a table's items."),
]


@app.command()
def serve(
    port: Annotated[
        int, typer.Option(min=0, max=PORT_MAX - 2, help="Port of zone a; b and c use the next two. 0 picks free ports.")
    ] = FIRST_PORT,
    topology: Annotated[
        str | None,
        typer.Option(help="A shipped topology, or a file. By default that of --data, or lean; backups need small."),
    ] = None,
    data: DataOption = None,
    anybody: AnybodyOption = False,
    listen: Annotated[str, typer.Option(help="The address to listen on; 0.0.0.0 lets other machines in.")] = LOOPBACK,
    region_port: Annotated[
        int,
        typer.Option(min=0, max=PORT_MAX, help="Regional port, served by any zone that is up. 0 picks a free port."),
    ] = 0,
    control_port: Annotated[
        int | None, typer.Option(min=0, max=PORT_MAX, help="Port of the HTTP fault API. 0 picks a free port.")
    ] = None,
    with_parent: Annotated[
        bool,
        typer.Option("--with-parent", help="End when stdin closes, as it does when the program that started it ends."),
    ] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Once it serves, print one JSON object on stdout.")] = False,
    seed: SeedOption = None,
) -> None:
    """Serve a whole cluster from this process until Ctrl-C.

    Keys are random unless BLACKSTART_ACCESS_KEY, BLACKSTART_SECRET_KEY and BLACKSTART_TOKEN are set.
    """
    kept_in = None if data is None else str(data)
    options = ServeOptions(
        port, topology, kept_in, anybody, listen, region_port, control_port, with_parent, as_json, tuple(seed or ())
    )
    serving.serve(options)
