"""Cycles of dependencies between transactions, and the anomaly that each proves [Adya; Elle].

Nodes are numbers, edges have kinds: ``ww`` (the other overwrote it), ``wr`` (the other read it), ``rw`` (the other
overwrote what it had read), ``rt`` (it ended before the other began). Serial executions have no cycle. What a cycle is
made of names the anomaly: only ``ww`` is G0; ``ww`` and ``wr`` G1c; with one ``rw`` G-single; with more G2. A cycle
that needs an ``rt`` edge is called the same with ``-realtime``: the history may be serializable, but not in the order
that clients saw.

Every strongly connected component is reported. Only the choice of the cycle that illustrates it has a budget.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

WW, WR, RW, RT = "ww", "wr", "rw", "rt"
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
    anomaly: str
    steps: tuple[CycleEdge, ...]


class Graph:
    """A dependency graph of transactions, numbered in order of invocation. Junction nodes stand for all edges from one
    set of transactions to another, so that the graph stays linear in size."""

    def __init__(self, transactions: int) -> None:
        self.transactions = transactions
        self.out: list[list[tuple[int, str, str]]] = [[] for _ in range(transactions)]
        self.rank = list(range(transactions))
        """For each node, about the earliest transaction that it stands for."""

    def add(self, source: int, target: int, kind: str, about: str = "") -> None:
        if source != target:
            self.out[source].append((target, kind, about))

    def junction(self, targets: Sequence[int]) -> int:
        """Add an auxiliary node with edges to all ``targets`` and return its number."""
        self.out.append([(target, _ONWARD, "") for target in targets])
        self.rank.append(min(self.rank[target] for target in targets))
        return len(self.out) - 1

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
            work = [(root, len(stack), iter(self.out[root]))]
            while work:
                node, depth, edges = work[-1]
                for target, kind, _ in edges:
                    reached = low.get(target, done) if kind in kinds else done
                    if not reached:
                        stack.append(target)
                        low[target] = len(stack)
                        work.append((target, len(stack), iter(self.out[target])))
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
            for target, kind, about in self.out[node]:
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


def cycles(graph: Graph) -> list[Cycle]:
    """Find the most severe dependency cycle of each strongly connected component; use real time only if needed."""
    everything = list(graph.components(range(len(graph.out)), {_ONWARD, WW, WR, RW, RT}))
    timeless = [part for nodes in everything for part in graph.components(nodes, {_ONWARD, WW, WR, RW})]
    also, suffix = ({_ONWARD}, "") if timeless else ({_ONWARD, RT}, "-realtime")
    found = (_gravest(graph, component, also) for component in timeless or everything)
    return [Cycle(anomaly + suffix, tuple(steps)) for anomaly, steps in found]


def _gravest(graph: Graph, component: set[int], also: set[str]) -> tuple[str, list[CycleEdge]]:
    for anomaly, kinds in (("G0", {WW} | also), ("G1c", {WW, WR} | also)):
        for part in graph.components(component, kinds):
            return anomaly, _short_cycle(graph, part, kinds, kinds)
    # Every G-single is a G2 by Adya's definition, so the name is true even if this search misses one.
    if steps := _short_cycle(graph, component, {RW}, {WW, WR} | also):
        return "G-single", steps
    return "G2", _short_cycle(graph, component, {RW}, {WW, WR, RW} | also)


def _short_cycle(graph: Graph, nodes: set[int], first: Collection[str], kinds: Collection[str]) -> list[CycleEdge]:
    """A short cycle that begins with an edge of a kind in ``first`` and returns over ``kinds``; empty if none is found.

    The edges that lead furthest back in time are tried first: every cycle has one, and a valid history few.
    """
    edges: Iterable[tuple[int, int, int, str, str]] = (
        (graph.rank[target] - source, source, target, kind, about)
        for source in nodes
        if source < graph.transactions
        for target, kind, about in graph.out[source]
        if kind in first and target in nodes
    )
    best: list[CycleEdge] = []
    budget = _VISITS_MIN + _VISITS_A_NODE * len(nodes)
    for edge in sorted(edges):
        steps, visits = graph.close(CycleEdge(*edge[1:]), kinds, nodes)
        if steps and (not best or len(steps) < len(best)):
            best = steps
        budget -= visits
        if budget < 0 or len(best) == 2:
            break
    return best
