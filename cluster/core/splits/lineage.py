"""Records and ancestry of partition splits. A group never changes its key range: two child groups replace it.

- The parent's last data entry is of kind ``SPLIT``, and writes a :class:`Split` to the row :data:`SPLIT`. It ends an
  archived segment. Only elections and changes of membership may follow it.
- A child's first data entry is of kind ``BIRTH``, and writes the same :class:`Split` to the row :data:`BIRTH`. It ends
  the first segment, so the child's archive begins with this pointer. The entry stands for the parent's rows at
  :attr:`Split.slot`, as far as the child :func:`inherits` them: they are never in the child's log. An image has them.
- Nothing of a child is archived before the parent's archive has reached the split.
- The catalog keeps every :class:`Split` of a table for as long as it has the table.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import NamedTuple, TypeVar

from cluster.core.archive import ChainOwner
from cluster.core.side import CLOCK, META, OUTBOX, SIDE, TXN, rest
from cluster.core.transactions import record_item

OWN = META + b"split/"
SPLIT = OWN + b"end"
BIRTH = OWN + b"birth"
FENCE = OWN + b"fence"
"""The version of the newest plan that was given up, 8 bytes big-endian: none up to it may split the group."""

PARTED = "parted"
"""The refusal of a request for several items that a split has put into different groups."""

OUTBOX_POSITION_BYTES = 8

_CHILD = re.compile(r"_\d+[ab]$")

Value = TypeVar("Value", bytes, bytes | None)


class Range(NamedTuple):
    """A group and its keys, ``start <= key < end``; an empty ``end`` is open."""

    group: str
    start: bytes
    end: bytes

    def holds(self, key: bytes) -> bool:
        return self.start <= key and (not self.end or key < self.end)


class Split(NamedTuple):
    """A partition's split into two child groups. While it is only planned, the last three fields are 0."""

    parent: Range
    key: bytes
    """The first key of the right child."""
    left: str
    right: str
    version: int
    """Of the catalog that planned it."""
    slot: int = 0
    """The position of the parent's last data entry."""
    clock: int = 0
    """The greatest stamp that the parent gave out. The children go on above it."""
    wall_ms: int = 0
    """The time of the parent's last entry, and of the children's first."""

    @property
    def children(self) -> tuple[Range, Range]:
        return Range(self.left, self.parent.start, self.key), Range(self.right, self.key, self.parent.end)

    def child(self, group: str) -> Range:
        """The key range of the split's child group with the given name."""
        return self.children[group == self.right]


class SplitProgress(NamedTuple):
    """One node's progress on a planned partition split."""

    decided: Split | None
    rows: int = 0
    ready: bool = False


def names_of_children(parent: str, version: int) -> tuple[str, str]:
    """Name a split's children after the first ancestor and plan version: ``1a2b3c4d-003_17a`` and ``..._17b``."""
    stem = _CHILD.sub("", parent)
    return f"{stem}_{version}a", f"{stem}_{version}b"


def is_child(group: str) -> bool:
    """Whether a group's name marks it as the child of a split. Its replicas must know before they have any log."""
    return _CHILD.search(group) is not None


def inherits(child: Range, key: bytes, value: bytes | None) -> bool:
    """Whether a row of the parent, or its deletion, goes to a child. What is about one item goes with that item; values
    of the whole group go to both, but for those that the child's first entry writes."""
    if not key.startswith(SIDE):
        return child.holds(key)
    if key.startswith(META):
        return key != CLOCK and not key.startswith(OWN)
    if key.startswith(OUTBOX):
        return child.holds(rest(key)[OUTBOX_POSITION_BYTES:])
    if key.startswith(TXN + SIDE):
        item = record_item(value) if value is not None else b""
        return not item or child.holds(item)
    return child.holds(rest(key))


def inherited(child: Range, rows: Iterable[tuple[bytes, Value]]) -> list[tuple[bytes, Value]]:
    """Select the parent partition's rows that a child inherits in a split."""
    return [(key, value) for key, value in rows if inherits(child, key, value)]


def place_of(beside: ChainOwner, group: Range) -> ChainOwner:
    """Where another group of the same table is archived."""
    return beside._replace(group=group.group, start=group.start, end=group.end)


def ancestry(splits: Sequence[Split], group: str) -> list[Split]:
    """The splits that led to a group, the oldest first; none for a group that its table was made with."""
    born = {child.group: split for split in splits for child in split.children}
    found: list[Split] = []
    while group in born:
        found.append(born[group])
        group = born[group].parent.group
    return found[::-1]
