"""JSON through msgspec, and the codec that ``core`` is given because it may import only the standard library."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.core.errors import ApiError, invalid
from cluster.core.items import ITEM_BYTES_MAX, TOO_LARGE, Codec

decode = msgspec.json.Decoder().decode
encode = msgspec.json.Encoder().encode

VALUES_MAX = 3 * ITEM_BYTES_MAX
"""In a request for one item: enough for the item, and for a condition that compares all of it twice."""

CODEC = Codec(decode, encode)
"""What :func:`cluster.core.commands.evaluate` wants as its codec."""


def read_body(body: bytes, *, one_item: bool = False) -> dict[str, Any]:
    """A request body as a dict. Raises ``SerializationException``, without text, for anything that is no JSON object;
    nesting beyond the decoder's own limit is one such thing."""
    # Decoding millions of values would stop the router for seconds. Each of these characters is a byte of an item.
    if one_item and len(body) > VALUES_MAX and max(body.count(b"{"), body.count(b",")) > VALUES_MAX:
        raise invalid(TOO_LARGE)
    try:
        value = decode(body)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError):
        raise ApiError("SerializationException") from None
    if type(value) is not dict:
        raise ApiError("SerializationException")
    return value
