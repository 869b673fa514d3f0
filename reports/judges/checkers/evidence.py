"""Groups a run's recorded operations by item for the checkers, and builds their findings and results.

An item is a (table, key) pair; strong consistency is per item, so items are judged one by one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, NamedTuple

from blackstart.history import NEVER_NS
from reports.judges.violations import by_time, times_of
from reports.rundir import (
    CheckResult,
    Finding,
    Operation,
    PlannedFault,
    Problem,
    RunDir,
    read_events,
    read_history,
)
from reports.rundir.events import events_of
from reports.rundir.history import REQUEST, TRANSACTIONS
from reports.rundir.vocabulary.game_days import FaultEvent, RunEvent

FINDINGS_MAX = 20
"""How many findings a result carries; ``found`` counts all."""

Item = tuple[str, str]
"""Table and key."""


@dataclass(slots=True)
class History:
    """All operations of a run, by time of invocation, and the damage met while reading them.

    ``start_ns`` is the boot-clock time from which findings count their seconds.
    """

    operations: Sequence[Operation]
    problems: Sequence[Problem] = ()
    start_ns: int = 0
    cache: dict[Item, Any] = field(default_factory=dict, repr=False)
    """What checkers worked out about an item and share with each other (:func:`linearizability.judged_items`)."""
    _by_item: dict[Item, list[Operation]] | None = field(default=None, repr=False)

    @classmethod
    def read(cls, directory: Path, start_ns: int = 0) -> History:
        """Read all history files below ``directory``. Raises :class:`OSError`."""
        operations, problems = read_history(directory)
        return cls(operations, problems, start_ns)

    @property
    def by_item(self) -> dict[Item, list[Operation]]:
        """Operations on each item in order of invocation, items in order of their first operation. Transactions, which
        are about several items, are not among them, nor a locustfile's requests, whose items are not known."""
        if self._by_item is None:
            groups: dict[Item, list[Operation]] = {}
            for operation in self.operations:
                if operation.op in TRANSACTIONS or operation.op == REQUEST:
                    continue
                item = (operation.table, operation.key)
                group = groups.get(item)
                if group is None:
                    groups[item] = [operation]
                else:
                    group.append(operation)
            self._by_item = groups
        return self._by_item

    @property
    def complete(self) -> bool:
        """Whether there is a history and all of it was read: only then does it show that something was never sent."""
        return bool(self.operations) and not self.problems

    def damage(self) -> str:
        """A sentence about unreadable history, empty if all was read."""
        if not self.problems:
            return ""
        more = f" and {len(self.problems) - 1} more" if len(self.problems) > 1 else ""
        return f"part of the history cannot be read ({self.problems[0]}{more})"


class Check(NamedTuple):
    """The definition of one checker, such as durability: its function that judges a run, and how reports show it."""

    run: Callable[[RunDir, History], CheckResult]
    title: str
    meaning: str = ""
    failure: str = ""
    """The clause for a verdict's first sentence if it fails."""
    proof: str = ""
    """The same if it passes. Only a check of what clients wrote and read has one."""
    validates: str = ""
    """Makes it a part of logical validation, and names one of the things that it looks at: ``acknowledged write``."""
    scrubs: str = ""
    """The same for the scrub: ``replica``."""


def faults_with_evidence(run: RunDir) -> list[PlannedFault]:
    """The planned faults that must have left evidence: not those that were left out, nor those that were never
    injected because the run was cut short or their moment did not come."""
    events, _ = read_events(run.events)
    states = {(event.get("name"), event.get("state")) for event in events_of(FaultEvent, events)}
    cut_short = any(event.get("ended", "completed") != "completed" for event in events_of(RunEvent, events))
    faults = []
    for fault in run.read_plan().faults:
        if (fault.name, "skipped") in states:
            continue
        is_given_up = cut_short or (fault.name, "not-confirmed") in states
        if is_given_up and (fault.name, "injected") not in states:
            continue
        faults.append(fault)
    return faults


def seconds(ns: int, start_ns: int) -> float | None:
    """Convert a timestamp in nanoseconds to seconds since the run began; None for :data:`NEVER_NS`."""
    return None if ns == NEVER_NS else round((ns - start_ns) / 1e9, 6)


WORDS = {
    "cput": "conditional put",
    "get": "strong get",
    "eget": "eventual get",
    "final": "closing read",
    "twrite": "transactional write",
    "tread": "transactional read",
    "txn": "transaction",
    "rtxn": "read-only transaction",
}
"""Display names of the operations that the history abbreviates."""


def describe(operation: Operation) -> str:
    """An operation in a few words: ``conditional put a-1#17 of 'a-1.9'``."""
    word = WORDS.get(operation.op, operation.op)
    if operation.is_write and operation.value is not None:
        return f"{word} {operation.name} of {operation.value!r}"
    return f"{word} {operation.name}"


def item_text(value: str | None) -> str:
    """Format an item's value for a message: its ``repr``, or "no item"."""
    return "no item" if value is None else repr(value)


def finding(what: str, operation: Operation, start_ns: int, related: Iterable[Operation | None] = ()) -> Finding:
    """Build a finding from the message ``what`` and the details of ``operation`` and any related operations."""
    entry = {"what": what, **facts(operation, start_ns)}
    others = [facts(other, start_ns) for other in related if other is not None and other is not operation]
    if others:
        entry["related"] = others
    return entry


def facts(operation: Operation, start_ns: int) -> Finding:
    """An operation as a JSON object."""
    entry: Finding = {
        "operation": operation.name,
        "op": operation.op,
        "table": operation.table,
        "key": operation.key,
        "outcome": operation.outcome,
        "writer": operation.writer,
        "az": operation.az,
        "invoked_s": seconds(operation.invoked_ns, start_ns),
        "ended_s": seconds(operation.ended_ns, start_ns),
    }
    if operation.value is not None:
        entry["value"] = operation.value
    if operation.observes:
        entry["observed"] = operation.observed
    return entry


NOTHING_TO_CHECK = "there was nothing to check"


def conclude(
    name: str,
    history: History,
    looked_at: int,
    findings: list[Finding],
    *,
    unsure: str,
    fine: str,
    bad: Callable[[int], str],
) -> CheckResult:
    """Build a check's result: failed if there are findings, else ok, unless doubt (``unsure``) leaves it unknown.

    So does damage to the history, even with findings: what nobody seems to have written may be written in the part
    that cannot be read. The findings stay, for a person to judge.
    """
    doubt = unsure
    if not doubt and not looked_at:
        doubt = NOTHING_TO_CHECK
    if why := history.damage():
        if findings:
            why += f"; without that part: {bad(len(findings))}"
        return result_with(name, "unknown", why, looked_at, findings)
    if findings:
        why = bad(len(findings))
        if doubt:
            why += f"; besides, {doubt}"
        return result_with(name, "failed", why, looked_at, findings)
    if doubt:
        return result_with(name, "unknown", doubt, looked_at)
    return result_with(name, "ok", fine, looked_at)


def result_with(
    name: str, result: Literal["ok", "failed", "unknown"], why: str, looked_at: int, findings: Sequence[Finding] = ()
) -> CheckResult:
    """A check's result, which counts all findings and carries the first of them, and the earliest."""
    carried = list(findings[:FINDINGS_MAX])
    earliest = by_time(name, findings)[:1]
    if earliest and earliest[0] not in carried:
        carried[-1:] = earliest
    return CheckResult(
        name=name,
        result=result,
        why=why,
        looked_at=looked_at,
        findings=carried,
        found=len(findings),
        found_at=times_of(name, findings),
    )
