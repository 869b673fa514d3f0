"""Handles requests to abort the displayed game day, the dashboard's only action that changes anything."""

from __future__ import annotations

import hmac
from typing import Annotated, Final

import msgspec
from starlette.requests import Request

from canaries.dashboard.source import ShownRun
from reports.rundir.playing import abort

HEADER: Final = "x-abort-token"
"""A header of our own: no form can send it, and no script of another site without a permission that we never give."""
BODY_MAX: Final = 4096


class AbortRefused(Exception):
    """An abort request was rejected; carries the HTTP status and a message for the user."""

    def __init__(self, status: int, why: str) -> None:
        super().__init__(why)
        self.status = status


class Wish(msgspec.Struct, frozen=True):
    """An abort request. ``run`` is the run the user saw; the page may have switched since."""

    run: str
    who: Annotated[str, msgspec.Meta(max_length=60)]


async def abort_shown(request: Request, source: ShownRun, token: str | None) -> None:
    """Forward an abort request to the run. Raises :class:`AbortRefused`."""
    admit(request, token)
    wish = await wish_of(request)
    shown = source.follower
    if shown is None or shown.state.name != wish.run:
        raise AbortRefused(409, "The page now shows another run. Nothing was aborted.")
    try:
        heard = abort(shown.path, f"{wish.who.strip()} aborted it on the live page")
    except OSError as error:
        raise AbortRefused(500, f"Cannot signal the run: {error.strerror}. Press Ctrl-C in its terminal.") from error
    if not heard:
        raise AbortRefused(409, "This run cannot be aborted: it is already ending, or is not running.")


def admit(request: Request, token: str | None) -> None:
    """Raise :class:`AbortRefused` if an abort request lacks the abort token or comes from another site."""
    if token is None:
        raise AbortRefused(403, "This dashboard only reads. Start it with --allow-abort.")
    headers = request.headers
    own = f"http://{headers['host']}"
    if headers.get("origin", own) != own or headers.get("sec-fetch-site", "same-origin") != "same-origin":
        raise AbortRefused(403, "Another site cannot abort a run.")
    if not hmac.compare_digest(headers.get(HEADER, "").encode(), token.encode()):
        raise AbortRefused(
            403, "The abort token is missing or old: open the second URL that blackstart dashboard printed."
        )


async def wish_of(request: Request) -> Wish:
    """Read and validate the JSON body of an abort request. Raises :class:`AbortRefused`."""
    body = b""
    async for chunk in request.stream():
        if len(body := body + chunk) > BODY_MAX:
            raise AbortRefused(413, f"The request is longer than {BODY_MAX} bytes.")
    try:
        wish = msgspec.json.decode(body, type=Wish)
    except (msgspec.DecodeError, UnicodeError) as error:
        raise AbortRefused(400, f'Send {{"run": NAME, "who": NAME}}: {error}') from error
    # The name goes to terminals and into junit.xml.
    if not wish.who.strip() or not wish.who.isprintable():
        raise AbortRefused(400, "Give your name, in printable characters: the verdict says who aborted.")
    return wish
