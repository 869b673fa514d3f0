"""Durability: is every acknowledged write present at the end, or superseded by a later one?

The closing sweep reads every item strongly (``final``). An item has lost a write if either of these holds:

* **No order.** Its acknowledged writes, with any of the unanswered ones, fit no order that respects real time and the
  predecessors they reported, and that ends in the value of the closing read.
* **Rollback.** An operation that began after a write was acknowledged saw an older state, and the write never came
  back: every write that had begun by then and is seen from then on had taken effect before that one began. (A write has
  taken effect once it has ended, or its value, if no other write has the same, was seen.) This finds a loss that later
  writes have covered.

That asks less than linearizability: a read may be stale as long as what it missed is seen again. Where writes do not
report their predecessors or were not answered, the number of lost writes is a lower bound.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from heapq import heappop, heappush
from operator import attrgetter
from typing import NamedTuple

import msgspec

from reports.checkers.chains import Sorted, resolve_unknown, sort_operations
from reports.checkers.evidence import History, Item, conclude, describe, finding, item_text
from reports.checkers.linearizability import Judge, gave_up_on, judged_items
from reports.checkers.search import STEPS_MAX
from reports.phrases import counted, every
from reports.rundir import CheckResult, Finding
from reports.rundir.history import WRITES, Operation

NAME = "durability"

_invoked = attrgetter("invoked_ns")
_ended = attrgetter("ended_ns")


class Losses(NamedTuple):
    findings: list[Finding]
    """One for each lost write."""
    examined: int
    doubt: str


def check(history: History, steps_max: int = STEPS_MAX) -> CheckResult:
    """Check that every acknowledged write survived or was overwritten; ``steps_max`` bounds the search per item."""
    return result_of(find_losses(history, steps_max), history)


def find_losses(history: History, steps_max: int = STEPS_MAX) -> Losses:
    findings: list[Finding] = []
    unread: list[Item] = []
    undecided: list[Item] = []
    judged, judge = 0, Judge(steps_max)
    for item, operations, result in judged_items(history, steps_max):
        acknowledged = [o for o in operations if o.outcome == "ok" and o.op in WRITES]
        if not acknowledged:
            continue
        final = next((o for o in reversed(operations) if o.op == "final" and o.outcome == "ok"), None)
        if final is None or final.invoked_ns < max(map(_ended, acknowledged)):
            unread.append(item)
            continue
        judged += len(acknowledged)
        if result.linearizable:
            continue
        found = _losses(operations, final, judge, history.start_ns)
        if found is None:
            undecided.append(item)
        findings += found or ()
    unsure = gave_up_on(undecided)
    if unread:
        items = counted(len(unread), "item has", "items have")
        unsure = f"{items} no strong read after the last acknowledged write, {'/'.join(unread[0])} first"
    return Losses(findings, judged, unsure)


def result_of(losses: Losses, history: History) -> CheckResult:
    findings, judged, unsure = losses
    return conclude(
        NAME,
        history,
        judged,
        findings,
        unsure=unsure,
        fine=every(judged, "acknowledged write is", "acknowledged writes are") + " present or superseded",
        bad=lambda n: f"{counted(n, 'acknowledged write was', 'acknowledged writes were')} lost: {findings[0]['what']}",
    )


def _losses(operations: list[Operation], final: Operation, judge: Judge, start_ns: int) -> list[Finding] | None:
    """Findings for the acknowledged writes that one item lost; None if the search gave up."""
    writes = [_unconditional(o) for o in operations if o.op in WRITES and o.outcome != "fail"]
    lost = list(_rolled_back(writes, [o for o in operations if o.observes and o.op != "eget"]))
    into = sort_operations([*writes, final])
    if not into.repeats:
        lost += _off_the_chain(into, final)
    if not lost:
        result = judge([*writes, final])
        if not result.contradictions:
            return None if result.gave_up else []
        what, stuck, related = result.contradictions[0]
        # Some write is lost, and unanswered ones hide which: the likeliest is the last that nothing is known to follow.
        accounted = {None, final.observed, *into.successor}
        ends = [o for o in writes if o.outcome == "ok" and o.value not in accounted]
        lost = [] if into.repeats else [o for o in ends if o.invoked_ns <= stuck.ended_ns][-1:]
        if not lost:
            what = f"no order of the item's writes ends in {item_text(final.observed)}: {what}"
            return [finding(what, stuck, start_ns, related)]
    unique = {operation.name: operation for operation in lost}
    return [_explain(operation, final, start_ns) for operation in sorted(unique.values(), key=_invoked)]


def _unconditional(write: Operation) -> Operation:
    """Strip the condition from a write that reports what it replaced: ignoring a condition is not data loss."""
    return msgspec.structs.replace(write, expect=None) if write.expect is not None and write.observes else write


def _rolled_back(writes: Sequence[Operation], observations: list[Operation]) -> Iterator[Operation]:
    """Yield the acknowledged writes that were lost because the item reverted to an older value."""
    observations.sort(key=_ended)
    last_seen = {observation.observed: observation.ended_ns for observation in observations}
    first_seen = {observation.observed: observation.ended_ns for observation in reversed(observations)}
    writers = Counter(write.value for write in writes)

    def effective_by(write: Operation) -> int:
        if write.value is None or writers[write.value] > 1:
            return write.ended_ns
        return min(write.ended_ns, max(write.invoked_ns, first_seen[write.value]))

    to_begin = sorted((write for write in writes if write.value in last_seen), key=_invoked, reverse=True)
    to_end = sorted((write for write in writes if write.outcome == "ok"), key=_ended, reverse=True)
    seen_again: list[tuple[int, int]] = []  # a heap of (-effective_by, when the value was last seen)
    acknowledged: list[tuple[int, int, Operation]] = []  # a heap, the latest invocation first
    now = None
    for observation in observations:
        if now is not None and observation.invoked_ns <= now:
            continue  # it spans an earlier observation, which proves at least as much
        now = observation.invoked_ns
        while to_begin and to_begin[-1].invoked_ns <= observation.ended_ns:
            write = to_begin.pop()
            heappush(seen_again, (-effective_by(write), last_seen[write.value]))
        while seen_again and seen_again[0][1] < now:
            heappop(seen_again)
        while to_end and to_end[-1].ended_ns < now:
            write = to_end.pop()
            heappush(acknowledged, (-write.invoked_ns, len(to_end), write))
        while acknowledged and (not seen_again or acknowledged[0][2].invoked_ns > -seen_again[0][0]):
            yield heappop(acknowledged)[2]


def _off_the_chain(into: Sorted, final: Operation) -> Iterator[Operation]:
    """Yield acknowledged writes missing from the value chain that leads to the final read. Values must be unique.

    Of several writes that replaced one value only one stands: that which leads to the closing read, or else to the
    latest write. None stands that replaced the closing read's own value.
    """
    floating, optional = resolve_unknown(into)
    children = {value: [first, *into.forks.get(value, ())] for value, first in into.successor.items()}
    parent = {id(write): value for value, writes in children.items() for write in writes}
    heir: dict[str | None, Operation | None] = {final.observed: None}
    latest_first = sorted((write for writes in children.values() for write in writes), key=_invoked, reverse=True)
    for write in (into.writers.get(final.observed or ""), *latest_first):
        while write is not None and id(write) in parent and parent[id(write)] not in heir:
            heir[parent[id(write)]] = write
            write = into.writers.get(parent[id(write)])
    cut = [write for value, writes in children.items() for write in writes if write is not heir[value]]
    if not floating and not optional:  # nothing can have replaced a value without saying so
        cut += [write for value, write in into.writers.items() if value not in heir]
    while cut:
        write = cut.pop()
        if write.outcome == "ok":
            yield write
        if write.value is not None:
            cut += children.pop(write.value, ())


def _explain(operation: Operation, final: Operation, start_ns: int) -> Finding:
    what = (
        f"{describe(operation)} was acknowledged and is gone: the item went on without it and ends as "
        f"{item_text(final.observed)}"
    )
    if operation.value is None and operation.observes and operation.observed is not None:
        removed = item_text(operation.observed)
        what = f"{describe(operation)} was acknowledged, and the item it removed is back: {removed}"
        if final.observed != operation.observed:
            what = (
                f"{describe(operation)} was acknowledged and is gone: the item it removed, {removed}, was there "
                f"afterwards; it ends as {item_text(final.observed)}"
            )
    return finding(what, operation, start_ns, (final,))
