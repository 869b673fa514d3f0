"""Decompresses HTTP bodies in small pieces, so that the reader can stop before a small body fills the memory."""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator

ENCODINGS = ("gzip", "x-gzip", "deflate")
"""The values of ``Content-Encoding`` that :func:`decompressed` reads."""
PIECE_BYTES = 1 << 16
_GZIP_OR_ZLIB = zlib.MAX_WBITS | 32
_BARE_DEFLATE = -zlib.MAX_WBITS


def decompressed(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """The content of a compressed body. Raises :class:`zlib.error` if it is damaged or incomplete."""
    stream = None
    for piece in pieces:
        while piece:
            if stream is None or stream.eof:  # gzip allows several members
                stream = zlib.decompressobj(_format_of(piece[0]))
            yield stream.decompress(piece, PIECE_BYTES)
            piece = stream.unused_data if stream.eof else stream.unconsumed_tail
    if stream is None:
        return
    yield stream.flush()
    if not stream.eof:
        raise zlib.error("the compressed data is incomplete")


def _format_of(first_byte: int) -> int:
    """The format for zlib. Some servers send ``deflate`` without the header that the standard asks for."""
    is_gzip = first_byte == 0x1F
    is_zlib = first_byte & 0x0F == zlib.DEFLATED
    return _GZIP_OR_ZLIB if is_gzip or is_zlib else _BARE_DEFLATE
