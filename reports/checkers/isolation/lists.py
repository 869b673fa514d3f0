"""Histories of appends to lists and of their reads, as dependencies between transactions [Elle].

Where every append to a key has its own id, a list tells the whole history of the key: who wrote what before whom, and
which version a read saw. Every read is a prefix of the key's longest read, so only its length is kept. The history is
then strictly serializable exactly if none of the anomalies below occurs and the graph has no cycle. Keys with repeated
ids add no edges; :mod:`reports.checkers.isolation.search` decides those.

A transaction without an answer counts as committed once one of its appends was read. From then on its conditions are
reads, and its other appends are owed, like those of an acknowledged one.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from reports.checkers.isolation.graph import RW, WR, WW, Graph
from reports.rundir.history import Operation

Step = list[Any]
"""A step of a transaction as the history has it: ``[kind, key, ...]``, see :mod:`reports.rundir.history`."""


class Anomaly(NamedTuple):
    """A serializability violation: its kind, its description, and the transactions involved."""

    kind: str
    what: str
    txns: tuple[int, ...]


class Append(NamedTuple):
    """All that one transaction appends to one key."""

    txn: int
    ids: tuple[str, ...]


@dataclass(slots=True)
class KeyHistory:
    """The appends to one list key and the reads of it, from which the order of its versions is inferred."""

    writers: dict[str, Append] = field(default_factory=dict)
    """By id, of the transactions that may have committed."""
    aborted: dict[str, int] = field(default_factory=dict)
    repeats: bool = False
    longest: list[str] = field(default_factory=list)
    longest_reader: int = 0
    reads: list[tuple[int, int]] = field(default_factory=list)
    """Each reader, and the length of the list before its own appends."""
    diverged: bool = False


class Dependencies:
    """Builds the dependency graph and anomalies of list-append transactions. ``steps_of`` is called again rather than
    its result kept, since the lists that were read are far larger than all else."""

    def __init__(self, txns: Sequence[Operation], steps_of: Callable[[Operation], list[Step]]) -> None:
        self.txns = txns
        self.keys: defaultdict[str, KeyHistory] = defaultdict(KeyHistory)
        self.anomalies: list[Anomaly] = []
        self.graph = Graph(len(txns))
        for number, txn in enumerate(txns):
            if txn.op == "twrite":
                self._note_appends(number, steps_of(txn))
        self._committed = [txn.outcome == "ok" for txn in txns]
        todo = [number for number, committed in enumerate(self._committed) if committed]
        for number in todo:  # it grows by the unanswered transactions that turn out to have committed
            for key, read in self._external_reads(number, steps_of(txns[number])).items():
                todo += self._note_read(number, key, read)
        for key, history in self.keys.items():
            if not history.repeats:
                self._add_edges(key, history)
        self.graph.add_real_time({number: (txns[number].invoked_ns, txns[number].ended_ns) for number in todo})

    def _report(self, kind: str, what: str, *txns: int) -> None:
        self.anomalies.append(Anomaly(kind, what, txns))

    def _note_appends(self, number: int, steps: list[Step]) -> None:
        by_key: dict[str, list[str]] = {}
        for kind, key, id_ in steps:
            if kind == "append":
                by_key.setdefault(key, []).append(id_)
        for key, ids in by_key.items():
            history, append = self.keys[key], Append(number, tuple(ids))
            for id_ in ids:
                if self.txns[number].outcome == "fail":
                    history.aborted[id_] = number
                else:
                    history.repeats |= id_ in history.writers
                    history.writers[id_] = append

    def _external_reads(self, number: int, steps: list[Step]) -> dict[str, list[str]]:
        """Return the lists that a transaction read, by key, without the transaction's own earlier appends."""
        own: dict[str, list[str]] = {}
        found: dict[str, list[str]] = {}
        for kind, key, value in steps:
            if kind == "append":
                own.setdefault(key, []).append(value)
                continue
            read = value or []
            if appended := own.get(key):
                if read[-len(appended) :] != appended:
                    self._report("internal", f"{self.txns[number].name} read {key} without its own append", number)
                    continue
                read = read[: -len(appended)]
            if found.setdefault(key, read) != read:
                self._report("internal", f"{self.txns[number].name} read two versions of {key}", number)
        return found

    def _note_read(self, number: int, key: str, read: list[str]) -> Iterator[int]:
        """Record a list read and report its anomalies; yield the unanswered transactions that it proves committed."""
        history = self.keys[key]
        known = history.longest
        if read[: len(known)] != known if len(read) > len(known) else read != known[: len(read)]:
            if not history.diverged:  # after a lost append every further read differs, for the same reason
                names = f"{self.txns[number].name} and {self.txns[history.longest_reader].name}"
                what = f"{names} read {key} in orders that contradict each other"
                self._report("incompatible-order", what, number, history.longest_reader)
            history.diverged = True
            return
        history.reads.append((number, len(read)))
        if len(read) <= len(known):
            return
        history.longest_reader = number
        for id_ in read[len(known) :]:
            known.append(id_)
            append = history.writers.get(id_)
            if append is None:
                self._report_unwritten(number, key, id_)
            elif not history.repeats and not self._committed[append.txn]:
                self._committed[append.txn] = True
                yield append.txn

    def _report_unwritten(self, reader: int, key: str, id_: str) -> None:
        what = f"{self.txns[reader].name} read {id_!r} in {key}"
        author = self.keys[key].aborted.get(id_)
        if author is None:
            self._report("phantom", f"{what}, which was never written", reader)
        else:
            self._report("G1a", f"{what}, by {self.txns[author].name}, which was cancelled", reader, author)

    def _add_edges(self, key: str, history: KeyHistory) -> None:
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
        unseen = {a.txn: None for a in history.writers.values() if self._committed[a.txn] and a.txn not in shown}
        if not unseen:
            return
        if shown:
            for writer in unseen:
                graph.add(next(reversed(shown)), writer, WW, key)
        # A reader that is such a writer itself must not reach itself through a junction, so it serves as one.
        through = next((reader for reader in readers_of_all if reader in unseen), None)
        if through is None:
            through = graph.junction(list(unseen))
        else:
            for writer in unseen:
                graph.add(through, writer, RW, key)
        for reader in readers_of_all:
            graph.add(reader, through, RW, key)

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
