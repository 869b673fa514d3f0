"""Builds the page that a Query or Scan would have got before some items changed."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.api.query import storage_key
from cluster.api.selection import RowSource
from cluster.core.commands import Outcome
from cluster.core.indexes import belongs, projected_names
from cluster.core.items import item_size, pack_image
from cluster.core.keys import encode_key
from cluster.core.ranges import ANY, Gathering, RangePage, RangeRead
from cluster.wire.json import CODEC, decode, encode


def unfiltered(read: RangeRead) -> RangeRead:
    """The read whose result :func:`rewound` needs: filters must see the old items, not the current ones."""
    return read._replace(filter=None, expected=None, content=True)


def rewound(source: RowSource, read: RangeRead, page: RangePage, changed: Mapping[bytes, Outcome]) -> RangePage | None:
    """Answer ``read`` from a current, unfiltered page and the old versions of items; None if that changes nothing."""
    schema, index = source.schema.key, source.index
    current = {storage_key(source, item): item for item in map(decode, page.items)}
    rows = {key: item for key, item in current.items() if encode_key(schema, item) not in changed}
    names = () if index is None else projected_names(index, schema)
    for item in (decode(was.attributes) for was in changed.values() if was.attributes is not None):
        if index is None or belongs(index, item):
            key = storage_key(source, item)
            if _within(key, read.start, read.end) and not (page.rest and _within(key, *page.rest)):
                rows[key] = {name: value for name, value in item.items() if not names or name in names}
    if rows == current:
        return None
    gathering = Gathering(read._replace(local=ANY), CODEC)
    for key in sorted(rows, reverse=read.reverse):
        if not gathering.take(key, pack_image(item_size(rows[key]), encode(rows[key]))):
            break
    return gathering.page(page.rest)


def _within(key: bytes, start: bytes, end: bytes) -> bool:
    return start <= key and (not end or key < end)
