"""Judges the body of an answer to a probe, which may be too long to read, or have no end."""

from __future__ import annotations

import re

from blackstart._shared.patterns import TooSlow, search
from blackstart._shared.web.client import Response

BODY_BYTES_MAX = 4 << 20
WITHIN_LIMIT = f"in its first {BODY_BYTES_MAX >> 20} MiB, the limit for a probe"
_NEEDS_THE_END = re.compile(r"\(\?[=!]|\\[Zz]")
_NEEDS_THE_NEXT_CHARACTER = re.compile(r"\$|\\[bB]")


def output_objection(pattern: str | None, output: str) -> str:
    """Why a command's output does not satisfy ``pattern``; empty if it does."""
    try:
        if _is_found(pattern, output):
            return ""
    except TooSlow as error:
        return str(error)
    if len(output.encode(errors="replace")) >= BODY_BYTES_MAX:
        return f"an answer without '{pattern}' {WITHIN_LIMIT}"
    return f"an answer without '{pattern}'"


def body_objection(pattern: str | None, response: Response, timeout_s: float) -> str:
    """Why a response's body does not satisfy ``pattern``; empty if it does. Raises :class:`OSError`.

    A body must arrive whole, even if its beginning matches. Only of an event stream, and of a body over the limit, is
    the beginning enough.
    """
    try:
        if response.is_event_stream:
            return _events_objection(pattern, response, timeout_s)
        return _whole_objection(pattern, response)
    except TooSlow as error:
        return str(error)


def _whole_objection(pattern: str | None, response: Response) -> str:
    body = bytearray()
    for piece in response.pieces():
        body += piece
        if len(body) > BODY_BYTES_MAX:
            if _is_found_for_good(pattern, response.decode(body[:BODY_BYTES_MAX])):
                return ""
            return f"an answer without '{pattern}' {WITHIN_LIMIT}"
    if _is_found(pattern, response.decode(body)):
        return ""
    if response.stays_compressed:
        return f"an answer without '{pattern}', in a Content-Encoding other than gzip and deflate"
    return f"an answer without '{pattern}'"


def _events_objection(pattern: str | None, response: Response, timeout_s: float) -> str:
    if pattern is None:
        return ""
    events = bytearray()
    try:
        for piece in response.pieces():
            events += piece
            if _is_found_for_good(pattern, response.decode(events)):
                return ""
            if len(events) > BODY_BYTES_MAX:
                return f"an event stream without '{pattern}' {WITHIN_LIMIT}"
    except TimeoutError:
        return f"an event stream without '{pattern}' within {timeout_s:g} s"
    if _is_found(pattern, response.decode(events)):
        return ""
    return f"an event stream without '{pattern}'"


def _is_found(pattern: str | None, text: str) -> bool:
    return pattern is None or search(pattern, text, multiline=True) is not None


def _is_found_for_good(pattern: str | None, beginning: str) -> bool:
    """Whether a text that begins so matches, however it goes on. In doubt it does not."""
    if pattern is None:
        return True
    if _NEEDS_THE_END.search(pattern):
        return False
    match = search(pattern, beginning, multiline=True)
    if match is None:
        return False
    return match.end() < len(beginning) or not _NEEDS_THE_NEXT_CHARACTER.search(pattern)
