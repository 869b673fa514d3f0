"""Options that several commands share."""

from __future__ import annotations

import re
from collections.abc import Callable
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


def url_of_option(option: str) -> Callable[[str], str]:
    """The callback of an option that takes a public URL. A host name alone means HTTPS."""

    def checked(text: str) -> str:
        if not text:
            return ""
        url = text if "://" in text else f"https://{text}"
        match = re.fullmatch(r"https?://[A-Za-z0-9.-]+(?::(\d{1,5}))?(/[\w./~-]*)?", url)
        if match is None or int(match[1] or 0) > 65535:
            raise InputError(f"{option} {text} is not understood", hint="Write it like https://drill.example.com.")
        return url.rstrip("/")

    return checked


PublicUrlOption = Annotated[
    str,
    typer.Option(
        metavar="URL",
        callback=url_of_option("--public-url"),
        help="Where your reverse proxy or tunnel offers the live page to others.",
    ),
]
