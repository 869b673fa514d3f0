"""Finds the requests of a recording that show what was written, and where their ids come from. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple
from urllib.parse import unquote, urljoin, urlsplit

from loadgen.journey.generators.draft import Document
from loadgen.journey.generators.positions import DISTINCTIVE, ID_IN_TEXT, capture_of, is_id, items_of, json_path, leaves
from loadgen.journey.generators.recording import Exchange
from loadgen.journey.generators.tracing import Tracer, upload_name
from loadgen.journey.templates import literal

CANDIDATES_MAX = 100
"""Of the requests after the write, so many are considered for the read."""
JOB_WITHIN = "30s"


class Detail(NamedTuple):
    """A recorded request that reads a written item by its id, with the response that the id comes from."""

    exchange: Exchange
    id: str
    source: Exchange
    how: Document


def lookups_of(tracer: Tracer, exchanges: Sequence[Exchange], write: Exchange, marker: str) -> Document:
    """The read, and the list if there is one. Empty if nothing shows the marker."""
    later = [exchange for exchange in exchanges if exchange.number > write.number and exchange.is_query]
    # A browser keeps only the bodies of the page that is open, so one without a body may have shown the marker.
    possible = [page for page in later if page.shows(marker) or (page.answer.status == 200 and not page.answer.text)]
    known_before = {exchange.identity for exchange in exchanges if exchange.number < write.number}
    candidates = [page for page in possible if page.identity not in known_before][:CANDIDATES_MAX]
    linking = [page for page in (write, *later) if page.shows(marker)][:CANDIDATES_MAX]
    polls = _polls_of(write, later)
    details = list(filter(None, (_as_detail(page, write, linking, polls, marker) for page in candidates)))
    details.sort(key=lambda detail: (detail.source is not write, not detail.exchange.shows(marker)))
    by_id = {detail.exchange for detail in details}
    showing = [page for page in linking if page is not write and page not in by_id]
    lists = [page for page in showing if items_of(marker, page.answer)]
    # A search needs no paging.
    lists.sort(key=lambda page: not page.has(marker))
    by_value = [page for page in showing if page.has(marker)]
    by_value.sort(key=lambda page: page not in lists)

    def lookup(page: Exchange) -> Document:
        request = tracer.lookup(page)
        if page in by_id:  # a redirect may add a message, such as "issue 1 created"
            query = {name: value for name, value in request.pop("query", {}).items() if " " not in value}
            request |= {"query": query} if query else {}
        return request | {"items": items_of(marker, page.answer)} if page in lists else request

    document: Document = {}
    # If the id comes from a later page, a write counts as acknowledged only once that page has shown it.
    if details and (details[0].source is write or not by_value):
        page, identifier, source, how = details[0]
        # In a new database, ticket 1 is listed by report 1.
        if lists and len(identifier) < DISTINCTIVE and not lists[0].path.startswith(f"{page.path}/"):
            document["list"] = lookup(lists[0])
        if identifier not in tracer.known:
            tracer.known[identifier] = tracer.capture(source, "write", "id", how)
    elif by_value or showing:
        page = (by_value or lists or showing)[0]
    else:
        return {}
    document["read"] = lookup(page)
    if polls or write.answer.status == 202:
        document["read"]["within"] = JOB_WITHIN
    if lists and "list" not in document:
        document["list"] = lookup(lists[0])
    return document


def download_of(tracer: Tracer, downloads: Sequence[Exchange], pages: Sequence[Exchange], write: Exchange) -> Document:
    """The request for an uploaded file itself; empty if the recording has none that a journey could repeat."""
    for download in downloads:
        if download.number < write.number or download.answer.status != 200:
            continue
        if request := _as_download(tracer, download, pages, write):
            tracer.download = download
            return request
    return {}


def _as_download(tracer: Tracer, download: Exchange, pages: Sequence[Exchange], write: Exchange) -> Document:
    if not _was_shown_before(download, pages, write) and (url := _link_to(download, write)):
        return {"get": tracer.capture(write, "write", "file", url)}
    if not tracer.known.keys().isdisjoint(download.path.split("/")) or download.has(tracer.marker):
        return tracer.lookup(download)
    return _by_its_link(tracer, download, pages, write)


def _was_shown_before(download: Exchange, pages: Sequence[Exchange], write: Exchange) -> bool:
    """Any other picture would be there before the upload, too."""
    return any(download.path in page.answer.text for page in pages if page.number < write.number)


def download_of_upload(
    tracer: Tracer, downloads: Sequence[Exchange], pages: Sequence[Exchange], upload: Exchange
) -> Document:
    """As :func:`download_of`, for a journey that reads nothing else, so that the upload's id is not known yet."""
    for download in downloads:
        if download.answer.status != 200 or _was_shown_before(download, pages, upload):
            continue
        if url := _link_to(download, upload):
            request = {"get": tracer.capture(upload, "write", "file", url)}
        else:
            request = _by_its_link(tracer, download, pages, upload) or _by_its_id_or_name(tracer, download, upload)
        if request:
            tracer.download = download
            return request
    return {}


def _by_its_id_or_name(tracer: Tracer, download: Exchange, upload: Exchange) -> Document:
    """A file whose URL has an id from the upload's response, or the name under which it was sent."""
    in_url = {*map(unquote, download.path.split("/")), *(value for _, value in download.query)}
    templates = {file.name: upload_name(file.name) for file in upload.files if file.name in in_url}
    for part in _parts_of(download):
        if part not in templates and (how := capture_of(part, upload.answer)):
            templates[part] = tracer.capture(upload, "write", "file", how)
            break
    if not templates:
        return {}
    tracer.known |= templates
    return tracer.lookup(download)


def _by_its_link(tracer: Tracer, download: Exchange, pages: Sequence[Exchange], write: Exchange) -> Document:
    """A file with an id of its own, as in ``/file7/notes.txt``, to which a later page links by its name."""
    *_, parent, name = map(unquote, download.path.split("/"))
    linking = [page for page in pages if write.number < page.number < download.number and page.is_page]
    linking = [page for page in linking if _links_to(page, download, name)]
    if not linking or name not in (file.name for file in write.files) or not re.search(r"\d", parent):
        return {}
    how = {"html": "a", "containing": upload_name(name), "pattern": r"([^/]+)/[^/]+$"}
    directory = download.path.rsplit("/", 2)[0]
    return {"get": f"{literal(directory)}/{tracer.capture(linking[-1], 'write', 'file', how)}/{upload_name(name)}"}


def _link_to(download: Exchange, write: Exchange) -> Document | None:
    for steps, value in leaves(write.answer.json):
        if "/" in str(value) and _leads_to(str(value), write, download):
            return {"json": json_path(steps)}
    return {"header": "Location"} if _leads_to(write.answer.location, write, download) else None


def _polls_of(write: Exchange, later: Sequence[Exchange]) -> list[Exchange]:
    """The requests that ask after the write's job: by an id from its response, and again or after a 202."""
    asking = [page for page in later[:CANDIDATES_MAX] if page.method == "GET" and page.answer.json is not None]
    urls = [page.url for page in asking]
    polls = []
    for page in asking:
        is_repeated = write.answer.status == 202 or urls.count(page.url) > 1
        if is_repeated and any(capture_of(part, write.answer) for part in _parts_of(page)):
            polls.append(page)
    has_progress = len({page.answer.text for page in polls}) > 1
    return polls if has_progress or write.answer.status == 202 else []


def _parts_of(page: Exchange) -> Iterator[str]:
    """What may be an id in a request, the likeliest first."""
    parts = [*map(unquote, reversed(page.path.split("/"))), *(value for _, value in page.query)]
    for steps, value in leaves(page.payload):
        # A call of JSON-RPC has an id of its own.
        if steps and is_id(str(steps[-1])) and (len(steps) > 1 or "jsonrpc" not in page.payload):
            parts.append(str(value))
    for text in (page.graphql, *(value for _, value in page.query)):
        parts += [found["id"] for found in ID_IN_TEXT.finditer(text)]
        with suppress(ValueError, RecursionError):
            parts += [str(value) for _, value in leaves(json.loads(text))]
    return (part for part in parts if part and " " not in part)


def _as_detail(
    page: Exchange, write: Exchange, linking: Sequence[Exchange], polls: Sequence[Exchange], marker: str
) -> Detail | None:
    """The page as a request by an id that the write, or a page after it, has supplied."""
    if page in polls and page.shows(marker):
        return None  # a job may repeat its input, and is soon forgotten
    for part in _parts_of(page):
        beside_marker = part.lower().replace(marker.lower(), "")
        if beside_marker != part.lower() and not re.search(r"\d", beside_marker):  # a slug may begin with an id
            continue
        # In a new database, an item may have the same id as its parent.
        in_write = write.path.split("/").count(part)
        is_new = not in_write or page.path.split("/").count(part) > in_write
        if (is_new or write.method == "PUT") and (how := capture_of(part, write.answer)):
            return Detail(page, part, write, how)
        if not is_new or not re.search(r"\d", part):
            continue
        for poll in polls:
            if poll.number < page.number and (how := capture_of(part, poll.answer)):
                return Detail(page, part, poll, how)
        pattern = _pattern_for(part, page)
        if pattern and _leads_to(write.answer.location, write, page):
            return Detail(page, part, write, {"header": "Location", "pattern": pattern})
        for between in linking:
            if pattern and between.number < page.number and _links_to(between, page, marker):
                return Detail(page, part, between, {"html": "a", "containing": "{value}", "pattern": pattern})
    return None


def _pattern_for(identifier: str, page: Exchange) -> str:
    """The regular expression that takes an id from such a URL, by what stands before it; empty if it is not there."""
    for name, value in page.query:
        if value == identifier:
            return rf"[?&]{re.escape(name)}=([^&#]+)"
    segments = page.path.split("/")
    positions = [number for number, segment in enumerate(segments) if unquote(segment) == identifier]
    if not positions:
        return ""
    before = f"/{re.escape(segments[positions[-1] - 1])}" if positions[-1] > 1 else "(?:^|[^/])"  # not a URL's //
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
