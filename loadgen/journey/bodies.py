"""Encodes the fields and the body of a request, with values in place of its templates."""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Mapping, Sequence
from urllib.parse import quote, urlencode

from loadgen.journey.file import Request
from loadgen.journey.templates import Scope
from loadgen.journey.uploads import file_with


def fields_of(templates: Mapping[str, Sequence[str]], scope: Scope) -> list[tuple[str, str]]:
    return [(name, scope.text(template)) for name, values in templates.items() for template in values]


def body_of(request: Request, scope: Scope) -> tuple[str, bytes | None]:
    """A request's content type and body."""
    if request.json_ is not None:
        return "application/json", json.dumps(scope.json(request.json_)).encode()
    if request.form is not None:
        return "application/x-www-form-urlencoded", urlencode(fields_of(request.form, scope)).encode()
    if request.multipart is not None or request.files:
        return _multipart(request, scope)
    if request.text is not None:
        return "text/plain; charset=utf-8", scope.text(request.text).encode()
    return "", None


def _multipart(request: Request, scope: Scope) -> tuple[str, bytes]:
    parts = [(f"name={_quoted(name)}", value.encode()) for name, value in fields_of(request.multipart or {}, scope)]
    for name, upload in request.files.items():
        file_name = scope.text(upload.name)
        file = file_with(scope.text(upload.content), file_name)
        head = f"name={_quoted(name)}; filename={_quoted(file_name)}\r\nContent-Type: {upload.type or file.media_type}"
        parts.append((head, file.content))
    boundary = secrets.token_hex(16)
    body = b""
    for head, content in parts:
        body += f"--{boundary}\r\nContent-Disposition: form-data; {head}\r\n\r\n".encode() + content + b"\r\n"
    return f"multipart/form-data; boundary={boundary}", body + f"--{boundary}--\r\n".encode()


def _quoted(name: str) -> str:
    escaped = re.sub(r'["\r\n]', lambda character: quote(character[0]), name)
    return f'"{escaped}"'
