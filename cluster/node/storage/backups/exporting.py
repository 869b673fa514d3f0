"""The data files of an export, in DynamoDB's layout: one item a line, compressed with gzip.

An incremental export is the difference between the table at two cuts, so an item that changed many times has one
record, and one that came and went in between has none. With a filter, it has the changes of items that pass before or
after: whoever keeps a copy must learn of those that leave it.
"""

from __future__ import annotations

import gzip
import hashlib
from base64 import b64encode
from collections.abc import AsyncIterator
from typing import Any

from cluster.api.export_filters import ExportFilter
from cluster.api.transfers import data_key
from cluster.core.backups.tasks import ExportItems, TaskFailed, bucket_prefix
from cluster.core.items import Encrypted, image_body, image_size, image_stamp
from cluster.node.rpc import RpcError
from cluster.node.storage.backups.archived_log import Page
from cluster.node.storage.backups.replay import Replay
from cluster.node.storage.backups.workbench import Workbench, encrypted_meanwhile, without_key
from cluster.wire.item_files import ion
from cluster.wire.item_files.found import UnreadableFile
from cluster.wire.json import decode, encode

FILE_BYTES = 8 << 20
"""Before compression."""
RECORDS_AT_ONCE = 100

Change = tuple[bytes | None, bytes | None, int]
"""An item's image before and after, and the time of its last write in microseconds."""


async def export_items(bench: Workbench, task: ExportItems) -> tuple[list[dict[str, Any]], int]:
    """Write one partition's export files; return their manifest entries and the total size of the items."""
    files = _DataFiles(bench, task)
    some: list[Change] = []
    size = 0
    try:
        async for change in _changes(bench, task):
            size += image_size(change[1] or change[0] or b"")
            some.append(change)
            if len(some) == RECORDS_AT_ONCE:
                await files.add(some)
                some = []
        await files.add(some)
    except Encrypted as error:
        raise encrypted_meanwhile() from error
    except UnreadableFile as error:
        raise TaskFailed("UnsupportedFormat", f"{error}, and start the cluster again") from error
    return await files.finish(), size


async def _rows(pages: AsyncIterator[Page]) -> AsyncIterator[tuple[bytes, bytes]]:
    async for page in pages:
        for row in page:
            yield row


async def _changes(bench: Workbench, task: ExportItems) -> AsyncIterator[Change]:
    last = Replay(bench, task.family, task.leaf, task.cuts[-1])
    after = _rows(last.items())
    if len(task.cuts) == 1:
        async for _, image in after:
            yield None, image, 0
        return
    deleted = await last.deletions(task.cuts[0])
    end_ms = round(task.export["IncrementalExportSpecification"]["ExportToTime"] * 1000) - 1
    before = _rows(Replay(bench, task.family, task.leaf, task.cuts[0]).items())
    old, new = await anext(before, None), await anext(after, None)
    while old or new:
        key = min(row[0] for row in (old, new) if row)
        was = now = None
        if old and old[0] == key:
            was, old = old[1], await anext(before, None)
        if new and new[0] == key:
            now, new = new[1], await anext(after, None)
        if was != now:
            yield was, now, image_stamp(now) if now else deleted.get(key, end_ms) * 1000


class _DataFiles:
    """Writes the compressed data files of one partition's export."""

    def __init__(self, bench: Workbench, task: ExportItems) -> None:
        self._bench = bench
        self._task = task
        self._ion = task.export["ExportFormat"] == "ION"
        self._view = task.export.get("IncrementalExportSpecification", {}).get("ExportViewType")
        self._filter = ExportFilter(task.export)
        self._lines: list[bytes] = []
        self._bytes = 0
        self._written: list[dict[str, Any]] = []

    async def add(self, changes: list[Change]) -> None:
        if self._task.envelope is not None:
            try:
                cipher = await self._bench.keyring.unlocked(self._task.envelope)
            except RpcError as error:
                raise without_key(error.detail) from error
            changes = [(cipher.decrypt(old), cipher.decrypt(new), stamp) for old, new, stamp in changes]
        for line in await self._bench.compute(lambda: [made + b"\n" for one in changes if (made := self._line(*one))]):
            self._lines.append(line)
            self._bytes += len(line)
            if self._bytes >= FILE_BYTES:
                await self._flush()

    def _item(self, image: bytes | None) -> dict[str, Any]:
        return decode(image_body(image)) if image else {}

    def _line(self, before: bytes | None, after: bytes | None, stamp: int) -> bytes:
        """Encode an item or a change as one line of an export file; empty if the export's filter excludes it."""
        old, new, projected = self._item(before), self._item(after), self._filter.projected
        if not any(item and self._filter.passes(item) for item in (old, new)):
            return b""
        record = {"Item": projected(new)}
        if self._view:
            images = {"OldImage": old if self._view == "NEW_AND_OLD_IMAGES" else {}, "NewImage": new}
            record = {
                "Metadata": {"WriteTimestampMicros": {"N": str(stamp)}},
                "Keys": {name: (new or old)[name] for name in self._task.key},
                **{name: projected(image) for name, image in images.items() if image},
            }
        if not self._ion:
            return encode(record)
        values = {name: {"M": part} for name, part in record.items()}
        return ion.dumps({"Record": {"M": values}} if self._view else values)

    async def _flush(self) -> None:
        bench, export = self._bench, self._task.export
        data = await bench.compute(lambda: gzip.compress(b"".join(self._lines), 3, mtime=0))
        md5 = await bench.compute(lambda: hashlib.md5(data, usedforsecurity=False))
        key = data_key(export, self._task.leaf.group, len(self._written))
        await bench.store.put(f"{bucket_prefix(bench.cluster, export['TableArn'], export['S3Bucket'])}/{key}", data)
        sums = {"md5Checksum": b64encode(md5.digest()).decode(), "etag": md5.hexdigest()}
        self._written.append({"itemCount": len(self._lines), **sums, "dataFileS3Key": key})
        self._lines, self._bytes = [], 0

    async def finish(self) -> list[dict[str, Any]]:
        """Write the last export file and return all files' manifest entries. An empty partition gets a file, too."""
        if self._lines or not self._written:
            await self._flush()
        return self._written
