"""Searches for an order of each key's versions that adds no forbidden cycle to a dependency graph.

Of two writers of a key one comes first, and so must its readers. Choosing for all pairs is NP-complete (Papadimitriou,
1979), but few choices matter. Every node gets a time that agrees with the edges, and only a pair of versions that
overlap in this schedule is decided, by a guess. Each new edge remembers the guesses that it rests on. A cycle reverses
the latest of its guesses and keeps all unrelated ones (Ginsberg's dynamic backtracking, 1993); a cycle without any
proves that there is no order.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from heapq import heappop, heappush
from itertools import pairwise
from operator import attrgetter
from typing import NamedTuple

from blackstart.history import NEVER_NS, Anomaly, GaveUp, Level, Undecided
from reports.judges.checkers.isolation.dependencies import Dependencies
from reports.judges.checkers.isolation.graph import RW, WW, Cycle, SnapshotGraph, cycles

VISITS_MAX = 5_000_000
_GAP = 1 << 20
"""Between two nodes of the first schedule, so that others can move in without displacing them."""

Guesses = frozenset[int]


class Pair(NamedTuple):
    """Two transactions that wrote the same key, in a supposed order of their writes."""

    key: str
    earlier: int
    later: int

    def reversed(self) -> Pair:
        return Pair(self.key, self.later, self.earlier)


def unavoidable_cycles(known: Dependencies, level: Level) -> list[Anomaly]:
    """Return an example if every order of versions violates ``level``, which the graph itself must not.

    The example is named after the weakest level that every order violates. The edges that show it are added to the
    graph. Raises :class:`Undecided`.
    """
    if level == Level.READ_COMMITTED or not _contested_keys(known, snapshots=level == Level.SNAPSHOT_ISOLATION):
        return []
    schedule = _Schedule(known, snapshots=level == Level.SNAPSHOT_ISOLATION)
    if schedule.order():
        return []
    # Some orders are worse than they need be. The example is drawn from one that the next weaker level allows:
    # read committed allows any schedule, and snapshot isolation one that was put in order.
    weaker = _Schedule(known, snapshots=True)
    with suppress(Undecided):
        if level == Level.SERIALIZABLE and not weaker.order():
            level, schedule = Level.SNAPSHOT_ISOLATION, weaker
            weaker = _Schedule(known, snapshots=True)
    found = _cycles_with(known, map(weaker.oriented, schedule.forced), level)
    if not found:
        found = _cycles_with(known, weaker.neighbours(), level)
    example = known.explain(max(found, key=attrgetter("level")))
    remark = "The reads leave the order of the writes open, but every other order has a forbidden cycle too."
    return [example._replace(explanation=(*example.explanation, remark))]


def _contested_keys(known: Dependencies, *, snapshots: bool) -> list[str]:
    """The keys whose order of versions matters."""
    # Versions without readers fit into any serial order, but under snapshot isolation their writers may not overlap.
    return [
        key for key, readers in known.unordered.items() if len(readers) > 1 and (snapshots or any(readers.values()))
    ]


def _cycles_with(known: Dependencies, pairs: Iterable[Pair], level: Level) -> list[Cycle]:
    """Add the edges of these orders of versions to the graph, and find the cycles that ``level`` forbids."""
    for key, earlier, later in pairs:
        known.graph.add(earlier, later, WW, key)
        for reader in known.unordered[key][earlier]:
            known.graph.add(reader, later, RW, key)
    return cycles(known.graph, level)


class _Schedule:
    def __init__(self, known: Dependencies, *, snapshots: bool) -> None:
        self.known = known
        self.keys = _contested_keys(known, snapshots=snapshots)
        self.graph = SnapshotGraph(known.graph) if snapshots else known.graph
        self.width = 2 if snapshots else 1
        """The nodes of a transaction. It reads at the first and commits at the last."""
        self.time = self._first_schedule()
        self.added: dict[int, list[tuple[int, Guesses]]] = {}
        self.guesses: list[Pair] = []
        self.retracted: set[int] = set()
        self.forced: list[Pair] = []
        self.moved: set[int] = set()
        """Transactions whose keys must be looked at again."""
        self.visits = 0

    def order(self) -> bool:
        """Separate overlapping versions until there are none; return False if that is impossible."""
        todo, wanted = dict.fromkeys(reversed(self.keys)), set(self.keys)
        while todo:
            if not all(map(self._decide, self._overlaps(todo.popitem()[0]))):
                return False
            while self.moved:
                steps = self.known.steps_of(self.known.txns[self.moved.pop()])
                todo |= {key: None for _, key, _ in steps if key in wanted}
        return True

    def oriented(self, pair: Pair) -> Pair:
        """The two writers in the order of this schedule."""
        if self._commit_time(pair.earlier) > self._commit_time(pair.later):
            return pair.reversed()
        return pair

    def neighbours(self) -> Iterator[Pair]:
        """The whole order of versions in this schedule."""
        for key in self.keys:
            for earlier, later in pairwise(sorted(self.known.unordered[key], key=self._commit_time)):
                yield Pair(key, earlier, later)

    def _commit_time(self, writer: int) -> int:
        return self.time[(writer + 1) * self.width - 1]

    def _first_schedule(self) -> list[int]:
        """Sort the nodes topologically: writers by when they are known to have committed, all else at once."""
        txns, nodes = self.known.txns, range(len(self.graph.rank))
        due: dict[int, int] = {}
        for versions in self.known.unordered.values():
            for writer, readers in versions.items():
                due[writer] = min([due.get(writer, txns[writer].ended_ns), *(txns[r].ended_ns for r in readers)])
        waiting, time = [0] * len(nodes), [0] * len(nodes)
        for node in nodes:
            for target, _, _ in self.graph.edges(node):
                waiting[target] += 1
        ready = sorted((due.get(node // self.width, -NEVER_NS), node) for node in nodes if not waiting[node])
        for place in nodes:
            _, node = heappop(ready)
            time[node] = place * _GAP
            for target, _, _ in self.graph.edges(node):
                waiting[target] -= 1
                if not waiting[target]:
                    heappush(ready, (due.get(target // self.width, -NEVER_NS), target))
        return time

    def _overlaps(self, key: str) -> Iterator[Pair]:
        time, versions = self.time, self.known.unordered[key]
        self.visits += len(versions)
        for earlier, later in pairwise(sorted(versions, key=self._commit_time)):
            for source, target in self._edges(key, earlier, later):
                if time[source] >= time[target]:
                    yield Pair(key, earlier, later)
                    break

    def _edges(self, key: str, earlier: int, later: int) -> Iterator[tuple[int, int]]:
        width = self.width
        yield (earlier + 1) * width - 1, later * width
        for reader in self.known.unordered[key][earlier]:
            if reader != later:
                yield reader * width, (later + 1) * width - 1

    def _displacement(self, pair: Pair) -> int:
        return max(self.time[source] - self.time[target] for source, target in self._edges(*pair))

    def _decide(self, pair: Pair) -> bool:
        if self.visits > VISITS_MAX:
            raise GaveUp("the search for the order of the writes gave up; lists, with a final read, reveal it")
        guess = len(self.guesses)
        self.guesses.append(min(pair, pair.reversed(), key=self._displacement))
        self.moved.add(pair.later)
        conflict = self._impose(self.guesses[guess], frozenset({guess}))
        while conflict:
            latest = max(conflict)
            self.retracted.add(latest)
            conflict = self._impose(self.guesses[latest].reversed(), conflict - {latest})
        return conflict is None

    def _impose(self, pair: Pair, guesses: Guesses) -> Guesses | None:
        """Add the edges of a pair. If one would close a cycle, return the guesses behind that cycle."""
        if not guesses:
            self.forced.append(pair)
        for source, target in self._edges(*pair):
            if self.time[source] >= self.time[target] and (conflict := self._delay(target, source)) is not None:
                return conflict | guesses
            self.added.setdefault(source, []).append((target, guesses))
        return None

    def _delay(self, start: int, after: int) -> Guesses | None:
        """Move ``start`` and what depends on it behind ``after``, or return the guesses by which that depends on it."""
        time, certain = self.time, Guesses()
        moved, reasons = {start: time[after] + 1}, {start: certain}
        queue = [(time[start], start)]
        while queue:
            _, node = heappop(queue)
            if node == after:
                return reasons[node]
            edges = [(edge[0], certain) for edge in self.graph.edges(node)] + self.added.get(node, [])
            self.visits += len(edges)
            for target, guesses in edges:
                if time[target] <= moved[node] and self.retracted.isdisjoint(guesses):
                    if target not in moved:
                        heappush(queue, (time[target], target))
                    reason = reasons[node] | guesses
                    reasons[target] = min(reasons.get(target, reason), reason, key=len)
                    moved[target] = max(moved.get(target, 0), moved[node] + 1)
        for node, later in moved.items():
            time[node] = later
            if node < self.graph.transactions:
                self.moved.add(node // self.width)
        return None
