"""The Perkle tree [P22 §6.6]: a Patricia tree, for look-ups in key order, that is also a Merkle tree, for comparison.

Keys and values are bytes. Up to :data:`LEAF_MAX` keys are one *leaf*, which packs their values into one string. More
keys are a *branch* at their longest common prefix, with a child for each byte that follows it. The shape therefore
depends on the keys alone, not on the order of the changes: two trees hold the same below a prefix exactly if their
digests of it are equal. Digests are computed when somebody asks, and kept until something below them changes.

To compare, one side says what it has below a prefix (:meth:`Perkle.summary`), and the other finds what differs and
which longer prefixes to ask about (:meth:`Perkle.compare`). It takes one round for each level of the tree.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping
from hashlib import blake2b
from itertools import accumulate
from operator import itemgetter
from typing import NamedTuple, TypeVar

LEAF_MAX = 64
DIGEST_BYTES = 16

Entry = tuple[bytes, bytes]
Change = tuple[bytes, bytes | None]
"""A key and its new value; None removes it."""

_Keyed = TypeVar("_Keyed", bound=Change)
_key = itemgetter(0)


class Summary(NamedTuple):
    """All that a tree has below a prefix: some entries as they are, the others as digests of longer prefixes."""

    entries: list[Entry]
    digests: list[tuple[bytes, bytes]]


class _Leaf:
    __slots__ = ("digest", "keys", "offsets", "size", "values")

    def __init__(self, entries: list[Entry]) -> None:
        self.keys = tuple([key for key, _ in entries])
        values = [value for _, value in entries]
        self.values = b"".join(values)
        self.offsets = array("I", accumulate(map(len, values), initial=0))
        self.size = len(entries)
        self.digest = b""

    def entry(self, at: int) -> Entry:
        return self.keys[at], self.values[self.offsets[at] : self.offsets[at + 1]]


class _Branch:
    """An inner node of the prefix tree. Each child's keys begin with its label, ``prefix`` plus one byte. If ``prefix``
    is itself a key, the first child holds it and has ``prefix`` as its label."""

    __slots__ = ("children", "digest", "labels", "prefix", "size")

    def __init__(self, prefix: bytes, labels: list[bytes], children: list[_Node]) -> None:
        self.prefix = prefix
        self.labels = labels
        self.children = children
        self.size: int = sum(child.size for child in children)
        self.digest = b""


_Node = _Leaf | _Branch
_EMPTY = _Leaf([])


class Perkle:
    """A sorted mapping of bytes to bytes. Changes make new nodes, so a shallow copy is a tree of its own."""

    def __init__(self, entries: Iterable[Entry] = ()) -> None:
        self._root = _build(sorted(dict(entries).items()))

    def __len__(self) -> int:
        return self._root.size

    def update(self, changes: Mapping[bytes, bytes | None]) -> None:
        """Put and remove entries. Only the paths that lead to them are touched."""
        if changes:
            self._root = _changed(self._root, sorted(changes.items()))

    def get(self, key: bytes) -> bytes | None:
        found = self.floor(key)
        return found[1] if found is not None and found[0] == key else None

    def floor(self, key: bytes) -> Entry | None:
        """The entry with the largest key at or below ``key``."""
        node = self._root
        before: _Node = _EMPTY  # the nearest subtree to the left of the path
        while isinstance(node, _Branch):
            at = bisect_right(node.labels, key) - 1
            if at < 0:
                return _last(before)
            if at:
                before = node.children[at - 1]
            node = node.children[at]
        at = bisect_right(node.keys, key) - 1
        return node.entry(at) if at >= 0 else _last(before)

    def prefixed(self, prefix: bytes) -> Iterator[Entry]:
        """The entries whose keys begin with ``prefix``, in order."""
        return _walk(self._below(prefix))

    def digest(self, prefix: bytes = b"") -> bytes:
        """The Merkle hash of all entries below a prefix."""
        return _digest(self._below(prefix))

    def summary(self, prefix: bytes) -> Summary:
        node = self._below(prefix)
        if isinstance(node, _Leaf):
            return Summary(list(_walk(node)), [])
        found = Summary([], [])
        for label, child in zip(node.labels, node.children, strict=True):
            if label == node.prefix:
                found.entries.extend(_walk(child))
            else:
                found.digests.append((label, _digest(child)))
        return found

    def compare(self, prefix: bytes, theirs: Summary) -> tuple[dict[bytes, bytes | None], list[bytes]]:
        """The changes that bring this tree closer to another one's :meth:`summary` of ``prefix``, and the longer
        prefixes below which the two still differ."""
        ours: dict[bytes, bytes] = {}
        node, start = self._below(prefix), prefix
        for label, _ in theirs.digests:  # what lies between their children
            for key, value in _walk(node, start):
                if key >= label:
                    break
                ours[key] = value
            start = _beyond(label)
        if start or not theirs.digests:
            ours.update(_walk(node, start))
        changes: dict[bytes, bytes | None] = {k: value for k, value in theirs.entries if ours.pop(k, None) != value}
        changes.update(dict.fromkeys(ours))
        return changes, [label for label, digest in theirs.digests if self.digest(label) != digest]

    def _below(self, prefix: bytes) -> _Node:
        """The tree of the keys that begin with ``prefix``."""
        node = self._root
        while isinstance(node, _Branch):
            if node.prefix.startswith(prefix):
                return node
            at = bisect_right(node.labels, prefix) - 1
            node = node.children[at] if at >= 0 else _EMPTY
        if not node.size or (node.keys[0].startswith(prefix) and node.keys[-1].startswith(prefix)):
            return node
        return _Leaf([entry for entry in _walk(node, prefix) if entry[0].startswith(prefix)])


def _beyond(prefix: bytes) -> bytes:
    """The first key above all that begin with ``prefix``; empty if there is none."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes((stem[-1] + 1,)) if stem else b""


def _common(one: bytes, other: bytes) -> bytes:
    pairs = enumerate(zip(one, other, strict=False))
    return one[: next((at for at, (a, b) in pairs if a != b), len(other))]


def _by_label(rows: list[_Keyed], prefix: bytes) -> Iterator[tuple[bytes, list[_Keyed]]]:
    """Sorted rows that all begin with ``prefix``, by the child that they belong to."""
    at = 0
    while at < len(rows):
        label = rows[at][0][: len(prefix) + 1]
        beyond = label + b"\0" if label == prefix else _beyond(label)
        end = bisect_left(rows, beyond, at, key=_key) if beyond else len(rows)
        yield label, rows[at:end]
        at = end


def _build(entries: list[Entry]) -> _Node:
    if len(entries) <= LEAF_MAX:
        return _Leaf(entries)
    prefix = _common(entries[0][0], entries[-1][0])
    children = {label: _build(part) for label, part in _by_label(entries, prefix)}
    return _Branch(prefix, list(children), list(children.values()))


def _changed(node: _Node, changes: list[Change]) -> _Node:
    """A node with sorted changes applied, in the shape that :func:`_build` would give it."""
    if isinstance(node, _Leaf):
        merged = {**dict(_walk(node)), **dict(changes)}
        return _build(sorted((key, value) for key, value in merged.items() if value is not None))
    prefix = _common(node.prefix, _common(changes[0][0], changes[-1][0]))
    children: dict[bytes, _Node] = {node.prefix[: len(prefix) + 1]: node}
    if prefix == node.prefix:
        children = dict(zip(node.labels, node.children, strict=True))
    for label, part in _by_label(changes, prefix):
        children[label] = _changed(children.get(label, _EMPTY), part)
    labels = sorted(label for label, child in children.items() if child.size)
    if len(labels) == 1:
        return children[labels[0]]
    branch = _Branch(prefix, labels, [children[label] for label in labels])
    return branch if branch.size > LEAF_MAX else _Leaf(list(_walk(branch)))


def _last(node: _Node) -> Entry | None:
    while isinstance(node, _Branch):
        node = node.children[-1]
    return node.entry(node.size - 1) if node.size else None


def _walk(node: _Node, start: bytes = b"") -> Iterator[Entry]:
    if isinstance(node, _Leaf):
        yield from map(node.entry, range(bisect_left(node.keys, start), node.size))
    else:
        for at in range(max(0, bisect_right(node.labels, start) - 1), len(node.children)):
            yield from _walk(node.children[at], start)


def _digest(node: _Node) -> bytes:
    if not node.digest:
        if isinstance(node, _Leaf):
            parts = [b"leaf", *(b"%d,%d:%b%b" % (len(key), len(value), key, value) for key, value in _walk(node))]
        else:
            parts = [b"branch", *map(_digest, node.children)]
        node.digest = blake2b(b"".join(parts), digest_size=DIGEST_BYTES).digest()
    return node.digest
