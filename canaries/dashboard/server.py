"""The dashboard's HTTP server: its pages and one stream of updates, all protected by tokens.

One task looks at the files and renders what changed; every open page waits for that task, so ten pages cost the
machine what one does. A page that cannot keep up misses states, never grows a queue.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import secrets
import socket
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import uvicorn
from jinja2 import Environment, FileSystemLoader, StrictUndefined
from markupsafe import Markup
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, Response, StreamingResponse
from starlette.routing import Route

from canaries.alarms.evaluation import ZONE
from canaries.dashboard import drawings, view
from canaries.dashboard.access import Access, Refused
from canaries.dashboard.actions import abort_shown, act_on_shown, add_to_shown
from canaries.dashboard.banner import Banner
from canaries.dashboard.endpoints import acting, rows, strips
from canaries.dashboard.endpoints.past import DEFAULT_RANGE, RANGES, history_of
from canaries.dashboard.endpoints.tiles import Tile
from canaries.dashboard.source import ShownRun
from canaries.dashboard.state import PageState
from canaries.dashboard.words import FileSigns, each_of, local_time, zones_of
from canaries.history.series import StoredStretch
from canaries.metrics.server import PATH as METRICS
from canaries.metrics.server import answer
from reports.drill.marks import EARLY_HEADER, TOO_EARLY
from reports.phrases import ago, shortened, span
from reports.render import layout
from reports.render.picture.shares import milliseconds, shown, tone_of

TEMPLATES: Final = Path(__file__).parent / "templates"
PANELS: Final = ("banner", "problems", "steps", "zones", "watch", "budgets", "partitions", "timeline", "details")
MONITOR_PANELS: Final = ("banner", "troubles", "witnesses", "endpoints", "records")
"""Those of canaries at endpoints. An open page has a place for both sets, since its run may change."""
SECTIONS: Final = tuple(dict.fromkeys(PANELS + MONITOR_PANELS))
LOOK_S: Final = 0.5
ENDPOINTS_PER_S: Final = 500
"""A monitor with more endpoints is looked at less often, but so that open pages do not think it lost."""
LOOK_MAX_S: Final = 2.0
ROWS_PER_S: Final = 50
"""Rows are most of what is sent. While only their figures change, so many are sent in a second."""
DRAW_EVERY_S: Final = 2.0
"""The drawing is most of what is sent; nobody sees it move more often than this."""
HEARTBEAT_S: Final = 2.0
NEWS_MAX: Final = 200
PAGES_MAX: Final = 50
HEADERS: Final = {"Cache-Control": "no-store", "Referrer-Policy": "no-referrer", "X-Content-Type-Options": "nosniff"}
WAITING: Final = "no run yet"
BUTTONS: Final = {
    "note": "Add note",
    "acknowledged": "Acknowledge",
    "cause-found": "Cause found",
    "close": "Close diagnosis",
    "action-item": "Action item",
    "hint": "Give hint",
    "cause-right": "Cause is right",
    "cause-wrong": "Cause is wrong",
    "more-time": "Add time",
    "reveal": "Reveal…",
}


class Board:
    """Renders the dashboard's panels and streams changes to open pages; each panel has a change number."""

    def __init__(self, source: ShownRun) -> None:
        self.source = source
        self.context: dict[str, Any] = {}
        self.panels: dict[str, tuple[int, str]] = {}
        self.number = 0
        self.pages = 0
        self.closing: Callable[[], bool] = lambda: False
        """Whether the server is about to end: open pages must not keep it."""
        self._changed = asyncio.Condition()
        self._reading = threading.Lock()
        """Held by the thread that reads or changes the state of the run."""
        self._drawn_at = 0.0
        self._drawn = self._week = ""
        self._days: list[StoredStretch] = []
        self._run = ""
        self._tones: list[tuple[str, str]] = []
        self._rows = Markup()
        self._rows_at = 0.0
        self._environment = Environment(
            loader=FileSystemLoader([TEMPLATES, layout.TEMPLATES]),
            autoescape=True,
            undefined=StrictUndefined,
            trim_blocks=True,
            lstrip_blocks=True,
        )
        self._environment.filters.update(
            ago=ago,
            local_time=local_time,
            milliseconds=milliseconds,
            shortened=shortened,
            shown=shown,
            span=span,
            tone_of=tone_of,
        )
        self._environment.globals.update(
            paths_of=strips.paths_of,
            strip_cells=strips.CELLS,
            groups_at_first=rows.GROUPS_AT_FIRST,
            name_max=acting.NAME_MAX,
            text_max=acting.TEXT_MAX,
        )

    async def watch(self) -> None:
        """Refresh the panels periodically and wake the open pages' streams, until cancelled."""
        while True:
            await asyncio.to_thread(self.look)
            async with self._changed:
                self._changed.notify_all()
            pause_s = len(self.context.get("tiles", ())) / ENDPOINTS_PER_S
            await asyncio.sleep(min(max(LOOK_S, pause_s), LOOK_MAX_S))

    def look(self) -> None:
        """Read new run data and render the changed panels. On an exception, show an error banner and keep serving."""
        try:
            with self._reading:
                self._look()
        except Exception as error:
            nothing = FileSigns(0.0, None, False, 0)
            what = f"This page failed: {type(error).__name__}: {error}."
            said = Banner("bad", "Page broken", what, "Look at the run itself.")
            self._render(
                view.page(PageState(self._run or WAITING), nothing) | {"banner": said, "drawing": "", "week": ""}
            )

    def _look(self) -> None:
        follower = self.source.look()
        if follower is None:
            state, seen = PageState(WAITING), FileSigns(0.0, None, False, 0)
        else:
            state = follower.state
            seen = follower.seen()
        if each_of(state) != ZONE:
            context = view.monitor_page(state, seen)
            self._render(context | {"rows": self._rows_of(state, context["tiles"])}, MONITOR_PANELS)
            return
        context = view.page(state, seen)
        # Of a run that is over nothing changes but its age.
        if state.name != self._run or time.monotonic() - self._drawn_at >= DRAW_EVERY_S:
            self._run, self._drawn_at, self._drawn = state.name, time.monotonic(), drawings.drawing(state, seen)
        if follower is not None and follower.days is not self._days:
            self._days, self._week = follower.days, drawings.days(follower.days)
        context["drawing"], context["week"] = Markup(self._drawn), Markup(self._week)
        self._render(context)

    def _rows_of(self, state: PageState, tiles: Sequence[Tile]) -> Markup:
        tones = [(tile.name, tile.tone) for tile in tiles]
        if tones != self._tones or time.monotonic() >= self._rows_at:
            self._tones, self._rows_at = tones, time.monotonic() + len(tiles) / ROWS_PER_S
            template = self._environment.get_template("monitor/rows.html.j2")
            self._rows = Markup(template.render(groups=rows.groups_of(state, tiles), strip_s=state.strips.length_s))
        return self._rows

    def _render(self, context: dict[str, Any], filled: Sequence[str] = PANELS) -> None:
        number, panels = self.number + 1, dict(self.panels)
        for name in ("head", *SECTIONS):
            text = ""
            if name == "head" or name in filled:
                text = self._environment.get_template(f"panels/{name}.html.j2").render(context)
            if name not in panels or panels[name][1] != text:
                panels[name] = (number, text)
        # The number last: a page that is told it, in another thread, must have got all panels that carry it.
        self.context, self.panels, self.number = context, panels, number

    def page(self, nonce: str, marks: Sequence[str] = (), offers: Mapping[str, str] | None = None) -> str:
        """Render the dashboard's complete HTML page, with the buttons for a drill's ``marks``, and its ``offers``."""
        sections = {name: Markup(self.panels[name][1]) for name in SECTIONS}
        buttons = {mark: BUTTONS[mark] for mark in marks if mark in BUTTONS}
        context = self.context | {"sections": sections, "buttons": buttons, "offers": offers or {}}
        return self._document("page", context, nonce, "actions.js", "monitor/rows.js", "dashboard.js")

    def data(self) -> dict[str, Any]:
        """The contents of ``state.json``. Of a monitor it has more than the page, which is computed only on demand."""
        context = self.context
        if "rows" in context:
            with self._reading:
                assert self.source.follower is not None
                context = view.page(self.source.follower.state, self.source.follower.seen())
        data = {key: value for key, value in context.items() if key not in ("drawing", "week")}
        return {"schema": 1, **data, "banner": context["banner"]._asdict()}

    def endpoint_page(self, name: str, chosen: str, access: Mapping[str, str], nonce: str) -> str | None:
        """Render an endpoint's page for a range of time; None if it is unknown. ``access`` is the query of links."""
        with self._reading:
            follower = self.source.follower
            if follower is None or each_of(follower.state) == ZONE or name not in zones_of(follower.state):
                return None
            state, seen = follower.state, follower.seen()
            context = view.endpoint_page(state, seen, name)
        now = time.time()
        if not seen.alive:  # a stored run is shown as of its end
            now -= seen.age_s or 0.0
        budgets = [budget for budget in state.budgets if budget.az == name]
        context |= history_of(follower.path, name, now, budgets, state.window_s)
        return self._document("endpoint", context | {"chosen": chosen, "access": access}, nonce, "monitor/endpoint.js")

    def _document(self, template: str, context: Mapping[str, Any], nonce: str, *scripts: str) -> str:
        scripts = ("theme.js", "tokens.js", "monitor/team.js", *scripts)
        return self._environment.get_template(f"{template}.html.j2").render(
            context,
            nonce=nonce,
            style=layout.style("picture.css") + _joined("dashboard.css", "monitor/monitor.css"),
            script=_joined(*scripts),
        )

    def update(self, since: int) -> dict[str, Any]:
        """The update message for a browser: title, clock, and the panels changed after change number ``since``."""
        banner = self.context["banner"]
        sign = {"bad": "✖ ", "warn": "▲ "}.get(banner.tone, "")
        return {
            "title": f"{sign}{banner.word} – {self.context['title']} – Blackstart",
            "run": {key: self.context[key] for key in ("run", "title", "abortable", "is_drill")},
            # What a screen reader is interrupted for; a figure or an age that moves is no news.
            "news": [banner.word, *self.context["firing"][:NEWS_MAX]],
            "clock": self.context["clock"],
            "panels": {name: text for name, (number, text) in self.panels.items() if number > since},
        }

    async def stream(self) -> AsyncIterator[bytes]:
        """Yield updates to one open page as server-sent events, with heartbeats while nothing changes."""
        self.pages += 1
        try:
            sent, clock = 0, ""
            told_at = 0.0
            while not self.closing():
                async with self._changed:
                    await self._changed.wait()
                number, update = self.number, self.update(sent)
                if update["panels"] or update["clock"] != clock or time.monotonic() - told_at > HEARTBEAT_S:
                    sent, clock, told_at = number, update["clock"], time.monotonic()
                    yield f"data: {json.dumps(update, ensure_ascii=False)}\n\n".encode()
        finally:
            self.pages -= 1


def _joined(*names: str) -> Markup:
    return Markup("".join((TEMPLATES / name).read_text() for name in names))


class Site(NamedTuple):
    """One dashboard that the HTTP server offers: its path prefix, the run that it shows, and its access tokens."""

    prefix: str
    source: ShownRun
    access: Access
    on_entry: Callable[[], None] = lambda: None
    """Called in a thread, after something was added to a drill's timeline."""
    offers: Mapping[str, str] = {}
    """What a drill's players need, by name: a URL or a command."""


def routes_of(site: Site, board: Board) -> list[Route]:
    source, access = site.source, site.access

    async def page(request: Request) -> Response:
        nonce = secrets.token_urlsafe(16)
        return html(board.page(nonce, access.marks, site.offers), nonce)

    async def endpoint(request: Request) -> Response:
        chosen = request.query_params.get("range", DEFAULT_RANGE)
        if chosen not in RANGES:
            return refusal(400, f"The range must be one of {', '.join(RANGES)}.")
        # A token that a proxy sends as a header stays out of the links.
        query = {"token": access.read} if request.query_params.get("token") else {}
        nonce = secrets.token_urlsafe(16)
        text = await asyncio.to_thread(board.endpoint_page, request.path_params["name"], chosen, query, nonce)
        if text is None:
            return refusal(404, "The run that is shown watches no endpoint of this name.")
        return html(text, nonce)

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

    reading = {"/": page, "/events": events, "/state.json": state, METRICS: metrics, "/endpoints/{name}": endpoint}
    changing = {"/abort": abort, "/entries": entries, "/actions": actions}
    return [
        Route(site.prefix + path, guarded(handler, access), methods=[method])
        for method, handlers in (("GET", reading), ("POST", changing))
        for path, handler in handlers.items()
    ]


def server_of(sites: Sequence[Site], ready: Callable[[], None] = lambda: None) -> uvicorn.Server:
    """Build the HTTP server; pass its ``run`` a listening socket. ``ready`` is called once it serves."""
    boards = [Board(site.source) for site in sites]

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

    class Server(uvicorn.Server):
        """A uvicorn server that calls ``ready`` once it has started."""

        async def startup(self, sockets: list[socket.socket] | None = None) -> None:
            await super().startup(sockets)
            ready()

    routes = [route for site, board in zip(sites, boards, strict=True) for route in routes_of(site, board)]
    config = uvicorn.Config(
        Starlette(routes=routes, lifespan=lifespan),
        log_level="warning",
        access_log=False,
        lifespan="on",
        timeout_graceful_shutdown=2,
        server_header=False,
    )
    made = Server(config)
    for board in boards:
        board.closing = lambda: made.should_exit
    return made


Endpoint = Callable[[Request], Awaitable[Response]]


def guarded(endpoint: Endpoint, access: Access) -> Endpoint:
    async def check(request: Request) -> Response:
        try:
            access.admit_reader(request)
            return await endpoint(request)
        except Refused as refused:
            return refusal(refused.status, str(refused))

    return check


def html(text: str, nonce: str) -> Response:
    policy = (
        f"default-src 'none'; style-src 'nonce-{nonce}'; script-src 'nonce-{nonce}'; connect-src 'self'; "
        "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    )
    return HTMLResponse(text, headers={**HEADERS, "Content-Security-Policy": policy})


def refusal(status: int, text: str) -> Response:
    return PlainTextResponse(text + "\n", status_code=status, headers=HEADERS)
