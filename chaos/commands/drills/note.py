"""``blackstart note``: add to the timeline of a drill from a terminal."""

from __future__ import annotations

import getpass
import json
from enum import StrEnum
from pathlib import Path
from typing import Annotated, cast
from urllib.parse import parse_qs, urlsplit

import typer

from blackstart._shared.command_line.terminal import console
from blackstart._shared.web.client import ExchangeFailed, exchange
from blackstart.errors import InputError
from chaos.commands.which_run import LATEST, directory_of, game_day
from reports.judges.drill.marks import EARLY_HEADER, TOO_EARLY, enter
from reports.judges.drill.secrecy import is_drill
from reports.rundir import RunDir
from reports.rundir.entries import OF_FACILITATOR, OF_PLAYERS, Mark

app = typer.Typer(add_completion=False)
TIMEOUT_S = 30.0
MarkOption = StrEnum("MarkOption", {mark: mark for mark in (*OF_PLAYERS, *OF_FACILITATOR)})  # type: ignore[misc]


@app.command()
def note(
    drill: Annotated[str, typer.Argument(help="The players' URL, in quotes; or the run's directory, or 'latest'.")],
    text: Annotated[str, typer.Argument(help="What to write.")] = "",
    mark: Annotated[MarkOption, typer.Option(help="From 'hint' on, they need the facilitator's URL.")] = MarkOption[
        "note"
    ],
    name: Annotated[str | None, typer.Option(help="Who writes it; by default, your login name.")] = None,
) -> None:
    """Add a note or a mark to the shared timeline of a drill, while it runs or afterwards."""
    who = getpass.getuser() if name is None else name
    if drill.startswith(("http://", "https://")):
        is_early = _send(drill, {"who": who, "mark": mark.value, "text": text})
    else:
        is_early = _write(drill, who, cast(Mark, mark.value), text)
    console().print(f"{mark.value} added as {who}", markup=False)
    if is_early:
        console().print(TOO_EARLY, style="yellow")


def _send(url: str, entry: dict[str, str]) -> bool:
    """Returns whether the mark has come too early to count."""
    parts = urlsplit(url)
    (token,) = parse_qs(parts.fragment).get("entry", [""])[:1]
    if not token:
        raise InputError("this URL only reads", hint="Give the players' URL in quotes, with what follows its #.")
    address = parts._replace(path=f"{parts.path.rstrip('/')}/entries", fragment="").geturl()
    headers = {"Content-Type": "application/json", "X-Entry-Token": token}
    body = json.dumps(entry).encode()
    try:
        with exchange(address, timeout_s=TIMEOUT_S, method="POST", headers=headers, body=body) as response:
            answer = next(iter(response.pieces()), b"").decode(errors="replace")
            status, is_early = response.status, EARLY_HEADER in response.headers
    except (ExchangeFailed, OSError) as error:
        hint = "Once the run has ended, give its directory in place of the URL."
        raise InputError(f"the drill's page at {parts.netloc} does not answer: {error}", hint=hint) from None
    if status != 201:
        raise InputError(f"HTTP {status}: {answer.strip()[:300]}")
    return is_early


def _write(drill: str, who: str, mark: Mark, text: str) -> bool:
    from reports.conclude import publish_entries

    path: Path = game_day(drill).path if drill == LATEST else directory_of(drill)
    if not is_drill(RunDir.open(path).read_plan()):
        raise InputError(f"{path} is no drill", hint="Only a run whose fault has 'until: mitigated' has a timeline.")
    try:
        entry = enter(path, who, mark, text)
        publish_entries(path)
    except OSError as error:
        raise InputError(f"{path} cannot be written: {error.strerror}") from None
    return entry.is_early
