"""Turns the body of an HTTP response into text, in the charset that a browser would take. Pure."""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterator
from contextlib import suppress

DECLARED_WITHIN_BYTES = 64 << 10
"""The standard asks for 1,024, but browsers also heed a ``<meta>`` that follows long scripts."""
_BYTE_ORDER_MARKS = {codecs.BOM_UTF8: "utf-8", codecs.BOM_UTF16_LE: "utf-16-le", codecs.BOM_UTF16_BE: "utf-16-be"}
_CHARSET = r"""charset\s*+=\s*+["']?\s*+([\w.:-]{1,40})"""
_COMMENT_OR_META = re.compile(rf"<!--.*?(?:-->|\Z)|<meta[\s/][^<>]*?{_CHARSET}", re.IGNORECASE | re.DOTALL | re.ASCII)
_XML_DECLARATION = re.compile(r"""<\?xml\s[^<>]*?encoding\s*+=\s*+["']([\w.:-]{1,40})""", re.ASCII)
_LABELS = {"windows-874": "cp874", "windows-949": "cp949", "windows-31j": "cp932", "iso-8859-8-i": "iso8859-8"}
"""Labels of the web that Python does not know."""
_SUPERSETS = {
    "ascii": "cp1252",
    "iso8859-1": "cp1252",
    "iso8859-9": "cp1254",
    "iso8859-11": "cp874",
    "tis-620": "cp874",
    "gb2312": "gb18030",
    "gbk": "gb18030",
    "big5": "cp950",
    "shift_jis": "cp932",
    "euc_kr": "cp949",
}
"""What browsers read in place of the codec that a page names."""
_NOT_CHARSETS = ("idna", "punycode", "unicode-escape", "raw-unicode-escape")
_EAST_ASIAN = ("gb18030", "cp950", "big5hkscs", "cp932", "euc_jp", "iso2022_jp", "cp949")
_THREE_BYTES_IN_UTF_8 = re.compile("[\u0800-\uffff]")
_STRAY_BYTES = {0xDC00 + byte: bytes([byte]).decode("cp1252", "ignore") or chr(byte) for byte in range(0x80, 0x100)}
"""Turns what ``surrogateescape`` makes of a byte into the character of Windows-1252."""


def text_of(body: bytes | bytearray, content_type: str) -> str:
    """A body, or its beginning, as text. A byte that does not fit the charset spoils only its own character.

    Unlike in a browser, valid UTF-8 is read as that, since servers often name another charset by default.
    """
    for mark, marked in _BYTE_ORDER_MARKS.items():
        if body.startswith(mark):
            return body[len(mark) :].decode(marked, "replace")
    codec = next(_declared_codecs(body, content_type.lower()), "utf-8")
    with suppress(UnicodeDecodeError):
        text = body.decode()
        # A few words in GBK can be valid UTF-8 by chance, but then they give no East Asian characters.
        if codec not in _EAST_ASIAN or _THREE_BYTES_IN_UTF_8.search(text):
            return text
    if codec == "utf-8":
        return body.decode(errors="surrogateescape").translate(_STRAY_BYTES)
    return body.decode(codec, "replace")


def _declared_codecs(body: bytes | bytearray, content_type: str) -> Iterator[str]:
    """The known codecs that the header names, and then those that the document names."""
    yield from filter(None, map(_codec_for, re.findall(_CHARSET, content_type, re.ASCII)))
    for codec in filter(None, map(_codec_for, _labels_in(body, content_type))):
        # A declaration that could be read as ASCII is not in UTF-16, whatever it says.
        yield "utf-8" if codec.startswith("utf") else codec


def _labels_in(body: bytes | bytearray, content_type: str) -> Iterator[str]:
    """The charsets that an HTML or XML document names for itself."""
    media_type = content_type.partition(";")[0].strip()
    if media_type and not media_type.endswith(("html", "xml")):
        return
    beginning = body[:DECLARED_WITHIN_BYTES].decode("latin-1")
    yield from filter(None, _COMMENT_OR_META.findall(beginning))
    if declaration := _XML_DECLARATION.match(beginning):
        yield declaration[1]


def _codec_for(label: str) -> str:
    """Python's name of the codec for a charset's label; empty if there is none."""
    label = label.lower().removeprefix("x-")
    try:
        codec = codecs.lookup(_LABELS.get(label, label)).name
        b"a".decode(codec, "replace")  # raises for codecs that give no text, such as zlib
    except (LookupError, ValueError):
        return ""
    if codec in _NOT_CHARSETS:
        return ""
    return _SUPERSETS.get(codec, codec)
