"""Turns recorded requests into those of a journey, and traces the values in them back to their sources. Pure.

What an earlier response has supplied becomes a capture, which draws that request into the journey too. A secret without
such a source becomes a variable. Cookies are left out, because a session collects its own.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Sequence
from pathlib import PurePosixPath
from typing import Any
from urllib.parse import unquote, urljoin, urlsplit

from blackstart.errors import InputError
from loadgen.journey.file import OF_A_PAGE, OF_A_WRITE, PAGE_INDEX, RANDOM
from loadgen.journey.generators.draft import Document
from loadgen.journey.generators.login_paths import PASSWORD_PARAMETER, typed_segments
from loadgen.journey.generators.logins import (
    NAMED_TEXT,
    ONE_TIME_CODE,
    PASSWORD,
    PASSWORD_IN_TEXT,
    Typed,
    access_token_in,
    is_called_login,
)
from loadgen.journey.generators.positions import DEPTH_MAX, DISTINCTIVE, ID_IN_TEXT, capture_of, is_id, leaves, named
from loadgen.journey.generators.recording import Exchange, Fields
from loadgen.journey.templates import literal

LOGIN_HOST = "APP_LOGIN_URL"
SOURCES_MAX = 200
"""How far back a value is traced."""
_FORGERY_TOKEN = re.compile(r"[cx]srf|authenticity|verification.?token|nonce|^_token$", re.IGNORECASE)
_CREDENTIAL = re.compile(
    r"token|auth(?!or)|authorization|(api|subscription|access).?key|^key$|session|credential|signature|^otp$",
    re.IGNORECASE,
)
_UNIQUE = re.compile(r"(?i)(^|[_\[-])(slug|url|link)\]?$")
_PICTURES = (".png", ".jpg", ".jpeg", ".gif", ".webp", ".heic", ".avif")
_BODY_TYPES = {"json": "application/json", "form": "application/x-www-form-urlencoded", "multipart": "multipart/"}
_REFERENCE = re.compile(r"(?i)(id|slug|ref|sha256hash)$")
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
    """Collects the requests of a journey by section, from the exchanges with the application and with its login."""

    def __init__(self, exchanges: Sequence[Exchange], marker: str, write: Exchange, login: Exchange | None) -> None:
        self.known: dict[str, str] = {}
        """The templates of recorded values that belong to the write, such as its id."""
        self.recorded: dict[str, str] = {}
        """The recorded values of the variables."""
        self.download: Exchange | None = None
        """The request for an uploaded file, if that is the read."""
        self.marker = marker
        self._exchanges = exchanges
        self._typed = Typed(exchanges)
        self._passwords = self._typed.passwords_of(login) if login else set()
        self._in_paths: set[str] = set()
        """The secrets that a login has in its path."""
        self._write_segments: list[str] = []
        self._lookups: set[Exchange] = set()
        self._created: set[str] = set()
        """The recorded ids of what the steps before the write have made."""
        self._write = write
        self._login = login
        self._placed: dict[Exchange, tuple[str, Document]] = {}
        self._names = {"host", RANDOM, PAGE_INDEX, *OF_A_WRITE, *OF_A_PAGE}
        self._variables: dict[str, str] = {}
        # These come first, since the write's path may repeat their secret before its token is traced to them.
        logins = [source for source in self._before(write) if source is login or access_token_in(source)]
        self._login_paths = {source: self._typed_in_path(source) for source in logins}

    def section(self, name: str) -> list[Document]:
        """The requests that were placed in a section, in the recorded order."""
        in_order = sorted(self._placed.items(), key=lambda placed: placed[0].number)
        return [request for _, (section, request) in in_order if section == name]

    def place(self, exchange: Exchange, section: str) -> Document:
        """Add an exchange to a section, unless it is in one."""
        if exchange not in self._placed:
            self._placed[exchange] = (section, self._request(exchange, section))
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

    def lookup(self, exchange: Exchange) -> Document:
        """An exchange as the read or the list."""
        self._lookups.add(exchange)
        request = self._request(exchange, "write")
        request.pop("status", None)
        return request

    def has_placed(self, exchange: Exchange) -> bool:
        return exchange in self._placed

    def has_used(self, exchange: Exchange) -> bool:
        return exchange in self._placed or exchange in self._lookups or exchange is self.download

    def label(self, exchange: Exchange) -> str:
        """An exchange's name in messages, without the query and the parts of the path that may hold a secret."""
        typed = typed_segments(exchange, (), self._passwords)
        segments = exchange.path.split("/")
        for index, segment in enumerate(segments):
            if index in typed or unquote(segment) in self._in_paths or PASSWORD_PARAMETER.search(segment):
                segments[index] = "..."
        path = re.sub(r"[^/]{24,}|\d{6,}", "...", "/".join(segments))
        return "".join(filter(str.isprintable, f"{exchange.method} {path} {exchange.procedure[:40]}")).strip()

    def uses_what_was_created(self, exchange: Exchange) -> bool:
        return not self._created.isdisjoint(_ids_in(exchange))

    def names_a_known_id(self, exchange: Exchange) -> bool:
        return not self.known.keys().isdisjoint(_ids_in(exchange))

    def names_something_new(self, exchange: Exchange) -> bool:
        """Whether its URL is another one for each write."""
        parts = [*exchange.path.split("/"), *(value for _, value in exchange.query)]
        return any(part in self._created or part in self.known or self.has_marker(part) for part in parts)

    def _request(self, exchange: Exchange, section: str) -> Document:
        action = self._action_of(exchange) if section == "login" else ""
        request: Document = {exchange.method.lower(): action or self._path(exchange, section)}
        if exchange.query and not action:
            request["query"] = self._fields(exchange.query, exchange, section)
        if headers := self._headers(exchange, section):
            request["headers"] = headers
        if exchange.kind in ("form", "multipart"):
            request[exchange.kind] = self._fields(exchange.payload, exchange, section)
            if exchange.files:
                request["files"] = {file.field: {"name": upload_name(file.name)} for file in exchange.files}
        elif _depth_of(exchange.payload) > DEPTH_MAX:
            raise InputError(f"{exchange.place}: its body is nested deeper than {DEPTH_MAX} levels")
        elif exchange.kind:
            request[exchange.kind] = self._json("", exchange.payload, exchange, section)
        if exchange.method != "GET":
            request["status"] = exchange.answer.status
        return request

    def _action_of(self, login: Exchange) -> str:
        """The template of a URL that a form has given together with a token; empty for any other."""
        if login.method != "POST" or not any(_CREDENTIAL.search(name) for name, _ in login.query):
            return ""
        for page in self._before(login):
            actions = [form.attributes["action"] or "" for form in page.answer.html.css("form[action]")]
            if any(urljoin(page.url, action) == login.url for action in actions if "[" not in action):
                selector = f"form[action*={json.dumps(login.path.rpartition('/')[2])}]"
                return self.capture(page, "login", "action", {"html": selector})
        return ""

    def _path(self, exchange: Exchange, section: str) -> str:
        recorded, of_write = exchange.path.split("/"), self._write.path.split("/")
        if section == "login" and exchange not in self._login_paths:
            self._login_paths[exchange] = self._typed_in_path(exchange)
        typed = self._login_paths.get(exchange, {})
        segments = []
        for count, segment in enumerate(recorded, 1):
            # In a new database, an item may have the same id as its parent.
            is_shared = self._write.method == "POST" and recorded[:count] == of_write[:count]
            if count - 1 in typed:
                segments.append(typed[count - 1])
            elif is_shared and count <= len(self._write_segments):
                segments.append(self._write_segments[count - 1])
            elif segment in self.known and segment in recorded[count:]:
                segments.append(literal(segment))
            else:
                segments.append(self._segment(segment, exchange, section))
        if exchange is self._write:
            self._write_segments = segments
        host = "" if exchange.origin == self._write.origin else f"${{{LOGIN_HOST}}}"
        return host + "/".join(segments)

    def _typed_in_path(self, login: Exchange) -> dict[int, str]:
        """By their index, the variables for the segments of a login's path that a person has typed."""
        segments, earlier = login.path.split("/"), self._before(login)
        variables = {}
        for index, role in typed_segments(login, earlier, self._passwords).items():
            value = unquote(segments[index])
            is_code = value.isdigit() and ONE_TIME_CODE.search(login.path)
            is_supplied = len(value) >= DISTINCTIVE and any(capture_of(value, source.answer) for source in earlier)
            if role != "user" and (is_code or is_supplied):
                continue
            variables[index] = self._typed_variable(role, value)
            if role != "user":
                self._in_paths.add(value)
        return variables

    def _segment(self, segment: str, exchange: Exchange, section: str) -> str:
        value = unquote(segment)
        if value in self._in_paths:
            return self._variable("password", value)
        if inside := PASSWORD_PARAMETER.search(segment):
            password = self._variable("password", unquote(inside[1]))
            rest = self._segment(segment[inside.end() :], exchange, section)
            return self._with_value(segment[: inside.start(1)]) + password + rest
        if value in self.known:
            return self.known[value]
        if section == "login" and value.isdigit() and ONE_TIME_CODE.search(exchange.path):
            return self._variable("code", value)
        if re.search(r"\d", value) and not self.has_marker(value):
            traced = self._template("id", value, exchange, section)
            if traced != literal(value):
                return traced
        return self._with_value(segment)

    def _fields(self, fields: Fields, exchange: Exchange, section: str) -> Document:
        by_name: dict[str, list[str]] = {}
        for name, value in fields:
            by_name.setdefault(name, []).append(self._field(name, value, exchange, section))
        return {name: values if len(values) > 1 else values[0] for name, values in by_name.items()}

    def _json(self, name: str, value: Any, exchange: Exchange, section: str) -> Any:
        if isinstance(value, dict):
            return {literal(key): self._json(key, part, exchange, section) for key, part in value.items()}
        if isinstance(value, list):
            return [self._json(name, part, exchange, section) for part in value]
        if value is None or isinstance(value, bool):
            return value
        template = self._field(name, str(value), exchange, section)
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
            is_implied = not exchange.kind or value.startswith(_BODY_TYPES.get(exchange.kind, "text/plain"))
            return "" if is_implied else literal(value)
        if section == "login" and ONE_TIME_CODE.search(name):
            return self._variable("code", value)
        if name != "authorization":
            return self._template(name, value, exchange, section)
        if is_basic(value):
            return ""  # the journey has it for all requests
        scheme, space, credential = value.partition(" ")
        if not space:
            return self._template("token", value, exchange, "login")
        return literal(scheme + space) + self._template("token", credential, exchange, "login")

    def _field(self, name: str, value: str, exchange: Exchange, section: str) -> str:
        """What to send in place of a value in a query or a body."""
        if section == "login" and (exchange.method != "GET" or is_called_login(exchange)):
            return self._of_a_login(name, value, exchange)
        template = self._template(name, value, exchange, section)
        if exchange is self._write and value and template == literal(value) and _UNIQUE.search(name):
            return _made_unique(name, template)
        return template

    def _of_a_login(self, name: str, value: str, login: Exchange) -> str:
        if value and (value == login.graphql or (login.kind == "text" and value.lstrip().startswith("<"))):
            return self._without_typed_texts(value, login)
        role = self._typed.role_of(name, value, login)
        is_supplied = _FORGERY_TOKEN.search(name) or any(capture_of(value, it.answer) for it in self._before(login))
        if not role:
            return self._template(name, value, login, "login")
        if is_supplied and role != "user" and len(value) >= DISTINCTIVE:
            return self._template(name, value, login, "login", is_supplied=True)
        return self._typed_variable(role, value)

    def _without_typed_texts(self, text: str, login: Exchange) -> str:
        template, position = "", 0
        for found in NAMED_TEXT.finditer(text):
            name, group = (found["field"], "quoted") if found["field"] else (found["tag"].rpartition(":")[2], "text")
            if found[group].strip() and (role := self._typed.role_of(name, found[group], login)):
                template += literal(text[position : found.start(group)]) + self._typed_variable(role, found[group])
                position = found.end(group)
        return template + literal(text[position:])

    def _typed_variable(self, role: str, value: str) -> str:
        if role == "user":  # it may equal the password, or a word in the write
            self.recorded["APP_USER"] = value
            return "${APP_USER}"
        return self._variable(role, value)

    def _template(self, name: str, value: str, exchange: Exchange, section: str, *, is_supplied: bool = False) -> str:
        """What to send in place of a recorded value. One that ``is_supplied`` by a response is never kept."""
        if inside := PASSWORD_IN_TEXT.search(value):
            rest = self._template("", value[inside.end() :], exchange, section)
            return self._with_value(value[: inside.start(2)]) + self._variable("password", inside[2]) + rest
        if not value or self.has_marker(value) or value.startswith(self._write.origin):
            return self._with_value(value)
        if value in self._variables or PASSWORD.search(name):
            return self._variable("password" if PASSWORD.search(name) else name, value)
        if value in self.known and (is_id(name) or len(value) >= DISTINCTIVE):
            return self.known[value]
        if (with_ids := self._with_known_ids(value)) != literal(value):
            return with_ids
        is_token = is_supplied or bool(_FORGERY_TOKEN.search(name) or _CREDENTIAL.search(name))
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
        return self._without_secrets(value)

    def _without_secrets(self, text: str) -> str:
        """A later request may repeat a secret within a longer text."""
        template = literal(text)
        for secret, name in self._variables.items():
            if len(secret) >= DISTINCTIVE:
                template = template.replace(literal(secret), f"${{{name}}}")
        return template

    def _with_known_ids(self, text: str) -> str:
        template, position = "", 0
        for found in ID_IN_TEXT.finditer(text):
            if found["id"] in self.known:
                template += literal(text[position : found.start("id")]) + self.known[found["id"]]
                position = found.end("id")
        return template + literal(text[position:])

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
            comes_too_late = section == "setup" and source in self._placed and self._placed[source][0] == "write"
            if comes_too_late or (only_created and source.is_query):
                continue
            if how := capture_of(value, source.answer):
                if only_created and self._section_of(source, section) == "write":
                    self._created.add(value)
                field = how.get("json", "").rpartition(".")[2]
                name = field if name == "id" and field.isidentifier() else name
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
        precedes_login = self._login is not None and source.number <= self._login.number
        if needed_in == "login" or precedes_login or source.origin != self._write.origin:
            return "login"
        if needed_in == "setup":
            return "setup"
        return "delete" if needed_in == "delete" and source.number > self._write.number else "write"

    def _variable(self, name: str, value: str) -> str:
        if value not in self._variables:
            stem = re.sub(r"\W+", "_", name.lower().removeprefix("x-"), flags=re.ASCII).strip("_").upper()
            self._variables[value] = _unused(f"APP_{stem or 'SECRET'}", set(self._variables.values()))
            self.recorded[self._variables[value]] = value
        return f"${{{self._variables[value]}}}"

    def has_marker(self, text: str) -> bool:
        return self.marker.lower() in text.lower()

    def _with_value(self, text: str) -> str:
        """A text as a template, without the marker and the recorded host."""
        parts = re.split(re.escape(self.marker), text, flags=re.IGNORECASE)
        return "{value}".join(map(literal, parts)).replace(self._write.origin, "{host}")


def is_basic(authorization: str) -> bool:
    return authorization.lower().startswith("basic ")


def _ids_in(exchange: Exchange) -> set[str]:
    fields = exchange.payload if exchange.kind in ("form", "multipart") else []
    named = [(str(steps[-1]), str(value)) for steps, value in leaves(exchange.payload) if steps]
    ids = {value for name, value in (*exchange.query, *fields, *named) if is_id(name)}
    return ids | {*exchange.path.split("/"), *(found["id"] for found in ID_IN_TEXT.finditer(exchange.graphql))}


def upload_name(recorded: str) -> str:
    """The name of the file that a journey sends in place of a recorded one."""
    suffix = PurePosixPath(recorded).suffix.lower()
    if suffix in _PICTURES:
        return "{value}.png"
    return "{value}" + (suffix if re.fullmatch(r"\.\w+", suffix) else ".txt")


def _made_unique(name: str, template: str) -> str:
    """Applications refuse a second bookmark of one URL, and a second page with one slug."""
    if "slug" in name.lower():
        return "{value}"
    if not template.startswith(("http://", "https://")) or "#" in template:
        return template
    return template + ("&" if "?" in template else "?") + "n={number}"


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
