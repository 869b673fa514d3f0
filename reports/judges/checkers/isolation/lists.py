"""Infers the dependencies between transactions from a history of appends to lists and reads of them [Elle].

Where every append to a key has its own id, a list tells the whole history of the key: who wrote what before whom, and
which version a read saw. Every read is a prefix of the key's longest read, so only its length is kept. The history is
then strictly serializable exactly if none of the anomalies below occurs and the graph has no cycle. Keys with repeated
ids add no edges; :mod:`reports.judges.checkers.isolation.search` decides those.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from reports.judges.checkers.isolation.dependencies import Dependencies, Step
from reports.judges.checkers.isolation.graph import RW, WR, WW


class Append(NamedTuple):
    """The elements that one transaction appends to the list under one key."""

    txn: int
    ids: tuple[str, ...]


@dataclass(slots=True)
class KeyHistory:
    """The appends to one list key and the reads of it, from which the order of its versions is inferred."""

    writers: dict[str, Append] = field(default_factory=dict)
    """By id, of the transactions that may have committed."""
    aborted: dict[str, int] = field(default_factory=dict)
    longest: list[str] = field(default_factory=list)
    longest_reader: int = 0
    reads: list[tuple[int, int]] = field(default_factory=list)
    """Each reader, and the length of the list before its own appends."""
    diverged: bool = False


class ListDependencies(Dependencies):
    """The dependencies of transactions that append to lists and read them."""

    @cached_property
    def keys(self) -> defaultdict[str, KeyHistory]:
        return defaultdict(KeyHistory)

    def apply(self, state: tuple[str, ...] | None, step: Step) -> tuple[bool, Hashable]:
        kind, key, value = step
        ids = state or ()
        if kind != "append":
            return tuple(value or ()) == ids, state
        # Lists only grow, so after any other append the longest read could never be explained.
        return self.keys[key].longest[len(ids) : len(ids) + 1] in ([], [value]), (*ids, value)

    def _note_writes(self, number: int, steps: Sequence[Step]) -> None:
        by_key: dict[str, list[str]] = {}
        for kind, key, id_ in steps:
            if kind == "append":
                by_key.setdefault(key, []).append(id_)
        for key, ids in by_key.items():
            history, append = self.keys[key], Append(number, tuple(ids))
            for id_ in ids:
                if self.txns[number].outcome == "fail":
                    history.aborted[id_] = number
                    continue
                if id_ in history.writers:
                    self.repeating.add(key)
                history.writers[id_] = append

    def _note_reads(self, number: int, steps: Sequence[Step]) -> Iterator[int]:
        own: dict[str, list[str]] = {}
        found: dict[str, int] = {}
        for kind, key, value in steps:
            if kind == "append":
                if key in found and key not in own and not self.keys[key].diverged:
                    self._note_update(number, key, found[key])
                own.setdefault(key, []).append(value)
                continue
            read, appended = list(value or ()), own.get(key, [])
            length = len(read) - len(appended)
            if read[length:] != appended:
                self._report("internal", f"{self.txns[number].name} read {key} without its own append", number)
                continue
            if found.setdefault(key, length) != length:
                writer = self.keys[key].writers.get(read[found[key]]) if length > found[key] else None
                self._report_unrepeatable(number, key, *([writer.txn] if writer and writer.txn != number else []))
            yield from self._note_read(number, key, read, length)

    def _note_read(self, number: int, key: str, read: list[str], length: int) -> Iterator[int]:
        """Record a list read and report its anomalies; yield the writers that no earlier read has shown."""
        history = self.keys[key]
        known = history.longest
        if read[: len(known)] != known if len(read) > len(known) else read != known[: len(read)]:
            if not history.diverged:  # after a lost append every further read differs, for the same reason
                names = f"{self.txns[number].name} and {self.txns[history.longest_reader].name}"
                what = f"{names} read {key} in orders that contradict each other"
                self._report("incompatible-order", what, number, history.longest_reader)
            history.diverged = True
            return
        history.reads.append((number, length))
        if len(read) <= len(known):
            return
        history.longest_reader = number
        for id_ in read[len(known) :]:
            known.append(id_)
            append = history.writers.get(id_)
            if append is None:
                self._report_unwritten(number, key, id_, history.aborted.get(id_))
            elif key not in self.repeating:
                yield append.txn

    def _add_edges(self, key: str) -> None:
        history = self.keys[key]
        graph, order = self.graph, history.longest
        appends = [history.writers.get(id_) for id_ in order]
        shown = self._order_writers(key, history, appends)
        readers_of_all = []
        for reader, length in history.reads:
            if length and (last := appends[length - 1]) is not None:
                graph.add(last.txn, reader, WR, key)
                if last.txn != reader and order[length - 1] != last.ids[-1]:
                    what = f"{self.txns[reader].name} read {key} between two appends of {self.txns[last.txn].name}"
                    self._report("G1b", what, reader, last.txn)
            if shown.get(reader, length) < length:
                self._report("internal", f"{self.txns[reader].name} read its own later append to {key}", reader)
            if length == len(order):
                readers_of_all.append(reader)
            elif (following := appends[length]) is not None:
                graph.add(reader, following.txn, RW, key)
        # What was committed and is in no read comes after all that was read.
        unseen = {a.txn: () for a in history.writers.values() if self.committed[a.txn] and a.txn not in shown}
        if shown:
            for writer in unseen:
                graph.add(next(reversed(shown)), writer, WW, key)
        graph.add_anti_dependencies(readers_of_all, unseen, key)
        self.unordered[key] = unseen

    def _order_writers(self, key: str, history: KeyHistory, appends: list[Append | None]) -> dict[int, int]:
        """Add write-write edges in the order of a list's longest read; return each transaction's first index in it."""
        order, reader = history.longest, history.longest_reader
        shown: dict[int, int] = {}
        seen: set[str] = set()
        previous = None
        for place, (id_, append) in enumerate(zip(order, appends, strict=True)):
            if id_ in seen:
                self._report("duplicate", f"{key} holds {id_!r} more than once", reader)
                continue
            seen.add(id_)
            if append is None:
                continue
            if shown.setdefault(append.txn, place) == place and len(append.ids) > 1:
                found = tuple(order[place : place + len(append.ids)])
                if found != append.ids[: len(found)]:
                    what = f"{key} holds the appends of {self.txns[append.txn].name} apart, in part or out of order"
                    self._report("torn-append", what, reader, append.txn)
            if previous is not None:
                self.graph.add(previous, append.txn, WW, key)
            previous = append.txn
        return shown
