"""The base for inferring dependencies between transactions from their reads, shared by list and register histories.

A transaction without an answer counts as committed once one of its writes was read. From then on its conditions are
reads, and its other writes are owed, like those of an acknowledged one.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from typing import Any

from blackstart.history import Anomaly, Call, Level
from reports.judges.checkers.isolation.graph import PROCESS, RT, RW, WR, WW, Cycle, Graph
from reports.rundir.history import Operation

Transaction = Operation | Call
Step = Sequence[Any]
"""A step of a transaction: ``[kind, key, value]``, see :mod:`reports.rundir.history`."""
StepsOf = Callable[[Any], Sequence[Step]]

_REASONS = {
    WW: "{1} wrote a later version of key {2}",
    WR: "{1} read its write to key {2}",
    RW: "it read key {2} and did not see the write of {1}",
    PROCESS: "the same process ran them in that order",
    RT: "it ended before {1} began",
}


class Dependencies(ABC):
    """The dependency graph of transactions, and the anomalies that need no cycle.

    ``steps_of`` is called again rather than its result kept, since the lists that were read are far larger than all
    else. ``requested`` is a cheaper form of it that may leave them out.
    """

    def __init__(self, txns: Sequence[Transaction], steps_of: StepsOf, requested: StepsOf | None = None) -> None:
        self.txns, self.steps_of = txns, steps_of
        self.graph = Graph(len(txns))
        self.anomalies: list[Anomaly] = []
        self.lost_updates: list[Anomaly] = []
        """Kept apart, since each also shows as a cycle."""
        self.repeating: set[str] = set()
        """Keys to which a value is written twice. They add no edges."""
        self.unordered: dict[str, Mapping[int, Sequence[int]]] = {}
        """By key, the writers whose order the reads leave open, each with its readers."""
        self.committed = [txn.outcome == "ok" for txn in txns]
        self._updaters: dict[tuple[str, Hashable], int] = {}
        for number, txn in enumerate(txns):
            self._note_writes(number, (requested or steps_of)(txn))
        todo = [number for number, committed in enumerate(self.committed) if committed]
        for number in todo:  # it grows by the unanswered transactions that turn out to have committed
            for writer in self._note_reads(number, steps_of(txns[number])):
                if not self.committed[writer]:
                    self.committed[writer] = True
                    todo.append(writer)
        for key in self.keys:
            if key not in self.repeating:
                self._add_edges(key)

    @property
    @abstractmethod
    def keys(self) -> Collection[str]: ...

    @abstractmethod
    def apply(self, state: Any, step: Step) -> tuple[bool, Hashable]:
        """Whether a step is possible when its key holds ``state``, at first None, and what the key holds then."""

    @abstractmethod
    def _note_writes(self, number: int, steps: Sequence[Step]) -> None: ...

    @abstractmethod
    def _note_reads(self, number: int, steps: Sequence[Step]) -> Iterator[int]:
        """Record the reads of a committed transaction; yield the writers that they prove committed."""

    @abstractmethod
    def _add_edges(self, key: str) -> None: ...

    def spans(self) -> dict[int, tuple[int, int]]:
        """When each committed transaction was invoked and when it ended."""
        return {n: (txn.invoked_ns, txn.ended_ns) for n, txn in enumerate(self.txns) if self.committed[n]}

    def explain(self, cycle: Cycle) -> Anomaly:
        """Draw a cycle as in ``a#1 -wr k3-> b#2 -rw k4-> a#1``, and give a sentence for each of its edges."""
        drawing, sentences = self.txns[cycle.steps[0].source].name, []
        for source, target, kind, key in cycle.steps:
            names = self.txns[source].name, self.txns[target].name
            drawing += f" -{kind}{f' {key}' if key else ''}-> {names[1]}"
            sentences.append(("{0} comes before {1}, because " + _REASONS[kind] + ".").format(*names, key))
        involved, edges = tuple(step.source for step in cycle.steps), tuple(step.kind for step in cycle.steps)
        return Anomaly(cycle.anomaly, drawing, involved, cycle.level, tuple(sentences), edges)

    def _note_update(self, number: int, key: str, version: Hashable) -> None:
        """Record that a transaction read a version of a key and then wrote to that key."""
        other = self._updaters.setdefault((key, version), number)
        if other != number and key not in self.repeating:
            names = f"{self.txns[other].name} and {self.txns[number].name}"
            what = f"{names} read the same version of key {key}, and both wrote to it"
            why = ("Neither saw the other's write, so a new value computed from the read would lose one of them.",)
            self.lost_updates.append(Anomaly("lost-update", what, (other, number), Level.SNAPSHOT_ISOLATION, why))

    def _report(self, kind: str, what: str, *txns: int) -> None:
        self.anomalies.append(Anomaly(kind, what, txns))

    def _report_unrepeatable(self, reader: int, key: str, *writers: int) -> None:
        what = f"{self.txns[reader].name} read two versions of key {key}, which only read committed allows"
        self.anomalies.append(Anomaly("internal", what, (reader, *writers), Level.SNAPSHOT_ISOLATION))

    def _report_unwritten(self, reader: int, key: str, value: Hashable, aborted: int | None) -> None:
        what = f"{self.txns[reader].name} read {value!r} in {key}"
        if aborted is None:
            self._report("phantom", f"{what}, which was never written", reader)
        else:
            self._report("G1a", f"{what}, by {self.txns[aborted].name}, which was cancelled", reader, aborted)
