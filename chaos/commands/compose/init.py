"""``blackstart init``: writes target files and playbooks for a Compose project or a Kubernetes namespace."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Annotated

import typer

from blackstart.errors import InputError
from chaos.audit.auditing.whole import TIMEOUT_S, discovered
from chaos.audit.copy.startup import usual_recovery_s
from chaos.audit.planning import scaffold
from chaos.commands import remote
from chaos.commands.compose.flags import Allowed, Files, Journeys, Profiles, Skipped
from chaos.commands.compose.options import FollowLinks, GenerateWrites, Locustfile, OpenApi, Subject, Urls
from chaos.commands.new_files import make_directory, write_new
from chaos.commands.progress import never_silent

app = typer.Typer(add_completion=False)


@app.command()
def init(
    files: Files = None,
    urls: Urls = None,
    openapi: OpenApi = None,
    locustfile: Locustfile = None,
    journeys: Journeys = None,
    generate: GenerateWrites = None,
    follow: FollowLinks = None,
    profiles: Profiles = None,
    skipped: Skipped = None,
    allowed: Allowed = None,
    out: Annotated[Path, typer.Option(help="Where the files go.")] = Path("game-days"),
    context: remote.Context = None,
    namespace: remote.Namespace = None,
    image: remote.Image = None,
) -> None:
    """Write target files and playbooks for a Compose project, from a look at a private copy, or for a Kubernetes
    namespace. Overwrites nothing."""
    if flags := remote.flags_of(context, namespace, image):
        if any((files, urls, openapi, locustfile, journeys, profiles, skipped, allowed)):
            raise InputError(f"--{min(flags)} goes with none of the options for Compose")
        from chaos.kubernetes.scaffold import first_files

        targets, playbook, *_ = write_new(first_files(flags), out)
        print(f"To see what one would do: blackstart plan {playbook} --targets {targets}")
        return
    subject = Subject(files, profiles, skipped, allowed, cpu_weight=False)
    traffic, left_out = subject.traffic(urls, openapi, locustfile, journeys, generate, follow)
    make_directory(out)
    with (
        never_silent(lambda: subject.step),
        tempfile.TemporaryDirectory() as scratch,
        discovered(subject, traffic, Path(scratch), TIMEOUT_S) as (runner, gaps, controls),
    ):
        recovery_s = usual_recovery_s(runner.start_s)
        texts = dict(scaffold.files(subject.project.name, runner.layout, TIMEOUT_S, recovery_s))
    targets, playbook, *_ = write_new(texts, out)
    for gap in (*left_out, *gaps, *controls.gaps):
        typer.echo(f"note: {gap.why}", err=True)
    print(f"To play one on a private copy: {subject.command} --play {playbook} --targets {targets}")
