"""``blackstart init``: writes target files and playbooks for a Compose project or a Kubernetes namespace."""

from __future__ import annotations

import os
import shlex
import tempfile
from pathlib import Path
from typing import Annotated

import typer

from blackstart.errors import InputError
from chaos.audit.auditing.whole import TIMEOUT_S, discovered
from chaos.audit.copy.older import is_commit
from chaos.audit.copy.startup import usual_recovery_s
from chaos.audit.planning import scaffold
from chaos.commands import remote
from chaos.commands.compose.flags import Allowed, Files, Journeys, Profiles, Skipped
from chaos.commands.compose.options import FollowLinks, GenerateWrites, Locustfile, OpenApi, Subject, Urls
from chaos.commands.new_files import make_directory, write_new
from chaos.commands.progress import never_silent
from chaos.drills.deck_files import TARGETS, deck_files

app = typer.Typer(add_completion=False)
DECK = "drills"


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
    bad_release: Annotated[
        str | None,
        typer.Option(metavar="NAME", help="For a drill: a git reference, Compose file or image that is broken."),
    ] = None,
    out: Annotated[Path, typer.Option(help="Where the files go.")] = Path("game-days"),
    context: remote.Context = None,
    namespace: remote.Namespace = None,
    image: remote.Image = None,
) -> None:
    """Write target files, playbooks and a deck of drills for a Compose project, from a look at a private copy; or the
    first two for a Kubernetes namespace. Overwrites nothing."""
    if flags := remote.flags_of(context, namespace, image):
        if any((files, urls, openapi, locustfile, profiles, skipped, allowed, bad_release)):
            hint = "For Kubernetes, it takes only --context, --namespace, --image, --journey and --out."
            raise InputError(f"--{min(flags)} goes with none of the options for Compose", hint=hint)
        from chaos.kubernetes.scaffold import first_files

        paths = [os.path.relpath(journey, out) for journey in journeys or ()]
        targets, playbook, *_ = write_new(first_files(flags, paths), out)
        print(f"To see what one would do: blackstart plan {playbook} --targets {targets}")
        return
    subject = Subject(files, profiles, skipped, allowed, cpu_weight=False)
    traffic, left_out = subject.traffic(urls, openapi, locustfile, journeys, generate, follow)
    release = _source_of(bad_release, subject) if bad_release else None
    make_directory(out)
    with (
        never_silent(lambda: subject.step),
        tempfile.TemporaryDirectory() as scratch,
        discovered(subject, traffic, Path(scratch), TIMEOUT_S) as (runner, gaps, controls),
    ):
        recovery_s = usual_recovery_s(runner.start_s)
        texts = dict(scaffold.files(subject.project.name, runner.layout, TIMEOUT_S, recovery_s))
        deck = dict(deck_files(subject.project, runner.layout, release))
    targets, playbook, *_ = write_new(texts, out)
    if deck:
        write_new(deck, out / DECK)
    for gap in (*left_out, *gaps, *controls.gaps):
        typer.echo(f"note: {gap.why}", err=True)
    print(f"To play one on a private copy: {subject.command} --play {playbook} --targets {targets}")
    if deck:
        words = ["blackstart", "run", str(out / DECK), f"--targets={out / DECK / TARGETS}", *subject.compose_options]
        print(f"To rehearse the drills: {shlex.join(words)} --rehearse")
        print("Without --rehearse, that command draws one, and plays it with your team.")


def _source_of(release: str, subject: Subject) -> dict[str, str]:
    """The options of the fault ``bad-release``."""
    is_of_the_project = Path(release).exists() or is_commit(release, subject.project)
    return {"from" if is_of_the_project else "image": release}
