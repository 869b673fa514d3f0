"""Rewrites the sloppy head of an HTTP response, which a browser would accept, into one that httpcore accepts.

A line that is no header is left out. What leaves the end of the body in doubt, such as two different lengths, is not
mended, and so stays an error.
"""

from __future__ import annotations

import re
from typing import Any

from blackstart._shared.web.network import Wire

HEAD_BYTES_MAX = 300 << 10
"""As in curl."""
_PROTOCOL = b"HTTP/"
_END = re.compile(rb"\n\r?\n")
_STATUS = re.compile(rb"HTTP/\d(?:\.\d)?[ \t]+(\d{3})(?!\d)", re.IGNORECASE)
_INTERIM = re.compile(rb"HTTP/1\.1 1\d\d")
_FOLD = re.compile(rb"\r?\n[ \t]+")
_NAME = re.compile(rb"[\w!#$%&'*+.^`|~-]+")
_CONTROL = re.compile(rb"[\x01-\x08\x0a-\x1f\x7f]")


def mended(head: bytes) -> bytes:
    """A whole head in the form that the standard asks for. One without a status line is returned as it is."""
    status = _STATUS.match(head)
    if status is None:
        return head
    lines = [b"HTTP/1.1 " + status[1]]
    codings: list[bytes] = []
    for line in _FOLD.sub(b" ", head).split(b"\n")[1:]:
        name, colon, value = _CONTROL.sub(b" ", line).partition(b":")
        name = name.strip()
        if name.lower() == b"transfer-encoding":
            codings += value.lower().replace(b",", b" ").split()
        elif colon and _NAME.fullmatch(name):
            lines.append(name + b": " + value.strip())
    lines += [b"Transfer-Encoding: " + coding for coding in dict.fromkeys(codings) if coding != b"identity"]
    return b"\r\n".join(lines) + b"\r\n\r\n"


class MendingWire(Wire):
    """A wire that holds back each head of a response until it is whole, and then gives it mended."""

    _awaits_head = True
    _unread = b""
    """What has arrived after the last head."""

    def start_tls(self, *arguments: Any, **options: Any) -> Wire:
        self._awaits_head = True  # a head before this was a proxy's
        return super().start_tls(*arguments, **options)

    def read(self, max_bytes: int, timeout: float | None = None) -> bytes:
        if self._awaits_head:
            return self._read_head(max_bytes)
        unread, self._unread = self._unread, b""
        return unread or super().read(max_bytes)

    def _read_head(self, max_bytes: int) -> bytes:
        """The next head. What cannot become one is passed on, for httpcore to refuse."""
        received = bytearray(self._unread.lstrip())
        self._unread, self._awaits_head = b"", False
        searched = 0
        while (end := _END.search(received, searched)) is None:
            may_be_http = _PROTOCOL.startswith(received[: len(_PROTOCOL)].upper())
            if not may_be_http or len(received) > HEAD_BYTES_MAX:
                return bytes(received)
            searched = max(0, len(received) - 2)
            data = super().read(max_bytes)
            if not data:
                return b""
            received += data if received else data.lstrip()
        head = mended(bytes(received[: end.end()]))
        self._unread = bytes(received[end.end() :])
        self._awaits_head = _INTERIM.match(head) is not None
        return head
