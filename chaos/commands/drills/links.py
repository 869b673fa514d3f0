"""Turns an application's links to itself into links to the drill's proxy. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator


class Links:
    """Replaces the origin ``inner`` with ``outer``, also in the URLs of WebSockets."""

    def __init__(self, inner: str, outer: str) -> None:
        self._turned: dict[bytes, bytes] = {}
        for scheme in ("http", "ws"):
            for slash in ("/", "\\/"):  # PHP writes the second into JSON
                old, new = (url.replace("http", scheme, 1).replace("/", slash).encode() for url in (inner, outer))
                self._turned[old] = new
        self._link = re.compile(b"|".join(map(re.escape, self._turned)))
        self._beginnings = {link[:length] for link in self._turned for length in range(len(link))}

    def in_text(self, text: bytes) -> bytes:
        return self._link.sub(lambda link: self._turned[link[0]], text)

    def in_body(self, pieces: Iterable[bytes]) -> Iterator[bytes]:
        """Passes each piece on at once, but for an end that may be the beginning of a link."""
        held = b""
        for piece in pieces:
            text = held + piece
            held = max(filter(text.endswith, self._beginnings), key=len)
            yield self.in_text(text.removesuffix(held))
        yield held
