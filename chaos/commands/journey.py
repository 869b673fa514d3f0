"""``blackstart journey``: makes a journey from a recording or an OpenAPI file, or tries one on an application.

A journey is a file that says how to write a unique value to an application, and how to read it back.
"""

from __future__ import annotations

import os
import re
import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Annotated
from urllib.parse import urlsplit

import typer
from rich.text import Text

from blackstart._shared.command_line.terminal import at_terminal, results
from blackstart._shared.documents.source import read_text
from blackstart._shared.documents.variables import Variables
from blackstart._shared.masking.values import with_names
from blackstart._shared.phrases import listed
from blackstart.client import Node
from blackstart.errors import Deviation, InputError
from blackstart.nodes import select
from chaos.commands.new_files import write_new
from chaos.playbook.questions import ADDRESS, as_url
from loadgen.journey import file as journey_file
from loadgen.journey.answers import Answer
from loadgen.journey.file import JourneyFile, Request
from loadgen.journey.generators import browser, from_recording, from_specification, recording
from loadgen.journey.generators.draft import Draft, file_name
from loadgen.journey.generators.mending import mends
from loadgen.journey.generators.specification import Specification
from loadgen.journey.proof import PROOF_TIMEOUT_S, Execute, Unproven
from loadgen.journey.session import ONE_SESSION
from loadgen.journey.site import Site
from loadgen.journey.trial import Trial
from loadgen.recorder import Orders

EXCERPT_CHARACTERS = 300
TOKEN = re.compile(r"[\w+/=.-]{20,}|(?<=Basic )[\w+/=]+|(?<=Bearer )[\w+/=.-]+")

app = typer.Typer(add_completion=False)


@app.command()
def journey(
    file: Annotated[str, typer.Argument(help="A URL to record, a HAR file or an OpenAPI file; with --try, a journey.")],
    marker: Annotated[
        str | None, typer.Option(metavar="WORD", help="For a HAR file: the word that you saved while recording.")
    ] = None,
    out: Annotated[Path, typer.Option(help="The directory for new journeys. Nothing is overwritten.")] = Path(),
    save_recording: Annotated[
        Path | None, typer.Option(metavar="FILE", help="For a URL: keep the HAR file, which has your password.")
    ] = None,
    try_it: Annotated[bool, typer.Option("--try", help="Play the journey once, and show each step.")] = False,
    url: Annotated[
        str | None, typer.Option(help="With --try: the application to write to, such as http://localhost:8080.")
    ] = None,
    targets: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="With --try: a target file, for its load.host and the setup's commands."),
    ] = None,
    yes: Annotated[
        bool, typer.Option("--yes", help="With --try: do not ask before it overwrites an item, or has a caution.")
    ] = False,
) -> None:
    """Make a journey, which says how to write a value to your application and read it back; or try one.

    With a URL, Chromium opens: sign in, save something with the marker that is shown, look at it, and close the window.
    """
    if try_it:
        if not (url or targets):
            raise InputError("--try writes to an application: name it with --url or --targets")
        _try(Path(file), os.environ, url, targets, is_agreed=yes)
    elif url or targets:
        raise InputError("--url and --targets belong to --try")
    elif file.startswith(("http://", "https://")):
        _record(file, marker or f"zebra{secrets.randbelow(9000) + 1000}", out, save_recording)
    elif save_recording:
        raise InputError("--save-recording belongs to a URL")
    else:
        path, draft = next(iter(_write(_drafts(Path(file), marker), out).items()))
        _suggest(path, draft, "http://localhost:PORT")


def _record(url: str, marker: str, out: Path, keep: Path | None) -> None:
    from_recording.check_marker(marker)
    if keep is not None and keep.exists():
        raise InputError(f"{keep} exists", hint="Nothing is overwritten: choose another name.")
    _print(f"In the window: sign in, save something that has the word {marker}, open it, and close the window.", "bold")
    text = browser.record(url)
    if keep is not None:
        with open(keep, "x", encoding="utf-8", opener=partial(os.open, mode=0o600)) as file:
            file.write(text)
    name = f"{urlsplit(url).hostname}.har"
    drafts = from_recording.journeys_of(recording.read_recording(text, name), marker, name)
    for path, draft in _write(drafts, out).items():
        subject = "it" if len(drafts) == 1 else path.name
        if at_terminal() and _agrees(f"Try {subject} now? That writes twice to {draft.origin}."):
            _try(path, {**os.environ, **draft.recorded}, draft.origin, None)
        else:
            _suggest(path, draft, draft.origin)


def _drafts(file: Path, marker: str | None) -> Sequence[Draft]:
    text = read_text(file, recording.FILE_BYTES_MAX)
    if marker or file.suffix.lower() == ".har" or re.match(r'\s*\{\s*"log"', text):
        if not marker:
            raise InputError(f"{file} is a recording: give the word that you saved in it with --marker")
        return from_recording.journeys_of(recording.read_recording(text, str(file)), marker, file.name)
    if re.search(r"^write\s*:", text, re.MULTILINE | re.IGNORECASE):
        raise InputError(f"{file} is a journey already", hint="To play it, add --try and --url.")
    specification = Specification(file)
    drafts = from_specification.journeys_of(specification, specification.base_path())
    for operation, why in drafts.left_out.items():
        print(f"left out: {operation}: {why}")
    _say_left_out(drafts.unpaired)
    if not drafts.made:
        hint = "Record one with a browser, or start from 'blackstart schema journeys --example'."
        raise InputError(f"{file} has no POST or PUT whose result a GET reads", hint=hint)
    return drafts.made


def _write(drafts: Sequence[Draft], out: Path) -> dict[Path, Draft]:
    """Write the journeys' files, and say what their user should know. Returns the journeys by their files."""
    texts: dict[str, str] = {}
    for draft in drafts:
        texts[file_name(draft.name, texts)] = draft.text()
    paths = write_new(texts, out)
    _say_left_out(drafts[0].left_out)
    for note in drafts[0].notes[1:]:
        print(f"note: {note}")
    for path, draft in zip(paths, drafts, strict=True):
        if draft.caution:
            print(f"caution: {path}: {draft.caution}")
    if variables := drafts[0].variables():
        print(f"{paths[0]} takes {listed(variables)} from the environment.")
    return dict(zip(paths, drafts, strict=True))


def _say_left_out(by_reason: Mapping[str, Sequence[str]]) -> None:
    for reason, requests in by_reason.items():
        print(f"left out ({reason}): {', '.join(dict.fromkeys(requests))}")


def _suggest(path: Path, draft: Draft, url: str) -> None:
    if not draft.caution:
        print(f"To try it: blackstart journey --try {path} --url {url}")


def _agrees(question: str) -> bool:
    return typer.confirm(question, err=True)


def _ask_first(file: JourneyFile, *, is_agreed: bool) -> None:
    """Before a journey changes more than its own data."""
    warnings = [f"Caution: {file.journey.caution}."] if file.journey.caution else []
    if file.journey.is_update or file.journey.may_overwrite():
        warnings.append(f"{file.journey.write_label} seems to overwrite an existing item, whose value is then lost.")
    for warning in warnings:
        _print(warning, "bold yellow")
    if warnings and not (is_agreed or (at_terminal() and _agrees("Go on?"))):
        raise InputError("nothing was sent", hint=None if at_terminal() else "Use --yes to agree without being asked.")


def _try(
    path: Path, environment: Mapping[str, str], url: str | None, targets: Path | None, *, is_agreed: bool = False
) -> None:
    file = journey_file.load(path, environment)
    with _destination(file, path.name, url, targets) as (orders, execute):
        _print(f"This writes twice to {orders.host}{f', as {targets} describes it' if targets else ''}.", "bold")
        if hosts := file.login_hosts():
            _print(f"It signs in at {listed(hosts)}.", "bold")
        _ask_first(file, is_agreed=is_agreed)
        if execute is None and any(step.command for step in file.journey.setup):
            _print("The commands of its setup are left out: they need --targets.", "yellow")
        try:
            trial = _prove_or_mend(path, file, environment, partial(_prove, path.name, orders, execute))
        except Unproven as why:
            raise Deviation(f"the journey does not prove itself: {why}") from None
    if trial.has_one_session:
        _print(f"Note: {ONE_SESSION}.", "yellow")
    untested = "" if file.journey.list_ or file.journey.is_update else " Without a 'list', duplicates are untested."
    _print(f"The journey proves itself.{untested}", "bold green")


def _prove(name: str, orders: Orders, execute: Execute | None, file: JourneyFile, answers: list[Answer]) -> Trial:
    """Show each step, and add the responses to its writes to ``answers``. Raises :class:`Unproven`."""

    def hear(request: Request, answer: Answer) -> None:
        _show_step(file, request, answer)
        if request is file.journey.parts_of_write().changing[-1]:
            answers.append(answer)

    trial = Trial(name, file, Site(lambda: orders), partial(_print, style="green"), hear)
    try:
        trial.prove(execute, spare_writes=0)  # a single late write shows that the read needs a 'within'
    finally:
        for failure in trial.setup_failures:
            _print(f"setup: {failure}", "yellow")
    return trial


def _prove_or_mend(
    path: Path, file: JourneyFile, environment: Mapping[str, str], prove: Callable[[JourneyFile, list[Answer]], Trial]
) -> Trial:
    """A generated journey's file is changed if it proves itself with that change. Raises :class:`Unproven`."""
    answers: list[Answer] = []
    try:
        return prove(file, answers)
    except Unproven as why:
        refusal = answers[-1].text if answers else ""
        for mend in mends(read_text(path), file.journey, why, refusal):
            _print(f"Trying again, so that {mend.what}.", "bold")
            with suppress(Unproven):
                trial = prove(journey_file.parse(mend.text, str(path), environment), [])
                path.write_text(mend.text, encoding="utf-8")
                _print(f"{path} is changed: {mend.what}.", "bold")
                return trial
        raise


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
        yield Orders(run="", nodes=[], host=str(url), timeout_s=PROOF_TIMEOUT_S), None
        return
    from chaos.machines.registry import connect, release
    from chaos.systems.journeys import check_services, execute_on
    from chaos.systems.resolve import find
    from chaos.systems.subject import nodes_of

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
        orders = Orders(run="", nodes=addressed, host=host, ports=ports, timeout_s=PROOF_TIMEOUT_S)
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
    text = TOKEN.sub("...", with_names(text, file.secrets()))
    _print(f"    {' '.join(text.split())[:EXCERPT_CHARACTERS]}", "dim")


def _print(text: str, style: str = "") -> None:
    results().print(Text(text, style), soft_wrap=True)
