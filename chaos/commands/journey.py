"""``blackstart journey``: make a journey from a recording or an OpenAPI file, or try one."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Annotated

import typer
from rich.text import Text

from blackstart._shared.documents.source import read_text
from blackstart._shared.documents.variables import Variables
from blackstart.client import Node
from blackstart.errors import Deviation, InputError
from blackstart.nodes import select
from chaos.commands.new_files import write_new
from chaos.commands.terminal import results
from chaos.journeys import from_recording, from_specification, recording
from chaos.journeys.draft import Draft, file_name
from chaos.journeys.specification import Specification
from chaos.playbook.questions import ADDRESS, as_url
from loadgen.custom.recorder import Orders
from loadgen.journey import file as journey_file
from loadgen.journey.answers import Answer
from loadgen.journey.file import JourneyFile, Request
from loadgen.journey.proof import Execute, Unproven
from loadgen.journey.templates import without_secrets
from loadgen.journey.trial import Trial
from reports.phrases import listed

TIMEOUT_S = 10.0
EXCERPT_CHARACTERS = 300
TOKEN = re.compile(r"[\w+/=.-]{20,}")

app = typer.Typer(add_completion=False)


@app.command()
def journey(
    file: Annotated[Path, typer.Argument(help="A HAR file or an OpenAPI file; with --try, a journey.")],
    marker: Annotated[
        str | None, typer.Option(metavar="WORD", help="For a HAR file: the word that you saved while recording.")
    ] = None,
    out: Annotated[Path, typer.Option(help="The directory for new journeys. Nothing is overwritten.")] = Path(),
    try_it: Annotated[bool, typer.Option("--try", help="Play the journey once, and show each step.")] = False,
    url: Annotated[
        str | None, typer.Option(help="With --try: the application to write to, such as http://localhost:8080.")
    ] = None,
    targets: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="With --try: a target file, for its load.host and the setup's commands."),
    ] = None,
) -> None:
    """Make a journey, which says how to write a value to your application and read it back; or try one.

    For a HAR file, record in the browser how you sign in, save something with a marker word, and look at it.
    """
    if try_it:
        if not (url or targets):
            raise InputError("--try writes to an application: name it with --url or --targets")
        _try(file, url, targets)
        return
    if url or targets:
        raise InputError("--url and --targets belong to --try")
    drafts = _drafts(file, marker)
    texts: dict[str, str] = {}
    for draft in drafts:
        texts[file_name(draft.name, texts)] = draft.text()
    first, *_ = write_new(texts, out)
    for note in drafts[0].notes[1:]:
        print(f"note: {note}")
    if variables := drafts[0].variables():
        print(f"{first} takes {listed(variables)} from the environment.")
    print(f"To try it: blackstart journey --try {first} --url http://localhost:PORT")


def _drafts(file: Path, marker: str | None) -> Sequence[Draft]:
    text = read_text(file, recording.FILE_BYTES_MAX)
    if marker or file.suffix.lower() == ".har" or re.match(r'\s*\{\s*"log"', text):
        if not marker:
            raise InputError(f"{file} is a recording: give the word that you saved in it with --marker")
        return [from_recording.journey_of(recording.read_recording(text, str(file)), marker, file.name)]
    if re.search(r"^write\s*:", text, re.MULTILINE | re.IGNORECASE):
        raise InputError(f"{file} is a journey already", hint="To play it, add --try and --url.")
    specification = Specification(file)
    drafts, left_out = from_specification.journeys_of(specification, specification.base_path())
    for operation, why in left_out.items():
        print(f"left out: {operation}: {why}")
    if not drafts:
        hint = "Record one with a browser, or start from 'blackstart schema journeys --example'."
        raise InputError(f"{file} has no POST or PUT whose result a GET reads", hint=hint)
    return drafts


def _try(path: Path, url: str | None, targets: Path | None) -> None:
    file = journey_file.load(path, os.environ)
    with _destination(file, path.name, url, targets) as (orders, execute):
        _print(f"This writes twice to {orders.host}{f', as {targets} describes it' if targets else ''}.", "bold")
        if execute is None and any(step.command for step in file.journey.setup):
            _print("The commands of its setup are left out: they need --targets.", "yellow")
        trial = Trial(path.name, file, lambda: orders, partial(_print, style="green"), partial(_show_step, file))
        try:
            trial.prove(execute)
        except Unproven as why:
            raise Deviation(f"the journey does not prove itself: {why}") from None
        finally:
            for failure in trial.setup_failures:
                _print(f"setup: {failure}", "yellow")
    untested = "" if file.journey.list_ else " Without a 'list', duplicates are untested."
    _print(f"The journey proves itself.{untested}", "bold green")


@contextmanager
def _destination(
    file: JourneyFile, name: str, url: str | None, targets: Path | None
) -> Iterator[tuple[Orders, Execute | None]]:
    """Where the requests go, and how to run the commands of the setup."""
    if url is not None:
        try:
            url = as_url(url if "://" in url else f"http://{url}")
        except ValueError as error:
            raise InputError(f"--url: {error}") from None
    if targets is None:
        if ADDRESS in str(url):
            raise InputError(f"--url: {ADDRESS} needs --targets")
        yield Orders(run="", nodes=[], host=str(url), timeout_s=TIMEOUT_S), None
        return
    from chaos.machines.registry import connect, release
    from chaos.systems.external.journeys import check_services, execute_on
    from chaos.systems.external.resolve import find, nodes_of

    found = find(targets, Variables(os.environ, settable=False))
    load, nodes = found.targets.load, nodes_of(found.record)
    host = url or (load.host if load else None)
    if not host:
        raise InputError(f"{targets} has no load.host", hint="Add --url.")
    check_services({name: file}, nodes)
    selected = select(load.select, nodes) if load else nodes
    ports = {int(port): destination for port, destination in load.ports.items()} if load and not url else {}
    machine = connect(found.record)
    try:
        addressed = [Node(node.name, machine.address(node.name), node.az, node.role) for node in selected]
        orders = Orders(run="", nodes=addressed, host=host, ports=ports, timeout_s=TIMEOUT_S)
        yield orders, partial(execute_on, machine)
    finally:
        release(machine)


def _show_step(file: JourneyFile, request: Request, answer: Answer) -> None:
    captures = ""
    if request.capture and answer.status < 400:
        captures = f", for {listed(list(request.capture))}"
    _print(f"  {request.label} -> {answer.status}{captures}")
    # Only an error's body is shown, and not if it may quote a password in any encoding.
    is_refusal = answer.status >= 400 and answer.status not in (404, 410, *request.status)
    if not is_refusal or not answer.text or "${" in request.model_dump_json(exclude={"headers"}):
        return
    text = answer.text
    if answer.json is None:
        answer.html.strip_tags(["style", "script"])
        text = answer.html.text(separator=" ")
    text = TOKEN.sub("...", without_secrets(text, file.variables))
    _print(f"    {' '.join(text.split())[:EXCERPT_CHARACTERS]}", "dim")


def _print(text: str, style: str = "") -> None:
    results().print(Text(text, style), soft_wrap=True)
