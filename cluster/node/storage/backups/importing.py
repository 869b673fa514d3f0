"""Reads the files of an import once, and sorts their items into a copy for each partition of the new table.

As in DynamoDB, what is no valid item is counted and left out, and the rest is imported.
"""

from __future__ import annotations

import io
from collections.abc import Iterator
from typing import Any

from cluster.core.backups.tasks import ParseFiles, TaskFailed, bucket_prefix, copy_place
from cluster.core.items import item_size, pack_image
from cluster.core.keys import encode_key, locate
from cluster.core.shape import key_of, types_of
from cluster.node.storage.backups.archived_log import Page, SnapshotWriter
from cluster.node.storage.backups.workbench import Workbench
from cluster.wire.item_files.found import FoundItem
from cluster.wire.item_files.reading import FileFormat, read_items
from cluster.wire.json import encode

ITEMS_AT_ONCE = 100
PROBLEMS_TOLD = 5
PROBLEM_CHARACTERS = 300


async def parse_files(bench: Workbench, task: ParseFiles) -> dict[str, Any]:
    """Parse an import's files into one archived copy per partition; return the counts for DescribeImport."""
    source = task.wanted["S3BucketSource"]
    bucket = bucket_prefix(bench.cluster, task.wanted["TableArn"], source["S3Bucket"])
    there, prefix = await bench.store.list(bucket), source.get("S3KeyPrefix") or ""
    names = [name for name in there if name.startswith(f"{bucket}/{prefix}")]
    if not names:
        problem = f"Nothing in the bucket begins with {prefix!r}. 'blackstart cluster bucket put' copies files there"
        raise TaskFailed("S3NoSuchKey" if there else "S3NoSuchBucket", problem)
    options = (task.wanted.get("InputFormatOptions") or {}).get("Csv") or {}
    format = FileFormat(task.wanted["InputFormat"], options.get("Delimiter") or "", options.get("HeaderList") or ())
    writers = [SnapshotWriter(bench, copy_place(bench.cluster, task.job, leaf)) for leaf in task.family.leaves]
    sorter = _Sorter(task)
    for number, name in enumerate(names, 1):
        data = await bench.store.get(name)
        if data is None:
            raise TaskFailed("S3NoSuchKey", f"{name} was deleted during the import")
        found, more = read_items(io.BytesIO(data), format, task.description), True
        while more:
            pages, more = await bench.compute(sorter.take, name.removeprefix(f"{bucket}/"), found)
            for writer, page in zip(writers, pages, strict=True):
                await writer.add(page)
        bench.share = number / len(names)
    for writer in writers:
        await writer.finish()
    return sorter.summary()


class _Sorter:
    def __init__(self, task: ParseFiles) -> None:
        self._key = key_of(task.description["KeySchema"], types_of(task.description))
        self._starts = [leaf.start for leaf in task.family.leaves]
        self._counts = dict.fromkeys(("ProcessedItemCount", "ImportedItemCount", "ProcessedSizeBytes", "ErrorCount"), 0)
        self._problems: list[str] = []

    def take(self, name: str, items: Iterator[FoundItem]) -> tuple[list[Page], bool]:
        """The next rows of a file by partition, and whether there may be more."""
        pages: list[Page] = [[] for _ in self._starts]
        for _ in range(ITEMS_AT_ONCE):
            try:
                found = next(items)
            except StopIteration:
                return pages, False
            except Exception as error:  # not only Unreadable: no file may end one worker after the other
                self._refuse(f"{name}: {error}")
                return pages, False
            self._counts["ProcessedItemCount"] += 1
            if found.problem:
                self._refuse(f"{name}, {found.where}: {found.problem}")
                continue
            key, size = encode_key(self._key, found.item), item_size(found.item)
            pages[locate(self._starts, key)].append((key, pack_image(size, encode(found.item))))
            self._counts["ImportedItemCount"] += 1
            self._counts["ProcessedSizeBytes"] += size
        return pages, True

    def _refuse(self, problem: str) -> None:
        self._counts["ErrorCount"] += 1
        if len(self._problems) < PROBLEMS_TOLD:
            self._problems.append(problem[:PROBLEM_CHARACTERS])

    def summary(self) -> dict[str, Any]:
        """The counts and failure fields of an import's DescribeImport response."""
        if not self._problems:
            return dict(self._counts)
        message = f"Some of the items failed validation checks and were not imported: {'; '.join(self._problems)}"
        return {**self._counts, "FailureCode": "ItemValidationError", "FailureMessage": message}
