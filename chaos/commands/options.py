"""Options that several commands share."""

from __future__ import annotations

import re
from typing import Annotated

import typer

from blackstart.errors import InputError

ClusterOption = Annotated[
    str | None, typer.Option("--cluster", help="Cluster id; by default the one that you started yourself.")
]
ForceOption = Annotated[
    bool, typer.Option("--force", help="Do not prompt, even if a game day or another user owns the cluster.")
]
AsJson = Annotated[bool, typer.Option("--json", help="Print one JSON object on stdout.")]


def _public_url(text: str) -> str:
    """A host name alone means HTTPS."""
    if not text:
        return ""
    url = text if "://" in text else f"https://{text}"
    if not re.fullmatch(r"https?://[A-Za-z0-9.-]+(:\d{1,5})?(/[\w./~-]*)?", url):
        raise InputError(f"--public-url {text} is not understood", hint="Write it like https://drill.example.com.")
    return url.rstrip("/")


PublicUrlOption = Annotated[
    str,
    typer.Option(
        metavar="URL", callback=_public_url, help="Where your reverse proxy or tunnel offers the live page to others."
    ),
]
