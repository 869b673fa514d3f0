"""Durability: is every acknowledged write present at the end, or superseded by a later one?

The final reads fetch every item strongly (``final``). An item has **lost** a write if its acknowledged writes, with
any of the unanswered ones, fit no order that respects real time and the predecessors they reported, and that ends in
the value of the final read. What other reads miss proves no loss: a replica that lags misses it too.

They can cast doubt, though. A write is **missed** if a read that began after its acknowledgement saw an older state,
and nothing shows that it was still there: neither it nor a later write that had taken effect by then is seen again. (A
write has taken effect once it has ended, or its value, if no other write has the same, was seen.) Then the read was
stale, or the write was lost and a later one covers the loss. The result is unknown, and linearizability fails.

Where writes do not report their predecessors or were not answered, the number of lost writes is a lower bound.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from heapq import heappop, heappush
from itertools import accumulate
from operator import attrgetter
from typing import NamedTuple, cast

import msgspec

from blackstart._shared.phrases import counted, every
from blackstart.history import NEVER_NS
from reports.judges.checkers.access import Access, Terms
from reports.judges.checkers.chains import Sorted, resolve_unknown, sort_operations
from reports.judges.checkers.evidence import History, Item, conclude, describe, finding, item_text
from reports.judges.checkers.linearizability import Judge, gave_up_on, judged_items
from reports.judges.checkers.search import STEPS_MAX
from reports.rundir import CheckResult, Finding
from reports.rundir.history import WRITES, Operation

NAME = "durability"

_invoked = attrgetter("invoked_ns")
_ended = attrgetter("ended_ns")


class Losses(NamedTuple):
    """The result of a search for lost writes: the findings, how much was examined, and any doubt."""

    findings: list[Finding]
    """One for each lost write."""
    examined: int
    doubt: str
    missed: int = 0
    """How many more writes may have been lost, or only missed by stale reads."""


def check(history: History, steps_max: int = STEPS_MAX) -> CheckResult:
    """Check that every acknowledged write survived or was overwritten; ``steps_max`` bounds the search per item."""
    return result_of(find_losses(history, steps_max), history)


def find_losses(history: History, steps_max: int = STEPS_MAX) -> Losses:
    findings: list[Finding] = []
    unread: list[Item] = []
    undecided: list[Item] = []
    missed: list[Operation] = []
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
        writes = [_unconditional(o) for o in operations if o.op in WRITES and o.outcome != "fail"]
        observations = [o for o in operations if o.observes and o.op != "eget"]
        found = _losses(_with_known_ends(writes, observations, final), final, judge, history.start_ns)
        if found is None:
            undecided.append(item)
            continue
        findings += found
        lost = {entry["operation"] for entry in found}
        missed += [write for write in _missed(writes, observations) if write.name not in lost]
    return Losses(findings, judged, _doubt(unread, missed) or gave_up_on(undecided), len(missed))


def _doubt(unread: Sequence[Item], missed: Sequence[Operation]) -> str:
    if unread:
        items = counted(len(unread), "item has", "items have")
        return f"{items} no strong read after the last acknowledged write, {'/'.join(unread[0])} first"
    if missed:
        writes = counted(len(missed), "acknowledged write was", "acknowledged writes were")
        return (
            f"{writes} missed by a read and then overwritten, so a loss cannot be told from a stale read there, "
            f"{describe(min(missed, key=_invoked))} first"
        )
    return ""


def result_of(losses: Losses, history: History) -> CheckResult:
    findings, judged = losses.findings, losses.examined
    return conclude(
        NAME,
        history,
        judged,
        findings,
        unsure=losses.doubt,
        fine=every(judged, "acknowledged write is", "acknowledged writes are") + " present or superseded",
        bad=lambda n: f"{counted(n, 'acknowledged write was', 'acknowledged writes were')} lost: {findings[0]['what']}",
    )


def _losses(writes: list[Operation], final: Operation, judge: Judge, start_ns: int) -> list[Finding] | None:
    """Findings for the acknowledged writes that one item lost; None if the search gave up."""
    # A write acts on the latest state and the closing read comes after any delay, so what they miss is gone.
    lost = list(_missed(writes, [final, *(write for write in writes if write.observes)]))
    into = sort_operations([*writes, final], Terms())
    if not into.repeats:
        lost += cast("Iterator[Operation]", _off_the_chain(into, final))  # it yields what it was given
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


def _with_known_ends(writes: list[Operation], observations: list[Operation], final: Operation) -> list[Operation]:
    """The writes, with an end for each unanswered one that a later write or the closing read saw.

    It had taken effect when it was first seen. Even a stale read shows that much.
    """
    writers = Counter(write.value for write in writes)
    if any(count > 1 for value, count in writers.items() if value is not None):
        return writes
    built_on = {final.observed, *(write.observed for write in writes if write.observes)} - {None}
    first_seen = {o.observed: o.ended_ns for o in sorted(observations, key=_ended, reverse=True)}
    ended = []
    for write in writes:
        if write.outcome == "unknown" and write.value in built_on and first_seen[write.value] >= write.invoked_ns:
            ended.append(msgspec.structs.replace(write, ended_ns=first_seen[write.value]))
        else:
            ended.append(write)
    return ended


def _unconditional(write: Operation) -> Operation:
    """Strip the condition from a write that reports what it replaced: ignoring a condition is not data loss."""
    return msgspec.structs.replace(write, expect=None) if write.expect is not None and write.observes else write


class _Effects:
    """When the writes of one item had certainly taken effect, and when each value was last seen."""

    def __init__(self, writes: Sequence[Operation], observations: Sequence[Operation]) -> None:
        by_end = sorted(observations, key=_ended)
        self.last_seen = {observation.observed: observation.ended_ns for observation in by_end}
        self._first_seen = {observation.observed: observation.ended_ns for observation in reversed(by_end)}
        self._writers: dict[str | None, list[Operation]] = {}
        for write in sorted(writes, key=_invoked):
            self._writers.setdefault(write.value, []).append(write)
        self._latest: dict[str | None, list[int]] = {}
        """For each of a value's writers, by when it and all that began before it had taken effect."""
        for value in self._writers.keys() & self.last_seen.keys():
            self._latest[value] = list(accumulate(map(self.effective_by, self._writers[value]), max))

    def effective_by(self, write: Operation) -> int:
        """The time by which a write whose value was seen had taken effect."""
        if write.value is None or len(self._writers[write.value]) > 1:
            return write.ended_ns
        return min(write.ended_ns, max(write.invoked_ns, self._first_seen[write.value]))

    def written_by(self, observation: Operation) -> int:
        """The time by which what an operation saw had been written."""
        begun = bisect_right(self._writers.get(observation.observed, ()), observation.ended_ns, key=_invoked)
        return self._latest[observation.observed][begun - 1] if begun else -NEVER_NS


def _missed(writes: Sequence[Operation], observations: Sequence[Operation]) -> Iterator[Operation]:
    """Yield the acknowledged writes that an observation missed, and of which nothing is seen from then on."""
    effects = _Effects(writes, observations)
    seen = [write for write in writes if write.value in effects.last_seen]
    to_take_effect = sorted(seen, key=effects.effective_by, reverse=True)
    to_end = sorted((write for write in writes if write.outcome == "ok"), key=_ended, reverse=True)
    seen_again: list[tuple[int, int]] = []  # a heap of (-effective_by, when the value was last seen)
    acknowledged: list[tuple[int, int, Operation]] = []  # a heap, the latest invocation first
    for observation in sorted(observations, key=_invoked):
        now = observation.invoked_ns
        while to_take_effect and effects.effective_by(to_take_effect[-1]) < now:
            write = to_take_effect.pop()
            heappush(seen_again, (-effects.effective_by(write), effects.last_seen[write.value]))
        while seen_again and seen_again[0][1] < now:
            heappop(seen_again)
        while to_end and to_end[-1].ended_ns < now:
            write = to_end.pop()
            heappush(acknowledged, (-write.invoked_ns, len(to_end), write))
        # A write that began before this time may have been superseded by one that is still there.
        present_until = effects.written_by(observation)
        if seen_again:
            present_until = max(present_until, -seen_again[0][0])
        while acknowledged and acknowledged[0][2].invoked_ns > present_until:
            yield heappop(acknowledged)[2]


def _off_the_chain(into: Sorted, final: Operation) -> Iterator[Access]:
    """Yield acknowledged writes missing from the value chain that leads to the final read. Values must be unique.

    Of several writes that replaced one value only one stands: that which leads to the closing read, or else to the
    latest write. None stands that replaced the closing read's own value.
    """
    floating, optional = resolve_unknown(into)
    children = {value: [first, *into.forks.get(value, ())] for value, first in into.successor.items()}
    heirs = _heirs(into, children, final)
    cut = []
    for value, writes in children.items():
        cut += [write for write in writes if write is not heirs[value]]
    if not floating and not optional:  # nothing can have replaced a value without saying so
        cut += [write for value, write in into.writers.items() if value not in heirs]
    while cut:
        write = cut.pop()
        if write.outcome == "ok":
            yield write
        if write.value is not None:
            cut += children.pop(write.value, ())


def _heirs(into: Sorted, children: Mapping[str, list[Access]], final: Operation) -> dict[str | None, Access | None]:
    """For each value, the one that stands of the writes that replaced it."""
    replaced_by_write: dict[int, str] = {}
    replacing: list[Access] = []
    for value, writes in children.items():
        replacing += writes
        replaced_by_write.update(dict.fromkeys(map(id, writes), value))
    heirs: dict[str | None, Access | None] = {final.observed: None}
    # The ancestors of the final value choose first, then those of the latest write, and so on.
    latest_first = sorted(replacing, key=_invoked, reverse=True)
    for write in (into.writers.get(final.observed or ""), *latest_first):
        while write is not None and id(write) in replaced_by_write:
            replaced = replaced_by_write[id(write)]
            if replaced in heirs:
                break
            heirs[replaced] = write
            write = into.writers.get(replaced)
    return heirs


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
