"""Handles the dashboard's write requests: to abort a game day, add to a drill's timeline, or act on a monitor."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from typing import Annotated, Final, TypeVar

import msgspec
from starlette.requests import Request

from blackstart.errors import InputError
from canaries.dashboard.access import Refused
from canaries.dashboard.monitor.acting import FORM, WantedAction, act
from canaries.dashboard.monitor.problems import Problem
from canaries.dashboard.source import ShownRun
from canaries.dashboard.words import is_monitor
from reports.judges.drill.marks import enter
from reports.rundir.entries import Entry, Mark
from reports.rundir.playing import abort

BODY_MAX: Final = 4096
ENTRY_BODY_MAX: Final = 32_768
T = TypeVar("T")


class Wish(msgspec.Struct, frozen=True):
    """A dashboard user's request to abort a game day.

    ``run`` is the run the user saw; the page may have switched since.
    """

    run: str
    who: Annotated[str, msgspec.Meta(max_length=60)]


class NewEntry(msgspec.Struct, frozen=True):
    """A request to add an entry to a drill's timeline."""

    who: str
    mark: Mark = "note"
    text: str = ""


async def abort_shown(request: Request, source: ShownRun) -> None:
    """Forward an abort request to the run. Raises :class:`Refused`."""
    wish = await _body_of(request, Wish, '{"run": NAME, "who": NAME}', BODY_MAX)
    # The name goes to terminals and into junit.xml.
    if not wish.who.strip() or not wish.who.isprintable():
        raise Refused(400, "Give your name, in printable characters: the verdict says who aborted.")
    shown = source.follower
    if shown is None or shown.state.name != wish.run:
        raise Refused(409, "The page now shows another run. Nothing was aborted.")
    try:
        heard = abort(shown.path, f"{wish.who.strip()} aborted it on the live page")
    except OSError as error:
        raise Refused(500, f"Cannot signal the run: {error.strerror}. Press Ctrl-C in its terminal.") from error
    if not heard:
        raise Refused(409, "This run cannot be aborted: it is already ending, or is not running.")


async def add_to_shown(request: Request, source: ShownRun, marks: Sequence[Mark]) -> Entry:
    """Add an entry to the drill's timeline. Raises :class:`Refused`."""
    entry = await _body_of(request, NewEntry, '{"who": NAME, "mark": MARK, "text": TEXT}', ENTRY_BODY_MAX)
    if entry.mark not in marks:
        raise Refused(403, f"Only the facilitator can add a {entry.mark}.")
    if source.follower is None:
        raise Refused(409, "The drill has not begun yet.")
    try:
        return await asyncio.to_thread(enter, source.follower.path, entry.who, entry.mark, entry.text)
    except InputError as error:
        raise Refused(400, f"Nothing was added: {error.message}.") from error
    except OSError as error:
        raise Refused(500, f"The timeline cannot be written: {error.strerror}.") from error


async def act_on_shown(request: Request, source: ShownRun, problems: Sequence[Problem]) -> None:
    """Silence, acknowledge one of the ``problems`` that are shown, or write a note. Raises :class:`Refused`."""
    wanted = await _body_of(request, WantedAction, FORM, ENTRY_BODY_MAX)
    shown = source.follower
    if shown is None or shown.state.name != wanted.run:
        raise Refused(409, "The page now shows another run. Nothing was done.")
    if not is_monitor(shown.state):
        raise Refused(409, "Actions are for a monitor, and this is a game day. Nothing was done.")
    await asyncio.to_thread(act, wanted, shown, problems, time.time())


async def _body_of(request: Request, kind: type[T], form: str, bytes_max: int) -> T:
    body = b""
    async for chunk in request.stream():
        if len(body := body + chunk) > bytes_max:
            raise Refused(413, f"The request is longer than {bytes_max} bytes.")
    try:
        return msgspec.json.decode(body, type=kind)
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise Refused(400, f"Send {form}: {error}") from error
