"""Linearizability per item: did every strong operation take effect at one instant between its invocation and its end?

Judged are strong reads (``get``, ``final``), all writes, and refused conditions. Items are
independent of each other, so each is judged alone: its chain of values in :mod:`reports.judges.checkers.chains`, the
order of the pieces in :mod:`reports.judges.checkers.arrange`. An item starts out absent: a run's table is its own.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from blackstart._shared.phrases import counted, shortened
from reports.judges.checkers.access import Access, Terms
from reports.judges.checkers.arrange import Impossible, NeverEnded, arrange
from reports.judges.checkers.chains import Contradiction, deadlines_of, fragments_of, sort_operations
from reports.judges.checkers.evidence import Check, History, Item, conclude, finding
from reports.judges.checkers.search import STEPS_MAX, Exhausted, Stuck
from reports.rundir import CheckResult, Finding
from reports.rundir.history import JOURNEYS, NO_ITEM, Operation

NAME = "linearizability"
DYNAMODB = Terms()
EXHAUSTED_FULLY = 10
"""So many items get the whole search budget; when they have used it up, further ones get a fiftieth."""


class ItemResult(NamedTuple):
    """What contradicts linearizability on one item, and whether the search gave up."""

    contradictions: Sequence[Contradiction]
    gave_up: bool
    looked_at: int

    @property
    def linearizable(self) -> bool:
        return not self.contradictions and not self.gave_up


class Judge:
    """Checks items for linearizability one at a time, reducing the search budget once many have exhausted it."""

    def __init__(self, steps_max: int = STEPS_MAX, terms: Terms = DYNAMODB) -> None:
        self._terms = terms
        self._steps_max = steps_max
        self._exhausted = 0

    def __call__(self, operations: Sequence[Access]) -> ItemResult:
        into = sort_operations(operations, self._terms)
        deadlines = deadlines_of(into)
        fragments, contradictions = fragments_of(into, operations, deadlines)
        if contradictions or not fragments:
            return ItemResult(contradictions, False, into.looked_at)
        budget = self._steps_max
        if self._exhausted >= EXHAUSTED_FULLY:
            budget //= 50
        outcome = arrange(fragments, deadlines, budget)
        if outcome is None:
            return ItemResult((), False, into.looked_at)
        if isinstance(outcome, Exhausted):
            self._exhausted += 1
            return ItemResult((), True, into.looked_at)
        return ItemResult((_explain(outcome, deadlines, self._terms),), False, into.looked_at)


def judged_items(history: History, steps_max: int = STEPS_MAX) -> Iterator[tuple[Item, list[Operation], ItemResult]]:
    """Yield each item with its operations and linearizability result, which is cached for the durability check."""
    judge = Judge(steps_max)
    for item, operations in history.by_item.items():
        result = history.cache.get(item)
        if result is None:
            result = history.cache[item] = judge(operations)
        yield item, operations, result


def check(history: History, steps_max: int = STEPS_MAX) -> CheckResult:
    """Check that every item's history is linearizable; ``steps_max`` bounds the search for one item."""
    findings: list[Finding] = []
    undecided: list[Item] = []
    looked_at = 0
    keys_by_table: Counter[str] = Counter()
    for item, _, result in judged_items(history, steps_max):
        looked_at += result.looked_at
        keys_by_table[item[0]] += bool(result.looked_at)
        if result.gave_up:
            undecided.append(item)
        findings += [finding(c.what, c.operation, history.start_ns, c.related) for c in result.contradictions]
    return conclude(
        NAME,
        history,
        looked_at,
        findings,
        unsure=gave_up_on(undecided),
        fine=f"{counted(looked_at, 'operation is', 'operations are')} linearizable, on {_keys_of(+keys_by_table)}",
        bad=lambda n: f"{counted(n, 'linearizability violation')}: {findings[0]['what']}",
    )


def _keys_of(keys_by_table: Mapping[str, int]) -> str:
    """``200 keys of the table load and 735 keys of declared writes``."""
    parts = []
    for table, keys in keys_by_table.items():
        owner = "declared writes" if table == JOURNEYS else f"the table {table}"
        parts.append(f"{counted(keys, 'key')} of {owner}")
    return shortened(parts)


def gave_up_on(items: Sequence[Item]) -> str:
    """The message that the linearizability search gave up on these items; empty without items."""
    if not items:
        return ""
    return (
        f"the search gave up on {counted(len(items), 'item')}, {'/'.join(items[0])} first: too many writes are "
        "concurrent, unanswered or of equal values; use more keys, or a client that reports what a write replaced"
    )


def _explain(stuck: Impossible, deadlines: Mapping[str, Access], terms: Terms) -> Contradiction:
    describe = terms.describe
    if isinstance(stuck, Stuck) and stuck.state in deadlines:
        refusal = deadlines[stuck.state]
        what = f"no order explains that {describe(refusal)} was refused: in the best, {stuck.state!r} was still there"
        return Contradiction(what, refusal)
    if isinstance(stuck, Stuck):
        operation = stuck.step.ends_first
        what = (
            f"no order explains {describe(operation)}: {_saw(operation, terms)}; the best order ends before it, with "
            f"{terms.state(None if stuck.state == NO_ITEM else stuck.state)}"
        )
        return Contradiction(what, operation, (stuck.step.starts_last,))
    fragment, against = stuck
    if isinstance(stuck, NeverEnded):
        what = (
            f"{describe(fragment.head)} found {terms.absent}, although what {describe(against.head)} put there was "
            f"never removed"
        )
        return Contradiction(what, fragment.head, (against.head,))
    operation = fragment.ends_first
    what = (
        f"{describe(operation)}: {_saw(operation, terms)}, but the result of {describe(against.head)} was there both "
        f"before ({describe(against.ends_first)}) and after ({describe(against.starts_last)})"
    )
    return Contradiction(what, operation, (against.head, against.ends_first, against.starts_last))


def _saw(operation: Access, terms: Terms) -> str:
    if operation.observes:
        return f"it saw {terms.state(operation.observed)}"
    return "it was acknowledged" if operation.outcome == "ok" else "its answer never came"


CHECK = Check(
    lambda run, history: check(history),
    title="Strongly consistent operations are linearizable",
    meaning=(
        "For each item there is an order of all strong operations, consistent with real time, that explains every "
        "answer."
    ),
    failure="reads or writes gave wrong answers",
    proof="no strong read was wrong",
    validates="strongly consistent operation",
)
