"""Infers the dependencies between transactions from a history of writes to registers and reads of them [Elle].

A value names its writer, but not the version that it replaced. Only two things are certain: the initial version,
None, is the first, and a transaction's write follows the version that it read. The rest of the order is left to
:mod:`reports.judges.checkers.isolation.versions`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from reports.judges.checkers.isolation.dependencies import Dependencies, Step
from reports.judges.checkers.isolation.graph import WR


@dataclass(slots=True)
class RegisterHistory:
    """The transactions that wrote and read each value of one register."""

    writers: dict[Hashable, int] = field(default_factory=dict)
    """By value, of the transactions that may have committed."""
    aborted: dict[Hashable, int] = field(default_factory=dict)
    installed: dict[int, Hashable] = field(default_factory=dict)
    """The last value that each of the writers wrote."""
    readers: dict[Hashable, list[int]] = field(default_factory=dict)


class RegisterDependencies(Dependencies):
    """The dependencies of transactions that write and read registers."""

    @cached_property
    def keys(self) -> defaultdict[str, RegisterHistory]:
        return defaultdict(RegisterHistory)

    def apply(self, state: Hashable, step: Step) -> tuple[bool, Hashable]:
        kind, _, value = step
        return kind == "w" or value == state, value

    def _note_writes(self, number: int, steps: Sequence[Step]) -> None:
        for kind, key, value in steps:
            history = self.keys[key]
            if kind == "w" and self.txns[number].outcome == "fail":
                history.aborted[value] = number
            elif kind == "w":
                if history.writers.setdefault(value, number) != number or value is None:
                    self.repeating.add(key)
                history.installed[number] = value

    def _note_reads(self, number: int, steps: Sequence[Step]) -> Iterator[int]:
        own: dict[str, Hashable] = {}
        found: dict[str, Hashable] = {}
        for kind, key, value in steps:
            if kind == "w":
                if key in found and key not in own:
                    self._note_update(number, key, found[key])
                own[key] = value
            elif key not in own:
                if found.setdefault(key, value) != value:
                    self._report_unrepeatable(number, key)
                yield from self._note_read(number, key, value)
            elif own[key] != value:
                self._report("internal", f"{self.txns[number].name} read {key} without its own write", number)

    def _note_read(self, number: int, key: str, value: Hashable) -> Iterator[int]:
        history, reader = self.keys[key], self.txns[number]
        history.readers.setdefault(value, []).append(number)
        writer = history.writers.get(value)
        if writer is None and value is not None:
            self._report_unwritten(number, key, value, history.aborted.get(value))
        if writer is None or key in self.repeating:
            return
        if writer == number:
            self._report("internal", f"{reader.name} read its own later write to {key}", number)
        elif history.installed[writer] != value:
            what = f"{reader.name} read {key} between two writes of {self.txns[writer].name}"
            self._report("G1b", what, number, writer)
        yield writer

    def _add_edges(self, key: str) -> None:
        history = self.keys[key]
        versions = {w: history.readers.get(value, ()) for w, value in history.installed.items() if self.committed[w]}
        self.graph.add_anti_dependencies(history.readers.get(None, ()), versions, key)
        for writer, readers in versions.items():
            for reader in readers:
                self.graph.add(writer, reader, WR, key)
            self.graph.add_anti_dependencies(readers, [r for r in readers if r in versions and r != writer], key)
        self.unordered[key] = versions
