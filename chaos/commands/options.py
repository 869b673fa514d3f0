"""Options that several commands share."""

from __future__ import annotations

from typing import Annotated

import typer

ClusterOption = Annotated[
    str | None, typer.Option("--cluster", help="Cluster id; by default the one that you started yourself.")
]
ForceOption = Annotated[
    bool, typer.Option("--force", help="Do not prompt, even if a game day or another user owns the cluster.")
]
AsJson = Annotated[bool, typer.Option("--json", help="Print one JSON object on stdout.")]
