"""Turns recorded requests into those of a journey, and traces the values in them back to their sources. Pure.

What an earlier response has supplied becomes a capture, which draws that request into the journey too. A secret without
such a source becomes a variable. Cookies are left out, because a session collects its own.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any
from urllib.parse import unquote, urlsplit

from blackstart.errors import InputError
from chaos.journeys.draft import Document
from chaos.journeys.places import DEPTH_MAX, DISTINCTIVE, capture_of, is_id, named
from chaos.journeys.recording import Exchange, Fields
from loadgen.journey.file import OF_A_PAGE, OF_A_WRITE
from loadgen.journey.templates import literal

PASSWORD = re.compile(
    r"(?i:pass(word|wd|phrase|code)|secret|(?<![a-z])(pass|pwd|pw|pin)(?![a-z]))|[a-z](Pass|Pwd|Pin)(?![a-z])"
)
PASSWORD_IN_TEXT = re.compile(r"""(?i)(\bpass(?:word|wd)?["']?\s*(?:[:=]\s*["']|>))([^"'<$][^"'<]*)""")
"""As in a query of GraphQL, or in XML."""
SOURCES_MAX = 200
"""How far back a value is traced."""
_FORGERY_TOKEN = re.compile(r"[cx]srf|authenticity|verification.?token|nonce|^_token$", re.IGNORECASE)
_CREDENTIAL = re.compile(
    r"token|auth(?!or)|authorization|(api|subscription|access).?key|^key$|session|credential|signature|^otp$",
    re.IGNORECASE,
)
_REFERENCE = re.compile(r"(?i)(id|slug|ref)$")
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_OPAQUE = re.compile(r"(?=.*\d)[\w+/.=-]{24,}", re.ASCII)
_BROWSERS_OWN = re.compile(
    r":|sec-|if-|accept-|x-forwarded|x-client-data|proxy-|(cookie|host|connection|content-length|user-agent|pragma|dnt"
    r"|cache-control|priority|te|upgrade-insecure-requests|baggage|traceparent|sentry-trace|purpose)$"
)
_OWN_HOST = {"origin": "{host}", "referer": "{host}/"}
"""Protection against forged requests looks at their host. The rest may hold a token."""
_COOKIE_OF_HEADER = {"x-csrftoken": "csrftoken", "x-xsrf-token": "XSRF-TOKEN"}
"""Where Django's and Angular's scripts take these headers from. A sanitized recording does not show it."""


class Tracer:
    """Collects the requests of a journey by section, from the exchanges with one host."""

    def __init__(self, exchanges: Sequence[Exchange], marker: str, write: Exchange, login: Exchange | None) -> None:
        self.known: dict[str, str] = {}
        """The templates of recorded values that belong to the write, such as its id."""
        self._exchanges = exchanges
        self._marker = marker
        self._write = write
        self._login = login
        self._placed: dict[Exchange, tuple[str, Document]] = {}
        self._names = {"host", *OF_A_WRITE, *OF_A_PAGE}
        self._variables: dict[str, str] = {}

    def section(self, name: str) -> list[Document]:
        """The requests that were placed in a section, in the recorded order."""
        in_order = sorted(self._placed.items(), key=lambda placed: placed[0].number)
        return [request for _, (section, request) in in_order if section == name]

    def place(self, exchange: Exchange, section: str) -> Document:
        """Add an exchange to a section, unless it is in one."""
        if exchange not in self._placed:
            self._placed[exchange] = (section, self.request(exchange, section))
        return self._placed[exchange][1]

    def capture(self, source: Exchange, section: str, name: str, how: Document) -> str:
        """Have a value captured from an exchange. Returns its template."""
        captures = self.place(source, section).setdefault("capture", {})
        for existing, same in captures.items():
            if same == how:
                return f"{{{existing}}}"
        name = _unused(re.sub(r"^\d|\W", "_", name.lower().removeprefix("x-"), flags=re.ASCII) or "id", self._names)
        self._names.add(name)
        captures[name] = how
        return f"{{{name}}}"

    def request(self, exchange: Exchange, section: str) -> Document:
        segments = [self._segment(segment, exchange, section) for segment in exchange.path.split("/")]
        request: Document = {exchange.method.lower(): "/".join(segments)}
        if exchange.query:
            request["query"] = self._fields(exchange.query, exchange, section)
        if headers := self._headers(exchange, section):
            request["headers"] = headers
        if exchange.kind in ("form", "multipart"):
            request[exchange.kind] = self._fields(exchange.payload, exchange, section)
        elif _depth_of(exchange.payload) > DEPTH_MAX:
            raise InputError(f"log.entries[{exchange.number}]: its body is nested deeper than {DEPTH_MAX} levels")
        elif exchange.kind:
            request[exchange.kind] = self._json("", exchange.payload, exchange, section)
        if exchange.method != "GET":
            request["status"] = exchange.answer.status
        return request

    def _segment(self, segment: str, exchange: Exchange, section: str) -> str:
        value = unquote(segment)
        if value in self.known:
            return self.known[value]
        if re.search(r"\d", value) and not self._has_marker(value):
            traced = self._template("id", value, exchange, section)
            if traced != literal(value):
                return traced
        return self._with_value(segment)

    def _fields(self, fields: Fields, exchange: Exchange, section: str) -> Document:
        by_name: dict[str, list[str]] = {}
        for name, value in fields:
            by_name.setdefault(name, []).append(self._template(name, value, exchange, section))
        return {name: values if len(values) > 1 else values[0] for name, values in by_name.items()}

    def _json(self, name: str, value: Any, exchange: Exchange, section: str) -> Any:
        if isinstance(value, dict):
            return {literal(key): self._json(key, part, exchange, section) for key, part in value.items()}
        if isinstance(value, list):
            return [self._json(name, part, exchange, section) for part in value]
        if value is None or isinstance(value, bool):
            return value
        template = self._template(name, str(value), exchange, section)
        return value if template == str(value) else template

    def _headers(self, exchange: Exchange, section: str) -> dict[str, str]:
        headers = {}
        for name, value in exchange.headers.items():
            if template := self._header(name, value, exchange, section):
                headers[name.title()] = template
        return headers

    def _header(self, name: str, value: str, exchange: Exchange, section: str) -> str:
        """What to send in place of a recorded header; empty to leave it out."""
        if value == "*/*" or _BROWSERS_OWN.match(name):
            return ""
        if name in _OWN_HOST:
            return "" if exchange.method == "GET" else _OWN_HOST[name]
        if name == "accept":
            return "text/html" if value.startswith("text/html") else literal(value)
        if name == "content-type":
            is_implied = exchange.kind not in ("json", "text") or value == "application/json"
            return "" if is_implied else literal(value)
        if name != "authorization":
            return self._template(name, value, exchange, section)
        if is_basic(value):
            return ""  # the journey has it for all requests
        scheme, space, credential = value.partition(" ")
        if not space:
            return self._template("token", value, exchange, "login")
        return literal(scheme + space) + self._template("token", credential, exchange, "login")

    def _template(self, name: str, value: str, exchange: Exchange, section: str) -> str:
        """What to send in place of a field's recorded value."""
        if inside := PASSWORD_IN_TEXT.search(value):
            rest = self._template("", value[inside.end() :], exchange, section)
            return self._with_value(value[: inside.start(2)]) + self._variable("password", inside[2]) + rest
        if not value or self._has_marker(value) or value.startswith(self._write.origin):
            return self._with_value(value)
        if value in self._variables or PASSWORD.search(name):
            return self._variable("password" if PASSWORD.search(name) else name, value)
        if value in self.known and (is_id(name) or len(value) >= DISTINCTIVE):
            return self.known[value]
        is_token = bool(_FORGERY_TOKEN.search(name) or _CREDENTIAL.search(name))
        is_opaque = bool(_OPAQUE.fullmatch(value)) and not _UUID.fullmatch(value)
        if is_token or is_opaque or is_id(name) or _UUID.fullmatch(value):
            # An id that a page has merely shown is that of something which existed before, and stays.
            traced = self._traced(name, value, exchange, section, only_created=not (is_token or is_opaque))
            if traced is not None:
                return traced
        if _FORGERY_TOKEN.search(name) and (assumed := self._assumed_source(name, exchange, section)):
            return assumed
        if exchange is self._write and (_UUID.fullmatch(value) or "idempotency" in name.lower()):
            return self.known.setdefault(value, self._made_up(value))
        if (is_token and len(value) >= DISTINCTIVE) or (is_opaque and not _REFERENCE.search(name)):
            return self._variable(name, value)
        return literal(value)

    def _made_up(self, value: str) -> str:
        """An id that no response has supplied was made up by the page, for this write."""
        shown_before = any(value in source.answer.text for source in self._before(self._write))
        return literal(value) if shown_before else "{uuid}"

    def _before(self, exchange: Exchange) -> list[Exchange]:
        """The exchanges that may be the source of its values, the latest first."""
        earlier = [source for source in self._exchanges if source.number < exchange.number and source.succeeded]
        return earlier[::-1][:SOURCES_MAX]

    def _traced(self, name: str, value: str, exchange: Exchange, section: str, *, only_created: bool) -> str | None:
        sources = self._before(exchange)
        # What the login has supplied is taken from there, even if later responses repeat it.
        sources.sort(key=lambda source: source is not self._login)
        for source in sources:
            if only_created and source.method == "GET":
                continue
            if how := capture_of(value, source.answer):
                return self.capture(source, self._section_of(source, section), name, how)
        return None

    def _assumed_source(self, name: str, exchange: Exchange, section: str) -> str | None:
        """Browsers drop the bodies of pages that were left, and may be told to drop cookies."""
        pages = [source for source in self._before(exchange) if source.is_page]
        referer = urlsplit(exchange.headers.get("referer", "")).path
        pages.sort(key=lambda page: page.path != referer)
        if not pages:
            return None
        if name in _COOKIE_OF_HEADER:
            how = {"cookie": _COOKIE_OF_HEADER[name]}
        elif name in exchange.headers:
            how = {"html": "meta[name*=csrf][name*=token]"}
        else:
            how = {"html": named("input", name)}
        return self.capture(pages[0], self._section_of(pages[0], section), name, how)

    def _section_of(self, source: Exchange, needed_in: str) -> str:
        if needed_in == "login" or (self._login is not None and source.number <= self._login.number):
            return "login"
        return "delete" if needed_in == "delete" and source.number > self._write.number else "write"

    def _variable(self, name: str, value: str) -> str:
        if value not in self._variables:
            stem = re.sub(r"\W+", "_", name.lower().removeprefix("x-"), flags=re.ASCII).strip("_").upper()
            self._variables[value] = _unused(f"APP_{stem or 'SECRET'}", set(self._variables.values()))
        return f"${{{self._variables[value]}}}"

    def _has_marker(self, text: str) -> bool:
        return self._marker.lower() in text.lower()

    def _with_value(self, text: str) -> str:
        """A text as a template, without the marker and the recorded host."""
        parts = re.split(re.escape(self._marker), text, flags=re.IGNORECASE)
        return "{value}".join(map(literal, parts)).replace(self._write.origin, "{host}")


def is_basic(authorization: str) -> bool:
    return authorization.lower().startswith("basic ")


def _depth_of(value: Any) -> int:
    depth, level = 0, [value]
    while level := [part for outer in level if isinstance(outer, dict | list) for part in _parts_of(outer)]:
        depth += 1
    return depth


def _parts_of(value: dict[str, Any] | list[Any]) -> Iterable[Any]:
    return value.values() if isinstance(value, dict) else value


def _unused(stem: str, taken: set[str]) -> str:
    name, number = stem, 1
    while name in taken:
        number += 1
        name = f"{stem}_{number}"
    return name
