"""Reads a HAR file, the recording that a browser exports. Pure."""

from __future__ import annotations

import base64
import email
import json
import re
from dataclasses import dataclass
from email.message import Message
from functools import cached_property
from typing import Any
from urllib.parse import parse_qsl, unquote, unquote_plus, urlsplit

import msgspec

from blackstart._shared.documents.problems import DocumentError
from loadgen.journey.answers import Answer

FILE_BYTES_MAX = 200 << 20
ENTRIES_MAX = 20_000
_ASSET = re.compile(r"^(image|font|audio|video)/|css|javascript|wasm")

Fields = list[tuple[str, str]]


class _Pair(msgspec.Struct, rename="camel"):
    name: str
    value: str | None = ""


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


class _Entry(msgspec.Struct):
    request: _Request
    response: _Response | None = None


class _Log(msgspec.Struct):
    entries: list[_Entry]


class _File(msgspec.Struct):
    log: _Log


@dataclass(eq=False)
class Exchange:
    """A recorded request with its response. ``number`` is its place among the file's entries."""

    number: int
    method: str
    url: str
    headers: dict[str, str]
    """By their names in small letters."""
    kind: str
    """Of its body: the field of a journey that sends such a one, or empty."""
    payload: Any
    """The fields of a form, the value of JSON, or a text."""
    answer: Answer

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

    def sends(self, word: str) -> bool:
        return word.lower() in json.dumps(self.payload, ensure_ascii=False).lower()

    def asks_for(self, word: str) -> bool:
        return word.lower() in unquote_plus(self.url).lower()

    def shows(self, word: str) -> bool:
        return self.answer.status == 200 and word.lower() in self.answer.text.lower()


def read_recording(text: str, name: str) -> list[Exchange]:
    """The exchanges of a file, without images, styles and scripts. Raises :class:`DocumentError`."""
    try:
        entries = msgspec.json.decode(text, type=_File).log.entries
    except msgspec.ValidationError as error:
        raise DocumentError(name, [f"is not a HAR file: {error}"]) from None
    except (msgspec.DecodeError, RecursionError) as error:
        raise DocumentError(name, [_where_broken(text, error)], hint="Export the recording again.") from None
    if len(entries) > ENTRIES_MAX:
        problem = f"has {len(entries):,} requests; the limit is {ENTRIES_MAX:,}"
        raise DocumentError(name, [problem], hint="Record only the login, one save, and a look at it.")
    exchanges = []
    for number, entry in enumerate(entries):
        try:
            exchange = _exchange(number, entry)
        except (ValueError, RecursionError) as error:
            raise DocumentError(name, [f"log.entries[{number}] cannot be read: {type(error).__name__}"]) from None
        if exchange is not None:
            exchanges.append(exchange)
    return exchanges


def _where_broken(text: str, error: Exception) -> str:
    position = re.search(r"byte (\d+)", str(error))
    before = text.encode()[: int(position[1])] if position else text.encode()
    line = before.count(b"\n") + 1
    return f"line {line}: {'is nested too deeply' if isinstance(error, RecursionError) else error}"


def _exchange(number: int, entry: _Entry) -> Exchange | None:
    request, response = entry.request, entry.response or _Response()
    content = response.content or _Body()
    is_http = urlsplit(request.url).scheme in ("http", "https")
    if not is_http or request.method.upper() in ("OPTIONS", "HEAD") or _ASSET.search(content.mime_type or ""):
        return None
    headers = Message()
    for header in response.headers:
        headers[header.name] = header.value or ""
    if "Content-Type" not in headers:
        headers["Content-Type"] = content.mime_type or ""
    text = content.text or ""
    if content.encoding == "base64":
        text = base64.b64decode(text).decode(errors="replace")
    answer = Answer(request.url, response.status, headers, text, headers.get("Location") or response.redirect_url or "")
    sent = {header.name.lower(): header.value or "" for header in request.headers}
    kind, payload = _payload(request.post_data or _Body(), sent.get("content-type", ""))
    return Exchange(number, request.method.upper(), request.url, sent, kind, payload, answer)


def _payload(body: _Body, content_type: str) -> tuple[str, Any]:
    content_type = content_type or body.mime_type or ""
    text = body.text or ""
    if content_type.startswith("multipart/form-data"):
        return "multipart", _parts(text, content_type) or [(pair.name, pair.value or "") for pair in body.params or ()]
    if content_type.startswith("application/x-www-form-urlencoded"):
        # Browsers disagree on whether 'params' are decoded, so the text goes first.
        listed = [(unquote(pair.name), unquote_plus(pair.value or "")) for pair in body.params or ()]
        return "form", parse_qsl(text, keep_blank_values=True) or listed
    if not text:
        return "", None
    try:
        return "json", json.loads(text)
    except ValueError:
        return "text", text


def _parts(text: str, content_type: str) -> Fields:
    """The fields of a multipart body, without its files."""
    message = email.message_from_string(f"Content-Type: {content_type}\r\n\r\n{text}")
    fields = []
    for part in message.walk():
        name = part.get_param("name", header="content-disposition")
        if name and part.get_filename() is None:
            fields.append((str(name), str(part.get_payload())))
    return fields
