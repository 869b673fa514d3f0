"""Makes the small files that a journey uploads. Each is valid for its type, and has the unique value in it. Pure."""

from __future__ import annotations

import struct
import zlib
from collections.abc import Callable
from pathlib import PurePosixPath
from typing import NamedTuple

_SIDE = 16
"""Of the picture, in pixels."""


class File(NamedTuple):
    """A generated file to upload: its media type and its content."""

    media_type: str
    content: bytes


def _png(text: bytes) -> bytes:
    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    eight_bits_of_grey = struct.pack(">IIBBBBB", _SIDE, _SIDE, 8, 0, 0, 0, 0)
    rows = (b"\0" + b"\x80" * _SIDE) * _SIDE
    chunks = {b"IHDR": eight_bits_of_grey, b"tEXt": b"Comment\0" + text, b"IDAT": zlib.compress(rows), b"IEND": b""}
    return b"\x89PNG\r\n\x1a\n" + b"".join(chunk(kind, data) for kind, data in chunks.items())


def _pdf(text: bytes) -> bytes:
    escaped = text.replace(b"\\", b"\\\\").replace(b"(", b"\\(").replace(b")", b"\\)")
    drawing = b"BT /F 12 Tf 20 50 Td (%s) Tj ET" % escaped
    objects = [
        b"<< /Type /Catalog /Pages 2 0 R >>",
        b"<< /Type /Pages /Kids [3 0 R] /Count 1 >>",
        b"<< /Type /Page /Parent 2 0 R /MediaBox [0 0 300 100] /Contents 4 0 R /Resources <</Font <</F 5 0 R>>>> >>",
        b"<< /Length %d >>\nstream\n%s\nendstream" % (len(drawing), drawing),
        b"<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica >>",
    ]
    document = b"%PDF-1.4\n"
    table = b"xref\n0 %d\n0000000000 65535 f \n" % (len(objects) + 1)
    for number, content in enumerate(objects, 1):
        table += b"%010d 00000 n \n" % len(document)
        document += b"%d 0 obj\n%s\nendobj\n" % (number, content)
    trailer = b"trailer\n<< /Size %d /Root 1 0 R >>\nstartxref\n%d\n%%%%EOF\n" % (len(objects) + 1, len(document))
    return document + table + trailer


_FORMATS: dict[str, tuple[str, Callable[[bytes], bytes]]] = {
    ".png": ("image/png", _png),
    ".pdf": ("application/pdf", _pdf),
    ".csv": ("text/csv", bytes),
    ".json": ("application/json", bytes),
}


def file_with(text: str, name: str) -> File:
    """A file of the type that its name suggests. All but pictures and PDF consist of the text itself."""
    media_type, make = _FORMATS.get(PurePosixPath(name).suffix.lower(), ("text/plain", bytes))
    return File(media_type, make(text.encode()))
