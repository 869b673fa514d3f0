"""The dashboard's HTTP server: its pages, one stream of updates and the team's actions, all behind tokens."""

from __future__ import annotations

import asyncio
import contextlib
import json
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, Response, StreamingResponse
from starlette.routing import Route

from blackstart._shared.web.server import Server
from canaries.dashboard.access import Access, NoToken, Refused
from canaries.dashboard.actions import abort_shown, act_on_shown, add_to_shown
from canaries.dashboard.board import Board
from canaries.dashboard.monitor.past import DEFAULT_RANGE, RANGES
from canaries.dashboard.source import ShownRun
from canaries.history.served import Part
from canaries.metrics.server import PATH as METRICS
from canaries.metrics.server import answer
from reports.judges.drill.marks import EARLY_HEADER, TOO_EARLY

PAGES_MAX: Final = 50
HEADERS: Final = {"Cache-Control": "no-store", "Referrer-Policy": "no-referrer", "X-Content-Type-Options": "nosniff"}

Endpoint = Callable[[Request], Awaitable[Response]]


class Site(NamedTuple):
    """One dashboard that the HTTP server offers: its path prefix, the run that it shows, and its access tokens."""

    prefix: str
    source: ShownRun
    access: Access
    on_entry: Callable[[], None] = lambda: None
    """Called in a thread, after something was added to a drill's timeline."""
    offers: Mapping[str, str] = {}
    """What a drill's players need, by name: a URL or a command."""


def pages_of(site: Site, board: Board) -> dict[str, Endpoint]:
    """What people open in a browser, by path."""

    async def page(request: Request) -> Response:
        nonce = secrets.token_urlsafe(16)
        return html(board.page(nonce, site.access.marks, site.offers), nonce)

    async def row(request: Request, subject: str | Part) -> Response:
        chosen = request.query_params.get("range", DEFAULT_RANGE)
        if chosen not in RANGES:
            return refusal(400, f"The range must be one of {', '.join(RANGES)}.")
        return await rendered(partial(board.row_page, subject, chosen), "The run that is shown watches no such thing.")

    async def endpoint(request: Request) -> Response:
        return await row(request, request.path_params["name"])

    async def part(request: Request) -> Response:
        return await row(request, Part(request.path_params["name"], request.query_params.get("part", "")))

    async def incident(request: Request) -> Response:
        missing = "The run that is shown has no incident of this id. Incidents are kept for 35 days."
        return await rendered(partial(board.incident_page, request.path_params["name"]), missing)

    async def report(request: Request) -> Response:
        text = await asyncio.to_thread(board.report, request.path_params["name"], request.path_params.get("run", ""))
        if text is None:
            return refusal(404, "This report is no longer kept, or lies where the dashboard cannot read it.")
        # Its scripts must not reach the tokens that this origin stores.
        return HTMLResponse(text, headers={**HEADERS, "Content-Security-Policy": "sandbox allow-scripts"})

    reports = {"/reports/{name}/report.html": report, "/reports/{name}/{run}/report.html": report}
    return {"/": page, "/endpoints/{name}": endpoint, "/sources/{name}": part, "/incidents/{name}": incident, **reports}


def routes_of(site: Site, board: Board) -> list[Route]:
    source, access = site.source, site.access

    async def login(request: Request) -> Response:
        response = PlainTextResponse("acts" if access.admit_login(request) else "reads", headers=HEADERS)
        access.remember(request, response)
        return response

    async def logout(request: Request) -> Response:
        response = PlainTextResponse("", headers=HEADERS)
        access.remember(request, response, 0)
        return response

    async def events(request: Request) -> Response:
        if board.pages >= PAGES_MAX:
            return refusal(503, f"{PAGES_MAX} pages are open already; close one.")
        unbuffered = {**HEADERS, "X-Accel-Buffering": "no"}  # or nginx holds the events back, and the page stands still
        return StreamingResponse(board.stream(), media_type="text/event-stream", headers=unbuffered)

    async def state(request: Request) -> Response:
        """Serve the dashboard's current data as JSON, for scripts."""
        return Response(json.dumps(await asyncio.to_thread(board.data)), media_type="application/json", headers=HEADERS)

    async def metrics(request: Request) -> Response:
        return answer(source.metrics.meter)

    async def abort(request: Request) -> Response:
        access.admit_abort(request)
        await abort_shown(request, source)
        return PlainTextResponse("The run was asked to revert its faults and end.\n", status_code=202, headers=HEADERS)

    async def entries(request: Request) -> Response:
        access.admit_entry(request)
        entry = await add_to_shown(request, source, access.marks)
        await asyncio.to_thread(site.on_entry)
        if entry.is_early:
            return PlainTextResponse(f"{TOO_EARLY}\n", status_code=201, headers={**HEADERS, EARLY_HEADER: "1"})
        return PlainTextResponse("It was added to the timeline.\n", status_code=201, headers=HEADERS)

    async def actions(request: Request) -> Response:
        access.admit_action(request)
        await act_on_shown(request, source, board.context["problems"])
        await asyncio.to_thread(board.look)  # whoever asks next sees it
        return PlainTextResponse("It was recorded.\n", status_code=201, headers=HEADERS)

    reading = {"/events": events, "/state.json": state, METRICS: metrics}
    changing = {"/abort": abort, "/entries": entries, "/actions": actions, "/logout": logout}
    routes = [(path, with_login(page, access, board), "GET") for path, page in pages_of(site, board).items()]
    routes += [(path, for_readers(handler, access), "GET") for path, handler in reading.items()]
    routes += [(path, for_readers(handler, access), "POST") for path, handler in changing.items()]
    routes.append(("/login", login, "POST"))
    return [Route(site.prefix + path, refusing(handler), methods=[method]) for path, handler, method in routes]


def server_of(sites: Sequence[Site], ready: Callable[[], None] = lambda: None) -> Server:
    """Build the HTTP server; pass its ``run`` a listening socket. ``ready`` is called once it serves."""
    boards = [
        Board(one.source, has_login=one.access.has_login, allows_actions=bool(one.access.action)) for one in sites
    ]

    @contextlib.asynccontextmanager
    async def lifespan(_: Starlette) -> AsyncIterator[None]:
        for board in boards:
            await asyncio.to_thread(board.look)
        tasks = [asyncio.create_task(board.watch()) for board in boards]
        try:
            yield
        finally:
            for task in tasks:
                task.cancel()

    routes = [route for site, board in zip(sites, boards, strict=True) for route in routes_of(site, board)]
    app = Starlette(routes=routes, lifespan=lifespan)
    made = Server(app, ready, log_level="warning", lifespan="on", timeout_graceful_shutdown=2)
    for board in boards:
        board.closing = lambda: made.should_exit
    return made


def for_readers(endpoint: Endpoint, access: Access) -> Endpoint:
    async def check(request: Request) -> Response:
        access.admit_reader(request)
        return await endpoint(request)

    return check


def with_login(page: Endpoint, access: Access, board: Board) -> Endpoint:
    """A browser without a token gets the login form, and one with a token in its URL is logged in."""

    async def check(request: Request) -> Response:
        try:
            response = await for_readers(page, access)(request)
        except NoToken:
            if not access.has_login or "text/html" not in request.headers.get("accept", ""):
                raise
            nonce = secrets.token_urlsafe(16)
            depth = len(request.path_params) + request.url.path.endswith("/report.html")
            return html(board.login_page(nonce, depth), nonce, 403)
        if "token" in request.query_params:
            access.remember(request, response)
        return response

    return check


def refusing(endpoint: Endpoint) -> Endpoint:
    async def answer_or_refuse(request: Request) -> Response:
        try:
            return await endpoint(request)
        except Refused as refused:
            return refusal(refused.status, str(refused))

    return answer_or_refuse


async def rendered(render: Callable[[str], str | None], missing: str) -> Response:
    """A page that reads the history, so that it is rendered in a thread. ``render`` gets the nonce."""
    nonce = secrets.token_urlsafe(16)
    text = await asyncio.to_thread(render, nonce)
    return refusal(404, missing) if text is None else html(text, nonce)


def html(text: str, nonce: str, status: int = 200) -> Response:
    policy = (
        f"default-src 'none'; style-src 'nonce-{nonce}'; script-src 'nonce-{nonce}'; connect-src 'self'; "
        "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    )
    return HTMLResponse(text, status, headers={**HEADERS, "Content-Security-Policy": policy})


def refusal(status: int, text: str) -> Response:
    return PlainTextResponse(text + "\n", status_code=status, headers=HEADERS)
