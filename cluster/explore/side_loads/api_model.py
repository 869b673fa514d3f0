"""What one sequential client may be told about its table. Pure.

A write with an unknown outcome may take effect once, at any later time. The model applies it only when an answer cannot
be explained otherwise. No value is written twice, so that needs no search. Such a write is not held to its condition or
to the rest of its transaction: the history checkers judge those.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

Key = tuple[str, int]
Value = str | None
"""None stands for a missing item."""
Row = tuple[Key, Value]


class WrongAnswer(Exception):
    """An answer that no correct database could have given."""


class Write(NamedTuple):
    """A change of one item. If it is ``conditional``, the item must have the ``expected`` value."""

    key: Key
    value: Value
    conditional: bool = False
    expected: Value = None


class TableModel:
    """Follows a table through the answers about it. Its methods raise :class:`WrongAnswer`."""

    def __init__(self) -> None:
        self.latest: dict[Key, Value] = {}
        self._in_doubt: dict[Key, list[Value]] = defaultdict(list)
        self._ever: set[Row] = set()

    def applied(self, write: Write) -> None:
        if write.conditional:
            self.read(write.key, write.expected)
        self.latest[write.key] = write.value
        self._ever.add((write.key, write.value))

    def in_doubt(self, write: Write) -> None:
        self._in_doubt[write.key].append(write.value)
        self._ever.add((write.key, write.value))

    def condition_failed(self, write: Write, found: Value) -> None:
        if not write.conditional or found == write.expected:
            raise WrongAnswer(f"{write} failed its condition on {found}")
        self.read(write.key, found)

    def read(self, key: Key, found: Value, strong: bool = True) -> None:
        if not strong:
            if found is not None and (key, found) not in self._ever:
                raise WrongAnswer(f"{key} is {found}, which was never written")
        elif found != self.latest.get(key):
            if found not in self._in_doubt[key]:
                raise WrongAnswer(f"{key} is {found}, not one of {[self.latest.get(key), *self._in_doubt[key]]}")
            self._in_doubt[key].remove(found)
            self.latest[key] = found

    def read_all(self, keys: Sequence[Key], rows: Sequence[Row], strong: bool = True) -> None:
        """Judge rows that claim to be all items with these keys, in this order."""
        found, order = dict(rows), [key for key, _ in rows]
        if order != [key for key in keys if key in found]:
            raise WrongAnswer(f"items are repeated, out of order or not asked for: {order}")
        for key in keys:
            self.read(key, found.get(key), strong)

    def page(self, keys: list[Key], rows: Sequence[Row], last: Key | None, limit: int, strong: bool) -> list[Key]:
        """Judge the first page of a read of ``keys``; return the keys that are left after its ``last`` one."""
        if len(rows) > limit:
            raise WrongAnswer(f"a page has {len(rows)} items, but its limit is {limit}")
        if last is not None and not (rows and last == rows[-1][0]):
            raise WrongAnswer(f"a page ends at {last}, which is not its last item")
        end = keys.index(last) + 1 if last in keys else len(keys)
        self.read_all(keys[:end], rows, strong)
        return keys[end:]
