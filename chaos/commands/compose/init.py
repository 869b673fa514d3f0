"""``blackstart init``: target files and playbooks for a Compose project."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Annotated

import typer

from chaos.audit import scaffold
from chaos.audit.traffic import traffic_of
from chaos.commands.compose.options import (
    RECOVERY_S,
    TIMEOUT_S,
    Allowed,
    Files,
    Locustfile,
    OpenApi,
    Profiles,
    Skipped,
    Subject,
    Urls,
    make_directory,
)

app = typer.Typer(add_completion=False)


@app.command()
def init(
    files: Files = None,
    urls: Urls = None,
    openapi: OpenApi = None,
    locustfile: Locustfile = None,
    profiles: Profiles = None,
    skipped: Skipped = None,
    allowed: Allowed = None,
    out: Annotated[Path, typer.Option(help="Where the files go.")] = Path("game-days"),
) -> None:
    """Write target files and playbooks for a Compose project, from a look at a private copy. Overwrites nothing."""
    subject = Subject(files, profiles, skipped, allowed)
    traffic, left_out = traffic_of(subject.project, urls or (), openapi, locustfile)
    make_directory(out)
    with tempfile.TemporaryDirectory() as scratch, subject.running(traffic, Path(scratch), TIMEOUT_S) as runner:
        texts = dict(scaffold.files(subject.project.name, runner.layout, TIMEOUT_S, RECOVERY_S))
    for name, text in texts.items():
        try:
            with (out / name).open("x", encoding="utf-8") as file:
                file.write(text)
            print(f"wrote {out / name}")
        except FileExistsError:
            print(f"kept  {out / name}, which exists")
    for it in (*left_out, *runner.discovery.untested):
        typer.echo(f"note: {it.why}", err=True)
    targets, playbook = (out / name for name in list(texts)[:2])
    print(f"To play one on a private copy: {subject.command} --play {playbook} --targets {targets}")
