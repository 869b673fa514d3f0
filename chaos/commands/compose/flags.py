"""Declares the command-line options that describe a private copy of a Compose project, such as ``--skip``.

Commands that only may use a private copy import nothing else for it.
"""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

Files = Annotated[list[Path] | None, typer.Argument(help="Compose files, or their directory; by default, this one.")]
ComposeOption = Annotated[
    list[Path] | None,
    typer.Option(
        "--compose", metavar="FILE", help="With --targets: play on a private copy of this project; repeatable."
    ),
]
Profiles = Annotated[list[str] | None, typer.Option("--profile", help="A Compose profile to enable; repeatable.")]
Skipped = Annotated[
    list[str] | None, typer.Option("--skip", metavar="SERVICE", help="Leave it out of the copy; repeatable.")
]
Allowed = Annotated[
    list[str] | None, typer.Option("--allow", help="Let the copy reach: dns, outside or host; repeatable.")
]
Journeys = Annotated[
    list[Path] | None, typer.Option("--journey", metavar="FILE", help="Write and read back with it; repeatable.")
]
