"""JSON through msgspec, and the codec that ``core`` is given because it may import only the standard library."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain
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


class _Keys(msgspec.Struct, rename="pascal"):
    keys: list[msgspec.Raw] = []


class _ManyItems(msgspec.Struct, rename="pascal"):
    """The members of requests whose elements each concern one item."""

    request_items: dict[str, list[msgspec.Raw] | _Keys] = {}
    transact_items: list[msgspec.Raw] = []
    transact_statements: list[msgspec.Raw] = []
    statements: list[msgspec.Raw] = []


def _is_wide(text: bytes) -> bool:
    return max(text.count(b"{"), text.count(b",")) > VALUES_MAX  # each is at least a byte of an item


def _parts(body: bytes) -> Iterator[bytes]:
    """The undecoded elements of a batch or a transaction. Any other request is one part."""
    try:
        many = msgspec.json.decode(body, type=_ManyItems)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError):
        raise ApiError("SerializationException") from None
    lists = [it.keys if isinstance(it, _Keys) else it for it in many.request_items.values()]
    lists += many.transact_items, many.transact_statements, many.statements
    return map(bytes, chain(*lists)) if any(lists) else iter([body])


def read_body(body: bytes, *, one_item: bool = False) -> dict[str, Any]:
    """A request body as a dict. Raises ``SerializationException``, without text, for anything that is no JSON object;
    nesting beyond the decoder's own limit is one such thing."""
    # Decoding millions of values would stop the router for seconds.
    if len(body) > VALUES_MAX and _is_wide(body) and (one_item or any(map(_is_wide, _parts(body)))):
        raise invalid(TOO_LARGE)
    try:
        value = decode(body)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError):
        raise ApiError("SerializationException") from None
    if type(value) is not dict:
        raise ApiError("SerializationException")
    return value
