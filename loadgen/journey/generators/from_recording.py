"""Generates journeys from a browser recording. Pure.

It finds the request that sent the marker, those that showed it, and the login. Other things that the recording has
written and read, such as an uploaded file, each get a journey of their own.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import urljoin, urlsplit

from blackstart._shared.documents.problems import DocumentError
from blackstart.errors import InputError
from loadgen.journey.generators.cautions import caution_for
from loadgen.journey.generators.draft import GENERATED, Document, Draft
from loadgen.journey.generators.logins import access_token_in, find_login, further_steps
from loadgen.journey.generators.lookups import download_of, download_of_upload, lookups_of
from loadgen.journey.generators.other_writes import name_of, other_writes, reads_another
from loadgen.journey.generators.positions import json_path, leaves
from loadgen.journey.generators.recording import Exchange, Recording
from loadgen.journey.generators.tracing import LOGIN_HOST, Tracer, is_basic
from loadgen.journey.session import LOGIN_PAGE, REDIRECTS
from loadgen.journey.site import UNSUPPORTED

MARKER = re.compile(r"\w{4,}", re.ASCII)
_CREATED = (201, 302, 303)
_PREPARES = re.compile(r"cart|basket|checkout|wizard|step|draft|upload", re.IGNORECASE)
_DELETES = re.compile(r"(?<![a-z])(delete|remove|destroy)|[a-z](Delete|Remove)")
_FILE_UNREAD = "The read does not fetch the uploaded file. To test where that is kept, let 'read' get it."
_HOW_TO_RECORD = "Record with 'Preserve log': sign in, save something that has the marker, open it, and export."


def check_marker(marker: str) -> None:
    if not MARKER.fullmatch(marker):
        raise InputError("--marker must be one word of at least four letters or digits, such as zebra4711")


class _Subject(NamedTuple):
    """What a journey is to write and read."""

    write: Exchange
    upload: Exchange | None = None
    """If it is to read a file, the request that sends that: the write, or a step before it."""
    others: Sequence[Exchange] = ()
    """The writes of other journeys, whose reads it must not take."""


class _Traced(NamedTuple):
    """A journey, with the tracer that knows which recorded requests it has."""

    draft: Draft
    tracer: Tracer


def journeys_of(recording: Recording, marker: str, name: str) -> list[Draft]:
    """A journey for each thing that was written and read. The first is the main one, and says what all leave out.

    Raises :class:`InputError` if the recording lacks the main write or its read.
    """
    check_marker(marker)
    write = _write_among(recording, marker, name)
    main = _trace(recording, marker, name, _Subject(write))
    others: dict[Exchange, _Traced] = {}
    for other in other_writes(recording.exchanges, write, marker):
        # The main journey may have taken the other thing's read. It must do without that.
        yielding = _trace_if_possible(recording, marker, name, _Subject(write, others=[*others, other]))
        if yielding is None:
            continue
        for subject in _subjects_of(other, write, main.tracer):
            traced = _trace_if_possible(recording, marker, name, subject)
            if traced is not None and _has_its_own_read(traced, subject, [yielding, *others.values()]):
                main, others[other] = yielding, traced
                break
    if any(traced.tracer.download for traced in others.values()):
        main = main._replace(draft=main.draft._replace(notes=[it for it in main.draft.notes if it != _FILE_UNREAD]))
    left_out = _left_out(recording, [main.tracer, *(traced.tracer for traced in others.values())], write)
    drafts = [main.draft._replace(left_out=left_out)]
    for other, (draft, _) in others.items():
        drafts.append(draft._replace(name=f"{draft.name}-{name_of(other)}"))
    return drafts


def _subjects_of(other: Exchange, write: Exchange, main: Tracer) -> list[_Subject]:
    """The ways in which another write may become a journey, the best first."""
    subjects = []
    is_a_step = main.has_placed(other)
    if other.files and is_a_step:  # the file may be kept only once the main write has attached it
        subjects.append(_Subject(write, upload=other))
    if other.files:
        subjects.append(_Subject(other, upload=other))
    if other.has(main.marker) and not is_a_step and not _deletes(other):
        subjects.append(_Subject(other, others=[write]))
    return subjects


def _has_its_own_read(traced: _Traced, subject: _Subject, known: Sequence[_Traced]) -> bool:
    """A preview or an edit has none: what shows their marker is the read of another write."""
    if subject.upload is not None:
        return all(other.tracer.download is not traced.tracer.download for other in known)
    request, read = traced.tracer.place(subject.write, "write"), traced.draft.document["read"]
    reads_its_collection = "items" in read and read.get("get") == request["post"]
    is_new = all(read != other.draft.document["read"] for other in known)
    return is_new and ("capture" in request or reads_its_collection)


def _trace_if_possible(recording: Recording, marker: str, name: str, subject: _Subject) -> _Traced | None:
    """A valid journey, or None. A write without one is listed as left out."""
    try:
        traced = _trace(recording, marker, name, subject)
        traced.draft.text()
    except (InputError, DocumentError):
        return None
    return traced


def _trace(recording: Recording, marker: str, name: str, subject: _Subject) -> _Traced:
    """Raises :class:`InputError` if the recording lacks the read."""
    exchanges = [exchange for exchange in recording.exchanges if not exchange.is_asset]
    write = subject.write
    login = find_login(exchanges, write)
    own = [exchange for exchange in exchanges if exchange.origin == write.origin]
    usable = [exchange for exchange in exchanges if exchange.origin in (write.origin, (login or write).origin)]
    tracer = Tracer(usable, marker, write, login)
    document: Document = {"caution": caution_for(f"{write.path} {write.procedure}", write.field_names)}
    notes = [f"{GENERATED} {name}. Each run puts a new value where the recording had the marker."]
    if login is not None:
        login = _place_login(tracer, usable, login, write, notes)
    if basic := _basic_login(own, write, has_form=login is not None):
        document["basic-auth"] = "${APP_USER}:${APP_PASSWORD}"
        notes.append("It signs in by Basic auth, as when the browser itself asks for the password.")
        if basic.method == "GET":
            tracer.place(basic, "login")
    _place_write(tracer, own, write, login)
    updated = None
    if subject.upload is not None:
        document |= _read_of_file(tracer, recording, own, write, subject.upload, notes)
    elif updated := _updated_item(tracer, own, write):
        document |= {"updates": True, "read": tracer.lookup(updated)}
        notes.append("Each write replaces the value of the item that you changed, so only the latest must be there.")
    else:
        pages = [page for page in own if not reads_another(page, write, subject.others)]
        document |= _reads(tracer, recording, pages, write, notes)
    if "read" not in document:
        problem = f"{name}: no GET after {write.place}, which sends the marker, shows it, nor does a query by POST"
        raise InputError(problem, hint=_why_unread(recording, write, marker))
    deletion = next((exchange for exchange in own if _is_deletion(exchange, write, tracer)), None)
    if subject.upload is not None:
        notes.append("It deletes nothing.")  # only the id that the read uses could be vouched for
    elif deletion and not updated:
        tracer.place(deletion, "delete")
    elif not updated:
        notes.append("It deletes nothing. To clean up, also record how you delete what you saved.")
    if "basic-auth" not in document and (headers := _session_headers(tracer, own, write, login, notes)):
        document["headers"] = headers
    document |= {section: tracer.section(section) for section in ("login", "write", "delete")}
    if setup := tracer.section("setup"):
        document["setup"] = [step | {"signed-in": True} if login else step for step in setup]
        notes.append(
            "Its setup creates what the write belongs to. A command that creates the account goes before that."
        )
    stem = name.rpartition(".")[0] or name
    return _Traced(Draft(stem, document, notes, origin=write.origin, recorded=tracer.recorded), tracer)


def _write_among(recording: Recording, marker: str, name: str) -> Exchange:
    exchanges = recording.exchanges
    changing = [exchange for exchange in exchanges if exchange.method in ("POST", "PUT", "PATCH")]
    sending = [exchange for exchange in changing if exchange.has(marker) and not exchange.is_unsupported]
    if not sending:
        if unsupported := _unsupported_with(recording, marker):
            raise InputError(f"{name}: {unsupported.place} sends the marker, but {UNSUPPORTED}")
        problem = f"{name}: no POST, PUT or PATCH sends the marker '{marker}'"
        raise InputError("; ".join([problem, *recording.unreadable[:3]]), hint=_HOW_TO_RECORD)
    accepted = [exchange for exchange in sending if exchange.succeeded]
    if not accepted:
        last = sending[-1]
        raise InputError(f"{name}: {last.place} sends the marker, but got HTTP {last.answer.status}")
    # Analytics and error trackers get the marker too, but never show it.
    showing = {exchange.origin for exchange in exchanges if exchange.is_query and exchange.shows(marker)}

    def rank(exchange: Exchange) -> tuple[bool, bool, bool]:
        # A form that is shown again with its mistakes has the status 200.
        return exchange.origin not in showing, exchange.is_query, exchange.answer.status not in _CREATED

    return min(accepted, key=rank)


def _unsupported_with(recording: Recording, marker: str) -> Exchange | None:
    unsupported = [exchange for exchange in recording.exchanges if exchange.is_unsupported]
    return next((exchange for exchange in unsupported if exchange.has(marker) or exchange.shows(marker)), None)


def _why_unread(recording: Recording, write: Exchange, marker: str) -> str:
    if _unsupported_with(recording, marker):
        return f"It comes back in another protocol, but {UNSUPPORTED}."
    later = [exchange for exchange in recording.exchanges if exchange.number > write.number and exchange.shows(marker)]
    if later:
        why = "is on another host" if later[0].origin != write.origin else "may change something"
        return f"{later[0].place} shows it, but {why}. Start from 'blackstart schema journeys --example'."
    return f"{_HOW_TO_RECORD} Export while that page is open, with its content."


def _place_login(
    tracer: Tracer, exchanges: Sequence[Exchange], login: Exchange, write: Exchange, notes: list[str]
) -> Exchange:
    """Returns the request that ends the login."""
    tracer.place(login, "login")
    # Its form may set a cookie without which it fails.
    forms = [page for page in exchanges if page.is_page and page.path == login.path and page.number < login.number]
    if forms and len(tracer.section("login")) == 1:
        tracer.place(forms[-1], "login")
    for step in further_steps(exchanges, login, write):
        tracer.place(step, "login")
        login = step
    if "APP_CODE" in tracer.recorded:
        notes.append("The login takes a one-time code, which cannot be sent again. Use an account without one.")
    if login.origin == write.origin:
        return login
    tracer.recorded[LOGIN_HOST] = login.origin
    notes.append(f"It signs in on another host. {LOGIN_HOST} must name that, as in https://login.example.com.")
    # A code is exchanged for a token, by the page or by the application's own callback.
    for step in exchanges:
        is_callback = step.origin == write.origin and "code" in dict(step.query)
        if login.number < step.number < write.number and (is_callback or access_token_in(step)):
            tracer.place(step, "login")
            return step
    return login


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


def _place_write(tracer: Tracer, exchanges: Sequence[Exchange], write: Exchange, login: Exchange | None) -> None:
    """Place the write, and the steps that lead to it, such as filling a cart."""
    tracer.place(write, "write")
    since = login.number if login else -1
    for step in exchanges:
        is_between = since < step.number < write.number and step.succeeded
        is_attempt = (step.path, step.procedure) == (write.path, write.procedure) and step.has(tracer.marker)
        if not is_between or step.is_query or is_attempt or _deletes(step):
            continue
        if _PREPARES.search(f"{step.path} {step.procedure}") or tracer.uses_what_was_created(step):
            tracer.place(step, "write")
        elif _makes_the_parent(step, write):
            tracer.place(step, "setup")


def _makes_the_parent(step: Exchange, write: Exchange) -> bool:
    """Whether a change leads to a page below which the write goes, as that of a new project."""
    page = urlsplit(urljoin(step.url, step.answer.location)).path.rstrip("/")
    is_elsewhere = bool(page) and not step.path.startswith(page)
    return is_elsewhere and write.path.startswith(f"{page}/")


def _updated_item(tracer: Tracer, exchanges: Sequence[Exchange], write: Exchange) -> Exchange | None:
    """If the write replaces the value of an item that was there before, the request that shows that item."""
    if write.method not in ("PUT", "PATCH") or tracer.names_something_new(write):
        return None
    for page in exchanges:
        if page.method != "GET" or page.path != write.path or page.number < write.number:
            continue
        places = [steps for steps, value in leaves(page.answer.json) if tracer.has_marker(str(value))]
        # Within a list, the value may have been added to others.
        is_in_a_list = any(isinstance(step, int) for steps in places for step in steps)
        if places and not is_in_a_list:
            return page
    return None


def _reads(
    tracer: Tracer, recording: Recording, own: Sequence[Exchange], write: Exchange, notes: list[str]
) -> Document:
    document = lookups_of(tracer, own, write, tracer.marker)
    if any("files" in request for request in tracer.section("write")):
        if download := download_of(tracer, _downloads(recording, write), own, write):
            document["read"] = download
        else:
            notes.append(_FILE_UNREAD)
    if "list" not in document:
        notes.append("Duplicates are untested: no page has the marker in a recognised list. Add 'list', with 'items'.")
    read = document.get("read", {})
    if "items" in read and not any(name in str(read) for name in ("{value}", *tracer.known.values())):
        notes.append("The read goes through a whole list. It is faster and surer to record a search for the marker.")
    return document


def _read_of_file(
    tracer: Tracer, recording: Recording, own: Sequence[Exchange], write: Exchange, upload: Exchange, notes: list[str]
) -> Document:
    downloads = _downloads(recording, write)
    # In a new database, the user's picture has the same id as the first upload.
    known_before = {download.url for download in downloads if download.number < upload.number}
    later = [file for file in downloads if file.number > write.number and file.url not in known_before]
    read = download_of_upload(tracer, later, own, upload)
    notes.append("It reads the uploaded file itself, and so tests where that is kept. Duplicates are untested.")
    return {"read": read} if read else {}


def _downloads(recording: Recording, write: Exchange) -> list[Exchange]:
    return [file for file in recording.exchanges if file.origin == write.origin and file.is_download]


def _session_headers(
    tracer: Tracer, exchanges: Sequence[Exchange], write: Exchange, login: Exchange | None, notes: list[str]
) -> dict[str, str]:
    """The headers that keep a session and are not among the write's own."""
    if "authorization" in write.headers:
        return {}
    if login is None:
        setters = _cookie_setters(exchanges, write)
        # A change that sets a cookie may be a login that was not recognised.
        if any(setter is None or (setter.succeeded and not setter.is_query) for setter in setters):
            notes.append("The recording has no login, so APP_COOKIE must have the Cookie header of a session.")
            tracer.recorded["APP_COOKIE"] = write.headers["cookie"]
            return {"Cookie": "${APP_COOKIE}"}
        for page in setters:
            if page is not None and page.method == "GET" and page.succeeded:
                tracer.place(page, "login")
        notes.append("The recording has no login. If the application needs one, sign out and record again.")
        return {}
    if "cookie" in write.headers or not (steps := access_token_in(login)):
        return {}
    notes.append("A sanitized recording does not show how the token is sent: check the header Authorization.")
    return {"Authorization": "Bearer " + tracer.capture(login, "login", "token", {"json": json_path(steps)})}


def _cookie_setters(exchanges: Sequence[Exchange], write: Exchange) -> list[Exchange | None]:
    """For each cookie of the write, the first response that has set it; None if the browser had it before."""
    setters: dict[str, Exchange] = {}
    had_before = set()
    for exchange in exchanges:
        if exchange.number > write.number:
            break
        had_before |= _cookies_of(exchange) - setters.keys()
        for header in exchange.answer.headers.get_all("Set-Cookie", []):
            setters.setdefault(header.partition("=")[0].strip(), exchange)
    return [None if name in had_before else setters[name] for name in sorted(_cookies_of(write))]


def _cookies_of(exchange: Exchange) -> set[str]:
    pairs = exchange.headers.get("cookie", "").split(";")
    return {pair.partition("=")[0].strip() for pair in pairs if pair.strip()}


def _deletes(exchange: Exchange) -> bool:
    is_called_so = _DELETES.search(f"{exchange.path} {exchange.procedure}") is not None
    is_overridden = exchange.kind == "form" and dict(exchange.payload).get("_method", "").lower() == "delete"
    return exchange.method == "DELETE" or is_overridden or (exchange.method == "POST" and is_called_so)


def _is_deletion(exchange: Exchange, write: Exchange, tracer: Tracer) -> bool:
    if exchange.number <= write.number or not exchange.succeeded or not _deletes(exchange):
        return False
    return tracer.has_marker(exchange.path) or tracer.names_a_known_id(exchange)


def _left_out(recording: Recording, tracers: Sequence[Tracer], write: Exchange) -> dict[str, list[str]]:
    """By reason, the recorded requests that no journey has."""
    tracer = tracers[0]
    left_out: dict[str, list[str]] = {}
    for exchange in recording.exchanges:
        if not any(each.has_used(exchange) for each in tracers):
            label = tracer.label(exchange).replace(tracer.marker, "{value}")
            left_out.setdefault(_why_left_out(exchange, write), []).append(label)
    if recording.unreadable:
        left_out["damaged"] = recording.unreadable
    # What may be missing is printed last, where it is seen.
    return dict(sorted(left_out.items(), key=lambda group: group[0].startswith("changes")))


def _why_left_out(exchange: Exchange, write: Exchange) -> str:
    if exchange.is_unsupported:
        return UNSUPPORTED
    if exchange.origin != write.origin:
        return "for another host"
    if exchange.is_asset or exchange.method in ("HEAD", "OPTIONS"):
        return "pictures, styles, scripts and the browser's own checks"
    if not exchange.succeeded:
        return "failed"
    if exchange.is_query:
        return "reads that the journey does not need"
    if exchange.number < write.number:
        return "changes that nothing links to the write; add them to 'setup' or 'write' if it needs them"
    return "changes after the write"
