"""Splits one item's history into fragments: sequences of operations ordered by which value each write replaced.

Every load write has a value of its own and reports its predecessor, so an item's life is a chain: no item, a value
put by one operation, the value that replaced it, ..., removed by a delete, no item again. With every answer known, the
chain fixes the order of all writes between two absences; this module builds these **fragments** in linear time and
reports what contradicts itself on the spot. What is left open, in which order the fragments came, is decided in
:mod:`reports.judges.checkers.arrange`.

**Unknown outcomes.** A write whose answer never came happened if its value was observed: by a read, as a
predecessor, or as what another write that happened expected. If nobody observed it, it can be left out of any order
that contains it (its only effect would be observations), unless another operation of unknown outcome was conditional
on it, or on any item at all: then it stays as *optional*. Deletes of unknown outcome are always optional. An observed
write of unknown outcome that was unconditional has no known predecessor: it *floats*, and its fragment may follow any
state. So does an acknowledged write of a system that does not tell what it replaced.

**Refusals that do not say what they found.** If the value that one expected was known to be written before it began,
that value must have been replaced by its end: the refusal is the value's **deadline**. An unanswered write that nobody
observed may be what replaced it, and so stays as optional. Any other such refusal may have preceded the value.

**Repeated values.** If two writes have the same value, an observation does not identify its write. Every operation is
then a fragment of its own, and the whole order is left to the search.

**Time within a fragment.** An order is possible when no operation takes effect after one that was invoked after it
ended. Reads of one value may come in any order between the write of that value and its successor. So one pass with the
running maximum of invocation times, compared with each end, decides a fragment; of the whole fragment only its latest
invocation and its earliest end matter to the others.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any, NamedTuple

import msgspec

from blackstart.history import NEVER_NS
from reports.judges.checkers.access import Access, Terms
from reports.rundir.history import ANY_ITEM, NO_ITEM, UNTOLD, WRITES

ANYTHING = "\x00anything"
"""A fragment's need: any state at all. (Needs are otherwise NO_ITEM, ANY_ITEM or a value id.)"""
UNSEEN = "\x00unseen"
"""Stands for all values that nobody observed or expected."""


class Contradiction(NamedTuple):
    """A linearizability violation in one item's history: its description and the operations involved."""

    what: str
    operation: Any
    """The :class:`Access` as it was given, like the related ones."""
    related: tuple[Any, ...] = ()


class Fragment(NamedTuple):
    """A run of operations whose order among themselves is fixed.

    ``needs`` is the state it starts from, ``leaves`` the state it ends in (None: no item), ``first_end`` and
    ``last_start`` the earliest end and latest invocation among its operations, with the operations they belong to.
    """

    needs: str
    leaves: str | None
    first_end: int
    last_start: int
    optional: bool
    head: Access
    ends_first: Access
    starts_last: Access

    @property
    def read_only(self) -> bool:
        """Whether the fragment ends in the same item state that it starts from."""
        return self.needs == (NO_ITEM if self.leaves is None else self.leaves)


class FoldedReads(msgspec.Struct, gc=False):
    """A summary of all reads of one value: the read that was invoked last, and the one that ended first.

    Hundreds of thousands of them live at once and none is part of a cycle: the garbage collector need not look.
    """

    starts_last: Access
    ends_first: Access

    def add(self, operation: Access) -> None:
        if operation.invoked_ns > self.starts_last.invoked_ns:
            self.starts_last = operation
        if operation.ended_ns < self.ends_first.ended_ns:
            self.ends_first = operation


@dataclass(slots=True)
class Sorted:
    """One item's operations, classified for the linearizability check: by the value written, read or replaced."""

    terms: Terms
    writers: dict[str, Access] = field(default_factory=dict)
    refused: dict[str, Access] = field(default_factory=dict)
    seen: dict[str, FoldedReads] = field(default_factory=dict)
    absences: list[Access] = field(default_factory=list)
    successor: dict[str, Access] = field(default_factory=dict)
    forks: dict[str, list[Access]] = field(default_factory=dict)
    """Further operations that claim to have replaced a value which ``successor`` says another one replaced."""
    heads: list[Access] = field(default_factory=list)
    unknown: list[Access] = field(default_factory=list)
    blind: list[Access] = field(default_factory=list)
    """Acknowledged writes whose predecessor was not reported."""
    blind_refusals: list[Access] = field(default_factory=list)
    """Failed conditions that did not report what they found."""
    wrong: list[Contradiction] = field(default_factory=list)
    """Operations that contradict their own condition."""
    repeats: bool = False
    """Whether two writes that may have happened have the same value."""
    looked_at: int = 0


def holds(expect: str, state: str | None) -> bool:
    """Whether a write's condition holds in ``state``."""
    if expect == NO_ITEM:
        return state is None
    return state is not None if expect == ANY_ITEM else state == expect


def sort_operations(operations: Iterable[Access], terms: Terms) -> Sorted:
    """Classify one item's operations by the value that each wrote, read or replaced.

    The innermost loop of the checkers (a million operations in seconds): the usual cases are written out in line.
    """
    into = Sorted(terms)
    writers, successor, seen_of = into.writers, into.successor, into.seen
    looked_at = 0
    for operation in operations:
        op, outcome = operation.op, operation.outcome
        observed = operation.observed
        if op == "get" or op == "final":
            if outcome != "ok":
                continue
        elif op not in WRITES:
            continue
        elif outcome == "ok":
            value, expect = operation.value, operation.expect
            if value is not None and writers.setdefault(value, operation) is not operation:
                into.repeats = True
            if expect is not None:
                observed = _predecessor(operation)
                if observed != UNTOLD and not holds(expect, observed):
                    what = f"{terms.describe(operation)} took effect on {terms.state(observed)}"
                    into.wrong.append(Contradiction(f"{what}, but expected {expect!r}", operation))
            if observed is not None:
                looked_at += 1
                if observed == UNTOLD:
                    into.blind.append(operation)
                elif successor.setdefault(observed, operation) is not operation:
                    into.forks.setdefault(observed, []).append(operation)
                continue
            if value is not None:
                looked_at += 1
                into.heads.append(operation)
                continue
            # a delete that found nothing changes nothing: it is an observation of absence
        elif not _take_other(into, operation):
            continue
        looked_at += 1
        if observed is None:
            into.absences.append(operation)
        else:
            seen = seen_of.get(observed)
            if seen is None:
                seen_of[observed] = FoldedReads(operation, operation)
            else:
                seen.add(operation)
    into.looked_at = looked_at
    return into


def _predecessor(write: Access) -> str | None:
    """The value that an acknowledged write replaced: from its response, or else as implied by its condition."""
    if write.observed != UNTOLD or write.expect in (None, ANY_ITEM):
        return write.observed
    return None if write.expect == NO_ITEM else write.expect


def _take_other(into: Sorted, operation: Access) -> bool:
    """Record a refused or unanswered write in ``into``; return whether it observed the item's state."""
    value = operation.value
    if operation.outcome == "unknown":
        into.unknown.append(operation)
        if value is not None and into.writers.setdefault(value, operation) is not operation:
            into.repeats = True
        return False
    if value is not None:
        into.refused[value] = operation
    if not operation.observes:
        if operation.condition_failed:
            into.blind_refusals.append(operation)
        return False
    if operation.expect is not None and holds(operation.expect, operation.observed):
        what = f"{into.terms.describe(operation)} was refused though it found {into.terms.state(operation.observed)}"
        into.wrong.append(Contradiction(f"{what}, which meets its condition", operation))
    return True


def _both_replaced(terms: Terms, before: str, first: Access, second: Access) -> Contradiction:
    what = f"{terms.describe(first)} and {terms.describe(second)} both replaced {before!r}: one of the two was lost"
    return Contradiction(what, second, (first,))


def resolve_unknown(into: Sorted) -> tuple[list[Access], list[Access]]:
    """Infer which unanswered writes happened. Returns (writes with unknown predecessor, writes still in doubt).

    Those with a predecessor they expected join the chain (``into.successor``, ``into.heads``). Acknowledged writes
    without a known predecessor are among the floating ones.
    """
    if not into.unknown:
        return into.blind, []
    candidates = {operation.value: operation for operation in into.unknown if operation.value is not None}
    todo = [value for value in candidates if value in into.seen or value in into.successor]
    happened = dict.fromkeys(todo)
    floating = list(into.blind)
    while todo:
        operation = candidates[todo.pop()]
        expect = operation.expect
        if expect is None or expect == ANY_ITEM:
            floating.append(operation)
        elif expect == NO_ITEM:
            into.heads.append(operation)
        else:
            if into.successor.setdefault(expect, operation) is not operation:
                into.forks.setdefault(expect, []).append(operation)
            if expect in candidates and expect not in happened:
                happened[expect] = None
                todo.append(expect)
    optional = [operation for operation in into.unknown if operation.value is None and operation.op == "delete"]
    wanted = [operation.expect for operation in optional if operation.expect]
    while wanted:
        value = wanted.pop()
        if value in candidates and value not in happened:
            happened[value] = None
            optional.append(candidates[value])
            wanted.append(candidates[value].expect or "")
    if any(map(_needs_any_item, (*floating, *optional))):
        kept = {operation.value for operation in optional}
        optional.extend(candidates[value] for value in candidates if value not in happened and value not in kept)
    return floating, optional


def _needs_any_item(write: Access) -> bool:
    """Whether a write depends on some item being there. An unanswered delete does not: it may have found none."""
    return write.expect == ANY_ITEM and (write.value is not None or write.outcome == "ok")


def unexplained_values(into: Sorted) -> Iterator[Contradiction]:
    """Values that were observed but cannot have been there: never written, refused, or written only afterwards."""
    writer_of = into.writers.get
    for value, seen in into.seen.items():
        writer = writer_of(value)
        if writer is None or writer.invoked_ns > seen.ends_first.ended_ns:
            yield _unexplained(into, seen.ends_first, f"{into.terms.describe(seen.ends_first)} found {value!r}", value)
    for value, operation in into.successor.items():
        writer = writer_of(value)
        if writer is None or writer.invoked_ns > operation.ended_ns:
            yield _unexplained(into, operation, f"{into.terms.describe(operation)} replaced {value!r}", value)


def _unexplained(into: Sorted, operation: Access, did: str, value: str) -> Contradiction:
    writer = into.writers.get(value)
    if writer is not None:
        return Contradiction(f"{did} before {into.terms.describe(writer)} began", operation, (writer,))
    refused = into.refused.get(value)
    if refused is None:
        return Contradiction(f"{did}, which was never written", operation)
    return Contradiction(f"{did}, although {into.terms.describe(refused)} was refused", operation, (refused,))


def deadlines_of(into: Sorted) -> dict[str, Access]:
    """For each value, the first refusal by whose end it must have been replaced."""
    deadlines: dict[str, Access] = {}
    for refusal in sorted(into.blind_refusals, key=attrgetter("ended_ns")):
        value = refusal.expect
        if into.repeats or value not in into.writers:
            continue
        written_ns = into.writers[value].ended_ns
        if value in into.seen:
            written_ns = min(written_ns, into.seen[value].ends_first.ended_ns)
        if written_ns < refusal.invoked_ns:
            deadlines.setdefault(value, refusal)
    return deadlines


def _found_after_deadline(into: Sorted, deadlines: Mapping[str, Access]) -> Iterator[Contradiction]:
    describe = into.terms.describe
    for value, refusal in deadlines.items():
        witnesses = [into.seen[value].starts_last] if value in into.seen else []
        witnesses += [into.successor[value]] if value in into.successor else []
        later = next((witness for witness in witnesses if witness.invoked_ns > refusal.ended_ns), None)
        if later is not None:
            what = f"{describe(refusal)} was refused though {value!r} was there before, and after ({describe(later)})"
            yield Contradiction(what, refusal, (into.writers[value], later))


def _unseen_replacements(into: Sorted, deadlines: Mapping[str, Access], placed: Iterable[Access]) -> Iterator[Fragment]:
    """Optional fragments of the unanswered writes, other than those ``placed``, that may have met a deadline."""
    known = {write.value for write in placed}
    for write in into.unknown:
        if write.value not in known and (write.expect in (None, ANY_ITEM) or write.expect in deadlines):
            yield _optional(write)._replace(leaves=UNSEEN)


def fragments_of(
    into: Sorted, operations: Sequence[Access], deadlines: Mapping[str, Access]
) -> tuple[list[Fragment], list[Contradiction]]:
    """Split an item's history into fragments of fixed order. Returns (fragments, []) or ([], violations)."""
    if into.repeats:
        return _single_operations(into, operations)
    floating, optional = resolve_unknown(into)
    forks = []
    for value, others in into.forks.items():
        forks += [_both_replaced(into.terms, value, into.successor[value], other) for other in others]
    if wrong := [*into.wrong, *forks, *unexplained_values(into), *_found_after_deadline(into, deadlines)]:
        return [], wrong
    fragments = [_single(operation, NO_ITEM, None) for operation in into.absences]
    walked = 0
    for needs, heads in ((NO_ITEM, into.heads), (None, floating)):
        for head in heads:
            fragment, problem, length = _walk(into, head, needs or head.expect or ANYTHING)
            walked += length
            if problem is not None:
                return [], [problem]
            fragments.append(fragment)
    if walked < len(into.heads) + len(floating) + len(into.successor):
        operation = next(iter(into.successor.values()))
        return [], [Contradiction("writes replaced each other in a cycle", operation)]
    fragments += map(_optional, optional)
    if deadlines:
        fragments += _unseen_replacements(into, deadlines, [*floating, *optional, *into.successor.values()])
    return fragments, []


def _single_operations(into: Sorted, operations: Sequence[Access]) -> tuple[list[Fragment], list[Contradiction]]:
    """Make one fragment per operation, for histories that write a value twice. Returns (fragments, violations)."""
    fragments = [_optional(operation) for operation in into.unknown]
    wrong = list(into.wrong)
    for operation in operations:
        if operation.is_write and operation.outcome == "ok":
            found, leaves = _predecessor(operation), operation.value
        elif operation.observes and operation.op != "eget":
            found = leaves = operation.observed
        else:
            continue
        if found == UNTOLD:
            fragments.append(_single(operation, operation.expect or ANYTHING, leaves))
        elif found is None or found in into.writers:
            fragments.append(_single(operation, NO_ITEM if found is None else found, leaves))
        else:
            wrong.append(_unexplained(into, operation, f"{into.terms.describe(operation)} found {found!r}", found))
    return ([], wrong) if wrong else (fragments, [])


def _single(operation: Access, needs: str, leaves: str | None) -> Fragment:
    return Fragment(needs, leaves, operation.ended_ns, operation.invoked_ns, False, operation, operation, operation)


def _optional(operation: Access) -> Fragment:
    """Make an optional fragment of an unanswered write. A delete requires an item, since it is otherwise a no-op."""
    needs = operation.expect or (ANY_ITEM if operation.value is None else ANYTHING)
    return Fragment(needs, operation.value, NEVER_NS, operation.invoked_ns, True, operation, operation, operation)


def _walk(into: Sorted, head: Access, needs: str) -> tuple[Fragment, Contradiction | None, int]:
    """Build the fragment of successive writes from ``head``; return it, any real-time violation, and its length."""
    seen_of, successor_of = into.seen, into.successor
    starts_last = ends_first = operation = head
    length, problem = 0, None
    while True:
        length += 1
        if operation.ended_ns < starts_last.invoked_ns:
            problem = problem or _out_of_order(into.terms, starts_last, operation)
        if operation.ended_ns < ends_first.ended_ns:
            ends_first = operation
        if operation.invoked_ns > starts_last.invoked_ns:
            starts_last = operation
        value = operation.value
        if value is None:
            break
        seen = seen_of.get(value)
        if seen is not None:
            if seen.ends_first.ended_ns < starts_last.invoked_ns:
                problem = problem or _out_of_order(into.terms, starts_last, seen.ends_first)
            if seen.ends_first.ended_ns < ends_first.ended_ns:
                ends_first = seen.ends_first
            if seen.starts_last.invoked_ns > starts_last.invoked_ns:
                starts_last = seen.starts_last
        following = successor_of.get(value)
        if following is None:
            break
        operation = following
    fragment = Fragment(
        needs, operation.value, ends_first.ended_ns, starts_last.invoked_ns, False, head, ends_first, starts_last
    )
    return fragment, problem, length


def _out_of_order(terms: Terms, earlier: Access, later: Access) -> Contradiction:
    """Describe the violation that ``earlier`` precedes ``later`` in the value chain but began after it had ended."""
    if earlier.is_write and not earlier.condition_failed:
        what = (
            f"{terms.describe(later)} saw or replaced the result of {terms.describe(earlier)}, "
            "but ended before it began"
        )
        return Contradiction(what, later, (earlier,))
    what = (
        f"{terms.describe(earlier)} found {terms.state(earlier.observed)} although {terms.describe(later)}, later in "
        f"{terms.chain}, had been acknowledged before it began: a stale read"
    )
    return Contradiction(what, earlier, (later,))
