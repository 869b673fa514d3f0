"""What the control plane asks of storage nodes for its jobs, and where the results lie in the archive.

A task gives the same objects, byte for byte, whoever carries it out and however often. So it needs no lease: where a
node falls silent, another one is asked.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from cluster.core.access.directory import Envelope
from cluster.core.archive import ChainOwner, safe
from cluster.core.backups.cut import Cut, Family, Moment
from cluster.core.splits.lineage import Range

FORGOTTEN_AFTER_S = 10.0
"""So often a node looks for tasks that nobody has asked about for as long, and gives them up."""


class FindCut(NamedTuple):
    """Task: find a table's :class:`Cut` at a point in time, once each partition is archived up to its barrier."""

    family: Family
    moment: Moment
    barriers: dict[str, int]
    transactions: bool
    """Whether there may be any over several groups. If not, one segment of each log tells all."""


class CopyItems(NamedTuple):
    """Task: copy one partition's items for a backup, and return their count and size."""

    job: str
    family: Family
    leaf: Range
    cut: Cut


class FillGroup(NamedTuple):
    """Task for a new group's leader: load the items of its key range from the logs at ``cut`` or a job's copy."""

    group: str
    family: Family
    cut: Cut | None
    copy: str
    repeats: bool
    """Whether a key may come more than once."""


class ExportItems(NamedTuple):
    """Task: write one partition's export files, and return their manifest lines and the items' size."""

    family: Family
    leaf: Range
    cuts: tuple[Cut, ...]
    key: tuple[str, ...]
    """The names of the key attributes."""
    export: dict[str, Any]
    """As DescribeExport shows it."""
    envelope: Envelope | None = None


class ParseFiles(NamedTuple):
    """Task: parse an import's files into one copy of items per partition, and return DescribeImport's counts."""

    job: str
    family: Family
    description: dict[str, Any]
    wanted: dict[str, Any]
    """As DescribeImport shows it."""


class TendLog(NamedTuple):
    """Task: snapshot a partition if due, and delete archived data that no restore to ``keep_ms`` or later needs.
    Returns the time since which the archived log has no gap."""

    family: Family
    leaf: Range
    keep_ms: int


Task = FindCut | CopyItems | FillGroup | ExportItems | ParseFiles | TendLog


class TaskState(NamedTuple):
    """A storage node's status report on a backup task. ``code`` says why the task ended without a result."""

    done: bool = False
    result: Any = None
    share: float = 0.0
    code: str = ""
    problem: str = ""


AWAY = "Unavailable"
"""The code of trouble that passes by itself."""
DAMAGED = "ArchiveDamaged"
FULL = "ArchiveFull"
NO_ROOM = "the archive is full, and deleting backups makes room"
"""The problem that goes with :data:`FULL`."""


class TaskFailed(Exception):
    """A task cannot be carried out; ``code`` is the ``FailureCode`` that callers see."""

    def __init__(self, code: str, problem: str) -> None:
        super().__init__(problem)
        self.code = code


def copy_prefix(cluster: str, job: str) -> str:
    """The archive path prefix of a job's copy of items. It contains ``!``, which no table name does."""
    return f"{safe(cluster)}/!copy-{job}"


def copy_place(cluster: str, job: str, leaf: Range) -> ChainOwner:
    return ChainOwner(cluster, f"!copy-{job}", *leaf)


def scratch_prefix(cluster: str, node: str) -> str:
    """The archive path prefix for task data that does not fit in a node's memory. Only that node uses it."""
    return f"{safe(cluster)}/!scratch/{node}"


def bucket_prefix(cluster: str, table_arn: str, bucket: str) -> str:
    """The archive path prefix that represents an S3 bucket of the account that owns a table."""
    return f"{safe(cluster)}/!buckets/{table_arn.split(':')[4]}/{bucket}"


def is_of_a_job(name: str) -> bool:
    """Whether an object belongs to a job's copy or to a bucket."""
    return "/!copy-" in name or "/!buckets/" in name
