"""Finds the journey in a recording: the request that sent the marker, those that showed it, and the login. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import unquote, urljoin, urlsplit

from blackstart.errors import InputError
from chaos.journeys.draft import Document, Draft
from chaos.journeys.places import capture_of, items_of, json_path, leaves
from chaos.journeys.recording import Exchange
from chaos.journeys.tracing import PASSWORD, PASSWORD_IN_TEXT, Tracer, is_basic
from loadgen.journey.session import LOGIN_PAGE, REDIRECTS

MARKER = re.compile(r"\w{4,}", re.ASCII)
_ACCESS_TOKEN = re.compile(r"(access_?|auth_?|id_?)?token|jwt|access", re.IGNORECASE)
CANDIDATES_MAX = 100
"""Of the requests after the write, so many are considered for the read."""
_CREATED = (201, 302, 303)
_HOW_TO_RECORD = "Record with 'Preserve log': sign in, save something that has the marker, open it, and export."


class Detail(NamedTuple):
    """A request for what was written, by an id, and where that id comes from."""

    exchange: Exchange
    id: str
    source: Exchange
    how: Document


def journey_of(exchanges: Sequence[Exchange], marker: str, name: str) -> Draft:
    """Raises :class:`InputError` if the recording lacks the write or the read."""
    if not MARKER.fullmatch(marker):
        raise InputError("--marker must be one word of at least four letters or digits, such as zebra4711")
    write = _write_among(exchanges, marker, name)
    own = [exchange for exchange in exchanges if exchange.origin == write.origin]
    login = next((exchange for exchange in reversed(own) if _is_login(exchange, write)), None)
    tracer = Tracer(own, marker, write, login)
    document: Document = {}
    notes = [f"Made from {name}. Each run puts a new value where the recording had the marker."]
    if login is not None:
        _place_login(tracer, own, login)
    if basic := _basic_login(own, write, has_form=login is not None):
        document["basic-auth"] = "${APP_USER}:${APP_PASSWORD}"
        notes.append("It signs in by Basic auth, as when the browser itself asks for the password.")
        if basic.method == "GET":
            tracer.place(basic, "login")
    tracer.place(write, "write")
    document |= _lookups(tracer, own, write, marker, name)
    if "list" not in document:
        notes.append("Duplicates are untested: no page has the marker in a recognised list. Add 'list', with 'items'.")
    if not any(name in str(document["read"]) for name in ("{value}", *tracer.known.values())):
        notes.append("The read goes through a whole list. It is faster and surer to record a search for the marker.")
    if deletion := next((exchange for exchange in own if _is_deletion(exchange, write, tracer, marker)), None):
        tracer.place(deletion, "delete")
    else:
        notes.append("It deletes nothing. To clean up, also record how you delete what you saved.")
    if "basic-auth" not in document and (headers := _session_headers(tracer, write, login, notes)):
        document["headers"] = headers
    document |= {section: tracer.section(section) for section in ("login", "write", "delete")}
    return Draft(name.rpartition(".")[0] or name, document, notes)


def _write_among(exchanges: Sequence[Exchange], marker: str, name: str) -> Exchange:
    changing = [exchange for exchange in exchanges if exchange.method in ("POST", "PUT", "PATCH")]
    sending = [exchange for exchange in changing if exchange.sends(marker) or exchange.asks_for(marker)]
    if not sending:
        raise InputError(f"{name}: no POST, PUT or PATCH sends the marker '{marker}'", hint=_HOW_TO_RECORD)
    accepted = [exchange for exchange in sending if exchange.succeeded]
    if not accepted:
        last = sending[-1]
        raise InputError(f"{name}: log.entries[{last.number}] sends the marker, but got HTTP {last.answer.status}")
    # Analytics and error trackers get the marker too, but never show it.
    showing = {exchange.origin for exchange in exchanges if exchange.method == "GET" and exchange.shows(marker)}
    # A form that is shown again with its mistakes has the status 200.
    return min(accepted, key=lambda exchange: (exchange.origin not in showing, exchange.answer.status not in _CREATED))


def _is_login(exchange: Exchange, write: Exchange) -> bool:
    if exchange.method == "GET" or exchange.number >= write.number or not exchange.succeeded:
        return False
    if exchange.kind in ("form", "multipart"):
        fields = exchange.payload
    else:
        fields = [(str(steps[-1:]), str(value)) for steps, value in leaves(exchange.payload)]
    return any(PASSWORD.search(name) or PASSWORD_IN_TEXT.search(value) for name, value in fields)


def _place_login(tracer: Tracer, exchanges: Sequence[Exchange], login: Exchange) -> None:
    tracer.place(login, "login")
    # Its form may set a cookie without which it fails.
    forms = [page for page in exchanges if page.is_page and page.path == login.path and page.number < login.number]
    if forms and len(tracer.section("login")) == 1:
        tracer.place(forms[-1], "login")


def _basic_login(exchanges: Sequence[Exchange], write: Exchange, *, has_form: bool) -> Exchange | None:
    """The request that shows Basic auth, and may set a session's cookie for it.

    A sanitized recording has no such header, and Chromium leaves out the challenge. What remains is a login page that
    lets the browser in without a form.
    """
    earlier = [exchange for exchange in exchanges if exchange.number <= write.number]
    signs = []
    for exchange in earlier:
        is_challenge = is_basic(exchange.answer.header("WWW-Authenticate") or "")
        is_let_in = not has_form and LOGIN_PAGE.search(exchange.path) and exchange.answer.status in REDIRECTS
        if is_challenge or is_let_in or is_basic(exchange.headers.get("authorization", "")):
            signs.append(exchange)
    return min(signs, key=lambda exchange: not LOGIN_PAGE.search(exchange.path), default=None)


def _session_headers(tracer: Tracer, write: Exchange, login: Exchange | None, notes: list[str]) -> dict[str, str]:
    """The headers that keep a session and are not among the write's own."""
    if "authorization" in write.headers:
        return {}
    if login is None:
        if "cookie" in write.headers:
            notes.append("The recording has no login, so APP_COOKIE must have the Cookie header of a session.")
            return {"Cookie": "${APP_COOKIE}"}
        notes.append("The recording has no login. If the application needs one, sign out and record again.")
        return {}
    if "cookie" in write.headers:
        return {}
    for steps, _ in leaves(login.answer.json):
        if steps and _ACCESS_TOKEN.fullmatch(str(steps[-1])):
            notes.append("A sanitized recording does not show how the token is sent: check the header Authorization.")
            return {"Authorization": "Bearer " + tracer.capture(login, "login", "token", {"json": json_path(steps)})}
    return {}


def _lookups(tracer: Tracer, exchanges: Sequence[Exchange], write: Exchange, marker: str, name: str) -> Document:
    """The read, and the list if there is one."""
    later = [exchange for exchange in exchanges if exchange.number > write.number and exchange.method == "GET"]
    # A browser keeps only the bodies of the page that is open, so one without a body may have shown the marker.
    possible = [page for page in later if page.shows(marker) or (page.answer.status == 200 and not page.answer.text)]
    known_before = {exchange.url for exchange in exchanges if exchange.number < write.number}
    candidates = [page for page in possible if page.url not in known_before][:CANDIDATES_MAX]
    linking = [page for page in (write, *later) if page.shows(marker)][:CANDIDATES_MAX]
    details = list(filter(None, (_as_detail(page, write, linking, marker) for page in candidates)))
    details.sort(key=lambda detail: (detail.source is not write, not detail.exchange.shows(marker)))
    by_id = {detail.exchange for detail in details}
    showing = [page for page in linking if page is not write and page not in by_id]
    lists = [page for page in showing if items_of(marker, page.answer)]
    # A search needs no paging.
    lists.sort(key=lambda page: not page.asks_for(marker))
    by_value = [page for page in showing if page.asks_for(marker)]
    by_value.sort(key=lambda page: page not in lists)

    def lookup(page: Exchange) -> Document:
        request = tracer.request(page, "write")
        if page in by_id:  # a redirect may add a message, such as "issue 1 created"
            query = {name: value for name, value in request.pop("query", {}).items() if " " not in value}
            request |= {"query": query} if query else {}
        return request | {"items": items_of(marker, page.answer)} if page in lists else request

    # If the id comes from a later page, a write counts as acknowledged only once that page has shown it.
    if details and (details[0].source is write or not by_value):
        page, identifier, source, how = details[0]
        if identifier not in tracer.known:
            tracer.known[identifier] = tracer.capture(source, "write", "id", how)
    elif by_value or showing:
        page = (by_value or lists or showing)[0]
    else:
        problem = f"{name}: no GET after log.entries[{write.number}], which sends the marker, shows it"
        raise InputError(problem, hint=f"{_HOW_TO_RECORD} Export while that page is open, with its content.")
    document = {"read": lookup(page)}
    if lists:
        document["list"] = lookup(lists[0])
    return document


def _as_detail(page: Exchange, write: Exchange, linking: Sequence[Exchange], marker: str) -> Detail | None:
    """The page as a request by an id that the write, or a page after it, has supplied."""
    parts = [*map(unquote, reversed(page.path.split("/"))), *(value for _, value in page.query)]
    for part in parts:
        if not part or " " in part or marker.lower() in part.lower():
            continue
        is_new = part not in write.path.split("/")
        if (is_new or write.method == "PUT") and (how := capture_of(part, write.answer)):
            return Detail(page, part, write, how)
        if not is_new or not re.search(r"\d", part):
            continue
        pattern = _pattern_for(part, page)
        if _leads_to(write.answer.location, write, page):
            return Detail(page, part, write, {"header": "Location", "pattern": pattern})
        for between in linking:
            if between.number < page.number and _links_to(between, page, marker):
                return Detail(page, part, between, {"html": "a", "containing": "{value}", "pattern": pattern})
    return None


def _pattern_for(identifier: str, page: Exchange) -> str:
    """The regular expression that takes an id from such a URL, by what stands before it."""
    for name, value in page.query:
        if value == identifier:
            return rf"[?&]{re.escape(name)}=([^&#]+)"
    segments = page.path.split("/")
    position = max(number for number, segment in enumerate(segments) if unquote(segment) == identifier)
    before = f"/{re.escape(segments[position - 1])}" if position > 1 else "(?:^|[^/])"  # and not a URL's //
    return f"{before}/([^/?#]+)"


def _leads_to(link: str, origin: Exchange, page: Exchange) -> bool:
    try:
        target = urlsplit(urljoin(origin.url, link))
    except ValueError:
        return False
    return bool(link) and target.path == page.path


def _links_to(between: Exchange, page: Exchange, marker: str) -> bool:
    if between.answer.json is not None:
        return False
    return _leads_to(between.answer.in_html("a", "href", marker) or "", between, page)


def _is_deletion(exchange: Exchange, write: Exchange, tracer: Tracer, marker: str) -> bool:
    if exchange.number <= write.number or not exchange.succeeded:
        return False
    segments = exchange.path.split("/")
    deletes = exchange.method == "DELETE" or (exchange.method == "POST" and "delete" in segments)
    return deletes and (marker.lower() in exchange.path.lower() or not tracer.known.keys().isdisjoint(segments))
