"""Finds cycles of dependencies between transactions, and names the isolation anomaly that each proves [Adya; Elle].

Nodes are numbers, edges have kinds: ``ww`` (the other overwrote it), ``wr`` (the other read it), ``rw`` (the other
overwrote what it had read), ``process`` (the same client ran the other later), ``rt`` (it ended before the other
began). Serial executions have no cycle. What a cycle is made of names the anomaly: only ``ww`` is G0; ``ww`` and ``wr``
G1c; with one ``rw`` G-single; with more, of which none follows another, G-nonadjacent; any other G2-item. A cycle that
needs one of the last two kinds is called the same with ``-process`` or ``-realtime``: the history may be serializable,
but not in the order that clients saw.

Whether a level is violated is decided by strongly connected components. Only the choice of the cycle has a budget.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import islice, pairwise
from typing import NamedTuple

from blackstart.history import Level

WW, WR, RW, PROCESS, RT = "ww", "wr", "rw", "process", "rt"
_ONWARD = ""
"""The kind of the edges that leave a junction: they continue the edge that entered it."""

_VISITS_A_NODE = 4
_VISITS_MIN = 2_000
"""The search for a shorter cycle in a component ends after so many visits of nodes."""


class CycleEdge(NamedTuple):
    """An edge of a transaction dependency cycle: source, target, kind, and the key (empty for a real-time edge)."""

    source: int
    target: int
    kind: str
    about: str


class Cycle(NamedTuple):
    """A cycle of dependencies between transactions, which proves an isolation anomaly."""

    steps: tuple[CycleEdge, ...]

    @property
    def level(self) -> Level:
        """The weakest level that forbids the cycle."""
        kinds = [step.kind for step in self.steps]
        if RW not in kinds:
            return Level.READ_COMMITTED
        if (RW, RW) in pairwise([*kinds, kinds[0]]):
            return Level.SERIALIZABLE
        return Level.SNAPSHOT_ISOLATION

    @property
    def anomaly(self) -> str:
        kinds = [step.kind for step in self.steps]
        if self.level == Level.SERIALIZABLE:
            name = "G2-item"
        elif kinds.count(RW) > 1:
            name = "G-nonadjacent"
        elif RW in kinds:
            name = "G-single"
        elif WR in kinds:
            name = "G1c"
        else:
            name = "G0"
        if RT in kinds:
            return f"{name}-realtime"
        if PROCESS in kinds:
            return f"{name}-process"
        return name


class Graph:
    """A dependency graph of transactions, numbered in order of invocation. Junction nodes stand for all edges from one
    set of transactions to another, so that the graph stays linear in size."""

    def __init__(self, transactions: int) -> None:
        self.transactions = transactions
        self.out: list[list[tuple[int, str, str]]] = [[] for _ in range(transactions)]
        self.rank = list(range(transactions))
        """For each node, about the earliest transaction that it stands for."""

    def edges(self, node: int) -> Sequence[tuple[int, str, str]]:
        """The target, kind and key of each edge that leaves a node."""
        return self.out[node]

    def add(self, source: int, target: int, kind: str, about: str = "") -> None:
        if source != target:
            self.out[source].append((target, kind, about))

    def junction(self, targets: Sequence[int]) -> int:
        """Add an auxiliary node with edges to all ``targets`` and return its number."""
        self.out.append([(target, _ONWARD, "") for target in targets])
        self.rank.append(min(self.rank[target] for target in targets))
        return len(self.out) - 1

    def add_anti_dependencies(self, readers: Sequence[int], writers: Collection[int], about: str) -> None:
        """Add ``rw`` edges from all readers of a version to the writers of later ones."""
        if not readers or not writers:
            return
        # A reader that is such a writer itself must not reach itself through a junction, so it serves as one.
        through = next((reader for reader in readers if reader in writers), None)
        if through is None:
            through = self.junction(list(writers))
        else:
            for writer in writers:
                self.add(through, writer, RW, about)
        for reader in readers:
            self.add(reader, through, RW, about)

    def add_real_time(self, spans: Mapping[int, tuple[int, int]]) -> None:
        """Add edges from each transaction to all that began after it ended. ``spans`` are (invoked, ended) by node."""
        to_begin = sorted(spans, key=lambda node: spans[node][0])
        later: list[int] = []  # the node that leads to all that began after the end at hand
        for node in sorted(spans, key=lambda node: spans[node][1], reverse=True):
            begun = []
            while to_begin and spans[to_begin[-1]][0] > spans[node][1]:
                begun.append(to_begin.pop())
            if begun:
                later = [self.junction(begun + later)]
            if later:
                self.add(node, later[0], RT)

    def components(self, nodes: Collection[int], kinds: Collection[str]) -> Iterator[set[int]]:
        """The strongly connected components of more than one node (Tarjan, without recursion)."""
        done = len(nodes) + 1
        low = dict.fromkeys(nodes, 0)  # 0: not visited yet
        stack: list[int] = []
        for root in nodes:
            if low[root]:
                continue
            stack.append(root)
            low[root] = len(stack)
            work = [(root, len(stack), iter(self.edges(root)))]
            while work:
                node, depth, edges = work[-1]
                for target, kind, _ in edges:
                    reached = low.get(target, done) if kind in kinds else done
                    if not reached:
                        stack.append(target)
                        low[target] = len(stack)
                        work.append((target, len(stack), iter(self.edges(target))))
                        break
                    if reached < low[node]:
                        low[node] = reached
                else:
                    work.pop()
                    if low[node] < depth:
                        low[work[-1][0]] = min(low[work[-1][0]], low[node])
                        continue
                    members = stack[depth - 1 :]
                    del stack[depth - 1 :]
                    for member in members:
                        low[member] = done
                    if len(members) > 1:
                        yield set(members)

    def close(self, first: CycleEdge, kinds: Collection[str], within: set[int]) -> tuple[list[CycleEdge], int]:
        """Find the shortest cycle that begins with edge ``first``; return it (empty if none) and the visit count."""
        came = {first.target: first}
        queue = deque([first.target])
        while queue and first.source not in came:
            node = queue.popleft()
            for target, kind, about in self.edges(node):
                if kind in kinds and target in within and target not in came:
                    came[target] = CycleEdge(node, target, kind, about)
                    if target < self.transactions:
                        queue.append(target)
                    else:
                        queue.appendleft(target)
        steps: list[CycleEdge] = []
        node = target = first.source
        while node in came and (node != first.source or not steps):
            edge = came[node]
            node = edge.source
            if edge.kind != _ONWARD:
                steps.append(edge._replace(target=target))
                target = node
        return steps[::-1], len(came)


class SnapshotGraph(Graph):
    """A view of a graph in which transaction n takes its snapshot at node 2n and commits at node 2n + 1.

    An ``rw`` edge leads from a snapshot to a commit, any other from a commit to a snapshot. So no ``rw`` edge can
    follow another, and the cycles are those that snapshot isolation forbids (Cerone and Gotsman, 2016).
    """

    def __init__(self, graph: Graph) -> None:
        self.transactions = 2 * graph.transactions
        self.out = graph.out
        self.rank = [2 * rank for rank in graph.rank for _ in range(2)]

    def edges(self, node: int) -> Sequence[tuple[int, str, str]]:
        edges, commit = self.out[node // 2], node % 2
        if node >= self.transactions:
            return [(2 * target + commit, kind, about) for target, kind, about in edges]
        if commit:
            return [(2 * target, kind, about) for target, kind, about in edges if kind != RW]
        return [(node + 1, _ONWARD, "")] + [(2 * target + 1, RW, about) for target, kind, about in edges if kind == RW]


def cycles(graph: Graph, level: Level = Level.SERIALIZABLE, *, every_kind: bool = False) -> list[Cycle]:
    """Find cycles that ``level`` forbids: the most severe of each strongly connected component, or one of
    ``every_kind``. The order of processes, and then real time, is used only if there is no cycle without it."""
    everything = list(graph.components(range(len(graph.out)), {_ONWARD, WW, WR, RW, PROCESS, RT}))
    snapshots = SnapshotGraph(graph)
    present = {kind for nodes in everything for node in nodes for _, kind, _ in graph.edges(node)}
    also = {_ONWARD}
    found: list[Cycle] = []
    for order in (_ONWARD, *(kind for kind in (PROCESS, RT) if kind in present)):
        also.add(order)
        for nodes in everything:
            for component in graph.components(nodes, {WW, WR, RW} | also):
                examples = filter(None, _by_severity(graph, snapshots, component, also, level))
                found += (Cycle(tuple(steps)) for steps in islice(examples, None if every_kind else 1))
        if found:
            break
    return found


def _by_severity(
    graph: Graph, snapshots: SnapshotGraph, component: set[int], also: set[str], level: Level
) -> Iterator[list[CycleEdge]]:
    """Search a component for each kind of cycle in turn, from G0 to the last that ``level`` forbids."""
    writes, flow, anything = {WW} | also, {WW, WR} | also, {WW, WR, RW} | also
    for first, kinds in ((WW, writes), (WR, flow)):
        for part in graph.components(component, kinds):
            yield _short_cycle(graph, part, first, kinds)
    if level >= Level.SNAPSHOT_ISOLATION:
        for part in snapshots.components([2 * node + commit for node in component for commit in (0, 1)], anything):
            single = _short_cycle(graph, {node // 2 for node in part}, RW, flow)
            yield single or _of_transactions(_short_cycle(snapshots, part, RW, anything))
    if level == Level.SERIALIZABLE:
        yield _short_cycle(graph, component, RW, anything, lambda cycle: cycle.level == Level.SERIALIZABLE)


def _of_transactions(steps: list[CycleEdge]) -> list[CycleEdge]:
    """Convert a cycle of a :class:`SnapshotGraph`. If it passes a transaction twice, the part from that commit to
    that snapshot is a forbidden cycle by itself."""
    steps = [step._replace(source=step.source // 2, target=step.target // 2) for step in steps[1:] + steps[:1]]
    places: dict[int, int] = {}
    for place, step in enumerate(steps):
        if places.setdefault(step.source, place) != place:
            return steps[places[step.source] : place]
    return steps


def _short_cycle(
    graph: Graph, nodes: set[int], first: str, kinds: Collection[str], wanted: Callable[[Cycle], bool] = lambda _: True
) -> list[CycleEdge]:
    """A short cycle that begins with an edge of the kind ``first`` and returns over ``kinds``; empty if none is found.

    The edges that lead furthest back in time are tried first: every cycle has one, and a valid history few.
    """
    edges = []
    for source in nodes:
        if source >= graph.transactions:  # a junction
            continue
        for target, kind, about in graph.edges(source):
            if kind == first and target in nodes:
                edges.append((graph.rank[target] - source, CycleEdge(source, target, kind, about)))
    best: list[CycleEdge] = []
    budget = _VISITS_MIN + _VISITS_A_NODE * len(nodes)
    for _, edge in sorted(edges):
        steps, visits = graph.close(edge, kinds, nodes)
        if steps and (not best or len(steps) < len(best)) and wanted(Cycle(tuple(steps))):
            best = steps
        budget -= visits
        if budget < 0 or len(best) == 2:
            break
    return best
