"""Searches for an order of each key's versions that adds no forbidden cycle to a dependency graph.

Of two writers of a key one comes first, and so must its readers. Choosing for all pairs is NP-complete (Papadimitriou,
1979), but few choices matter. Every node gets a time that agrees with the edges, and only a pair of versions that
overlap in this schedule is decided, by a guess. Each new edge remembers the guesses that it rests on. A cycle reverses
the latest of its guesses and keeps all unrelated ones (Ginsberg's dynamic backtracking, 1993); a cycle without any
proves that there is no order.
"""

from __future__ import annotations

from collections.abc import Iterator
from heapq import heappop, heappush
from itertools import pairwise
from typing import NamedTuple

from reports.checkers.anomaly import Anomaly, Level, Undecided
from reports.checkers.isolation.dependencies import Dependencies
from reports.checkers.isolation.graph import RW, WW, SnapshotGraph, cycles
from reports.rundir.history import NEVER_NS

VISITS_MAX = 5_000_000
_GAP = 1 << 20
"""Between two nodes of the first schedule, so that others can move in without displacing them."""

Guesses = frozenset[int]


class Pair(NamedTuple):
    """Two writers of a key."""

    key: str
    earlier: int
    later: int

    def reversed(self) -> Pair:
        return Pair(self.key, self.later, self.earlier)


def unavoidable_cycles(known: Dependencies, level: Level) -> list[Anomaly]:
    """Return an example if every order of versions violates ``level``, which the graph itself must not.
    The edges that show it are added to the graph. Raises :class:`Undecided`."""
    snapshots = level == Level.SNAPSHOT_ISOLATION
    # Versions without readers fit into any serial order, but under snapshot isolation their writers may not overlap.
    keys = [
        key for key, readers in known.unordered.items() if len(readers) > 1 and (snapshots or any(readers.values()))
    ]
    if level == Level.READ_COMMITTED or not keys:
        return []
    schedule = _Schedule(known, snapshots)
    if schedule.order(keys):
        return []
    for key, earlier, later in schedule.forced:
        known.graph.add(earlier, later, WW, key)
        for reader in known.unordered[key][earlier]:
            known.graph.add(reader, later, RW, key)
    example = known.explain(cycles(known.graph, level)[0])
    remark = "The reads leave the order of the writes open, but every other order has a forbidden cycle too."
    return [example._replace(explanation=(*example.explanation, remark))]


class _Schedule:
    def __init__(self, known: Dependencies, snapshots: bool) -> None:
        self.known = known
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

    def order(self, keys: list[str]) -> bool:
        """Separate overlapping versions until there are none; return False if that is impossible."""
        todo, wanted = dict.fromkeys(reversed(keys)), set(keys)
        while todo:
            if not all(map(self._decide, self._overlaps(todo.popitem()[0]))):
                return False
            while self.moved:
                steps = self.known.steps_of(self.known.txns[self.moved.pop()])
                todo |= {key: None for _, key, _ in steps if key in wanted}
        return True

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
        time, width, versions = self.time, self.width, self.known.unordered[key]
        self.visits += len(versions)
        for earlier, later in pairwise(sorted(versions, key=lambda writer: time[(writer + 1) * width - 1])):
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
            raise Undecided("the search for the order of the writes gave up; lists, with a final read, reveal it")
        guess = latest = len(self.guesses)
        self.guesses.append(min(pair, pair.reversed(), key=self._displacement))
        self.moved.add(pair.later)
        conflict = self._impose(self.guesses[guess], frozenset({guess}))
        while conflict:
            latest = max(conflict)
            self.retracted.add(latest)
            conflict = self._impose(self.guesses[latest].reversed(), conflict - {latest})
        if conflict is not None and latest == guess:
            self.forced[-1] = pair  # both orders close a cycle, and this is the more natural one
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
