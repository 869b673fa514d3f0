"""Reads a HAR file, the recording that a browser exports. Pure."""

from __future__ import annotations

import base64
import binascii
import email
import json
import re
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from email.message import Message
from functools import cached_property
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, unquote, unquote_plus, urlsplit

import msgspec

from blackstart._shared.documents.problems import DocumentError
from loadgen.journey.answers import Answer
from loadgen.journey.generators.positions import leaves

FILE_BYTES_MAX = 200 << 20
ENTRIES_MAX = 20_000
_ASSET = re.compile(r"^(image|font|audio|video)/|css|javascript|wasm")
_DOWNLOAD = re.compile(r"^(image|audio|video)/|pdf|octet-stream|^text/(plain|csv)")
_FORM = re.compile(r"[\w.\[\]%-]+=[^&\s]*(&[\w.\[\]%-]+=[^&\s]*)*")
_OPERATION = re.compile(
    r"(?:^\s*|(?:^|[}\n])\s*(?P<kind>query|mutation|subscription)\b\s*(?P<name>\w*)[^{]*)"
    r"\{\s*(?:\w+\s*:\s*)?(?P<field>\w+)"
)
"""Of GraphQL. Fragments and other operations may come before it."""
_READS = re.compile(r"(^|\.)(?i:get|list|search|find|query|fetch|filter)(?![a-z])|(Search|Query|[-_]search)$")
_SURROGATE = re.compile(r"\\u[dD][89a-fA-F]")
_ESCAPE = re.compile(r"\\\\|\\ud[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2}|(?P<half>\\ud[89a-f][0-9a-f]{2})", re.IGNORECASE)
"""In JSON: an escaped backslash, a surrogate pair, or half of one."""

Fields = list[tuple[str, str]]


class _Pair(msgspec.Struct, rename="camel"):
    name: str
    value: str | None = ""
    file_name: str | None = None


class _Body(msgspec.Struct, rename="camel"):
    mime_type: str | None = ""
    text: str | None = ""
    encoding: str | None = ""
    params: list[_Pair] | None = None


class _Request(msgspec.Struct, rename="camel"):
    method: str
    url: str
    headers: list[_Pair] = []
    post_data: _Body | None = None


class _Response(msgspec.Struct):
    status: int = 0
    headers: list[_Pair] = []
    content: _Body | None = None
    redirect_url: str | None = msgspec.field(default="", name="redirectURL")


class _Message(msgspec.Struct):
    data: str = ""


class _Entry(msgspec.Struct):
    request: _Request
    response: _Response | None = None
    started: str | None = msgspec.field(default="", name="startedDateTime")
    messages: list[_Message] = msgspec.field(default=[], name="_webSocketMessages")


class _Log(msgspec.Struct):
    entries: list[msgspec.Raw]


class _File(msgspec.Struct):
    log: _Log


class File(NamedTuple):
    """A file that a recorded request uploads. Browsers seldom record its content."""

    field: str
    name: str
    content: str


@dataclass(eq=False)
class Exchange:
    """A recorded request with its response. ``number`` gives the order in which they were sent."""

    number: int
    place: str
    """In the file."""
    method: str
    url: str
    headers: dict[str, str]
    """By their names in small letters."""
    kind: str
    """Of its body: the field of a journey that sends such a one, or empty."""
    payload: Any
    """The fields of a form, the value of JSON, or a text."""
    answer: Answer
    files: list[File] = field(default_factory=list)

    @cached_property
    def origin(self) -> str:
        parts = urlsplit(self.url)
        return f"{parts.scheme}://{parts.netloc}"

    @cached_property
    def path(self) -> str:
        return urlsplit(self.url).path or "/"

    @cached_property
    def query(self) -> Fields:
        return parse_qsl(urlsplit(self.url).query, keep_blank_values=True)

    @property
    def succeeded(self) -> bool:
        return 200 <= self.answer.status < 400

    @property
    def is_page(self) -> bool:
        return self.method == "GET" and self.answer.headers.get_content_type() == "text/html"

    @property
    def is_asset(self) -> bool:
        return self.method == "GET" and _ASSET.search(self.answer.headers.get("Content-Type", "")) is not None

    @property
    def is_download(self) -> bool:
        return self.method == "GET" and _DOWNLOAD.search(self.answer.headers.get("Content-Type", "")) is not None

    @property
    def is_unsupported(self) -> bool:
        return self.url.startswith("ws") or "grpc" in self.headers.get("content-type", "")

    @cached_property
    def _operation(self) -> re.Match[str] | None:
        query = self.payload.get("query") if isinstance(self.payload, dict) else None
        operations = list(_OPERATION.finditer(query)) if isinstance(query, str) else []
        chosen = [one for one in operations if one["name"] and one["name"] == self.payload.get("operationName")]
        return next(iter(chosen or operations), None)

    @property
    def graphql(self) -> str:
        """The text of its query or mutation, if it has one."""
        return self._operation.string if self._operation else ""

    @cached_property
    def procedure(self) -> str:
        """What it calls, where many calls share one URL."""
        if self._operation:
            return self._operation["field"]
        if not isinstance(self.payload, dict):
            return ""
        if "jsonrpc" not in self.payload:
            return str(self.payload.get("operationName") or "")
        # One method may dispatch to all others.
        parameters = self.payload.get("params")
        inner = parameters.get("method") if isinstance(parameters, dict) else None
        return str(inner or self.payload.get("method") or "")

    @cached_property
    def is_query(self) -> bool:
        """Whether it changes nothing. A POST must say so by its name."""
        if self.method != "POST" or self.is_unsupported:
            return self.method == "GET" and not self.is_unsupported
        if self._operation:
            return self._operation["kind"] != "mutation"
        name = self.procedure or self.path.rstrip("/").rpartition("/")[2]
        return self.answer.status == 200 and _READS.search(name) is not None

    @property
    def identity(self) -> str:
        """The same for requests that ask the same."""
        return f"{self.url} {self._body}"

    @property
    def field_names(self) -> list[str]:
        """Those in its body that have a value."""
        if self.kind in ("form", "multipart"):
            return [name for name, value in self.payload if value]
        return [str(steps[-1]) for steps, value in leaves(self.payload) if steps and value]

    @cached_property
    def _body(self) -> str:
        return json.dumps([self.payload, self.files], ensure_ascii=False)

    def has(self, word: str) -> bool:
        """Whether the request has a word, in its URL or its body."""
        return word.lower() in f"{unquote_plus(self.url)} {self._body}".lower()

    def shows(self, word: str) -> bool:
        return self.answer.status == 200 and word.lower() in self.answer.text.lower()


class Recording(NamedTuple):
    """The contents of a HAR file: its requests with their responses, and why other entries are unreadable."""

    exchanges: list[Exchange]
    unreadable: list[str]
    """What is wrong with each of the other entries."""


def read_recording(text: str, name: str) -> Recording:
    """Raises :class:`DocumentError`."""
    text = _without_half_pairs(text)
    try:
        entries = msgspec.json.decode(text, type=_File).log.entries
    except msgspec.ValidationError as error:
        raise DocumentError(name, [f"is not a HAR file: {error}"]) from None
    except (msgspec.DecodeError, RecursionError) as error:
        raise DocumentError(name, [_where_broken(text, error)], hint="Export the recording again.") from None
    if len(entries) > ENTRIES_MAX:
        problem = f"has {len(entries):,} requests; the limit is {ENTRIES_MAX:,}"
        raise DocumentError(name, [problem], hint="Record only the login, one save, and a look at it.")
    recording = Recording([], [])
    started: dict[Exchange, float] = {}
    for number, raw in enumerate(entries):
        place = f"log.entries[{number}]"
        try:
            entry = msgspec.json.decode(raw, type=_Entry)
            exchange = _exchange(place, entry)
        except msgspec.ValidationError as error:
            recording.unreadable.append(f"{place} cannot be read: {str(error).replace('`$', f'`$.{place}')}")
        except (ValueError, RecursionError) as error:
            recording.unreadable.append(f"{place} cannot be read: {type(error).__name__}")
        else:
            if exchange.url.startswith(("http", "ws")):
                recording.exchanges.append(exchange)
                with suppress(ValueError):
                    started[exchange] = datetime.fromisoformat(entry.started or "").timestamp()
    if len(started) == len(recording.exchanges):
        recording.exchanges.sort(key=started.__getitem__)
    for number, exchange in enumerate(recording.exchanges):
        exchange.number = number
    return recording


def _without_half_pairs(text: str) -> str:
    """JSON with the replacement character for each half of a surrogate pair, which no UTF-8 can hold.

    Browsers write those for a text that was cut in the middle of an emoji, and for binary bodies.
    """
    if not _SURROGATE.search(text):
        return text
    return _ESCAPE.sub(lambda escape: r"\ufffd" if escape["half"] else escape[0], text)


def _where_broken(text: str, error: Exception) -> str:
    position = re.search(r"byte (\d+)", str(error))
    before = text.encode()[: int(position[1])] if position else text.encode()
    line = before.count(b"\n") + 1
    return f"line {line}: {'is nested too deeply' if isinstance(error, RecursionError) else error}"


def _exchange(place: str, entry: _Entry) -> Exchange:
    request, response = entry.request, entry.response or _Response()
    urlsplit(request.url)  # raises ValueError now, and not at some later use
    content, body = response.content or _Body(), request.post_data or _Body()
    headers = Message()
    for header in response.headers:
        headers[header.name] = header.value or ""
    if "Content-Type" not in headers:
        headers["Content-Type"] = content.mime_type or ""
    text = "" if _ASSET.search(content.mime_type or "") else _text_of(content)
    answer = Answer(request.url, response.status, headers, text, headers.get("Location") or response.redirect_url or "")
    sent = {header.name.lower(): header.value or "" for header in request.headers}
    if body.mime_type:
        sent.setdefault("content-type", body.mime_type)
    exchange = Exchange(0, place, request.method.upper(), request.url, sent, "", None, answer)
    if sent.get("content-type", "").startswith("multipart/form-data"):
        parts = _parts(body.text or "", sent["content-type"]) or body.params or []
        exchange.kind = "multipart"
        exchange.payload = [(part.name, part.value or "") for part in parts if part.file_name is None]
        exchange.files = [File(part.name, part.file_name, part.value or "") for part in parts if part.file_name]
    elif entry.messages:
        exchange.kind, exchange.payload = "text", " ".join(message.data for message in entry.messages)
    else:
        exchange.kind, exchange.payload = _payload(body, sent.get("content-type", ""))
    return exchange


def _text_of(content: _Body) -> str:
    if content.encoding == "base64":
        with suppress(binascii.Error):  # some tools say so of plain text
            return base64.b64decode("".join((content.text or "").split()), validate=True).decode(errors="replace")
    return content.text or ""


def _payload(body: _Body, content_type: str) -> tuple[str, Any]:
    text = body.text or ""
    is_json = text.lstrip().startswith(("{", "["))
    if content_type.startswith("application/x-www-form-urlencoded") and not is_json:
        # Browsers disagree on whether 'params' are decoded, so the text goes first.
        listed = [(unquote(pair.name), unquote_plus(pair.value or "")) for pair in body.params or ()]
        return "form", parse_qsl(text, keep_blank_values=True) or listed
    if not text:
        return "", None
    if _FORM.fullmatch(text):  # a script has sent it without saying what it is
        return "form", parse_qsl(text, keep_blank_values=True)
    try:
        return "json", json.loads(_without_half_pairs(text))
    except ValueError:
        return "text", text


def _parts(text: str, content_type: str) -> list[_Pair]:
    message = email.message_from_string(f"Content-Type: {content_type}\r\n\r\n{text}")
    parts = []
    for part in message.walk():
        if name := part.get_param("name", header="content-disposition"):
            parts.append(_Pair(str(name), str(part.get_payload()), part.get_filename()))
    return parts
