"""Finds the lost writes that a promised durability window allows, and rewrites the history as it would be without them.

A fault may have lost a write that lies within the window around the moment at which it struck, and that nobody saw once
it was healed. Such a write counts as unanswered, and the reads that saw it no longer see it. Nothing else changes.

That alone would hide an anomaly among the lost writes. So the history up to each fault, when nothing of it was lost
yet, has to keep the model too. And a write that is seen after it was missed was never lost.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Container, Hashable, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from blackstart.history import BOUNDED_STALENESS, NEVER_NS, Call, Model
from reports.judges.checkers.promises.elements import Element, added_by, form_of, seen_by
from reports.judges.checkers.promises.losses import is_current
from reports.judges.checkers.promises.strikes import Strike, Write
from reports.judges.checkers.workloads.strength import REAL_TIME
from reports.rundir.history import Operation
from reports.rundir.records import Promises

Pairs = Sequence[tuple[Operation, Call]]
"""Each operation of a run, with the same in Jepsen's form."""


class _State(NamedTuple):
    """What a key held at some time between ``since_ns`` and ``ended_ns``."""

    ended_ns: int
    since_ns: int
    values: set[Hashable]


def trace_writes(pairs: Pairs, promises: Promises) -> list[Write]:
    """Each write that may have happened, with the times at which it is known to have been there."""
    first_seen: dict[Element, int] = {}
    last_seen: dict[Element, int] = {}
    for operation, call in pairs:
        if call.outcome != "ok":
            continue
        present_ns = _fresh_since(operation, promises)
        if call.f == "dequeue" or (operation.is_final and is_current(operation, promises)):
            present_ns = NEVER_NS  # it is there for good
        for key, values in seen_by(call, form_of(promises)).items():
            for value in values:
                first_seen[key, value] = min(first_seen.get((key, value), NEVER_NS), operation.ended_ns)
                last_seen[key, value] = max(last_seen.get((key, value), -NEVER_NS), present_ns)
    writes = []
    for number, (operation, call) in enumerate(pairs):
        elements = added_by(call)
        if call.outcome == "fail" or not elements:
            continue
        known_ns = operation.ended_ns
        if call.outcome == "unknown":
            sightings = [first_seen[element] for element in elements if element in first_seen]
            known_ns = min(sightings, default=operation.answered_ns)
        last_seen_ns = max(last_seen.get(element, -NEVER_NS) for element in elements)
        writes.append(Write(number, operation.invoked_ns, known_ns, last_seen_ns))
    return writes


def _fresh_since(operation: Operation, promises: Promises) -> int:
    """The earliest time whose state an operation may show, by the promise of its node."""
    model = Model.parse(promises.consistency.get(operation.endpoint, ""))
    if operation.is_write or model.name in REAL_TIME or (operation.is_final and is_current(operation, promises)):
        return operation.invoked_ns
    if model.name == BOUNDED_STALENESS:
        return operation.invoked_ns - model.staleness_ns
    return -NEVER_NS


def within_window(writes: Sequence[Write], strikes: Sequence[Strike], window_s: float) -> dict[Write, Strike]:
    """The writes that a fault may have lost, each with the first such fault."""
    allowed: dict[Write, Strike] = {}
    if not window_s:
        return allowed
    for strike in strikes:
        for write in writes:
            if strike.explains(write) and strike.cost_ns(write) <= window_s * 1e9:
                allowed.setdefault(write, strike)
    return allowed


class AllowedLosses:
    """Rewrites a history without the lost writes that the promised durability window allows.

    If the recorded history breaks its consistency model, the rewritten ones are checked in its place.
    """

    def __init__(self, pairs: Pairs, promises: Promises, strikes: Sequence[Strike]) -> None:
        self._pairs = pairs
        self._form = form_of(promises)
        allowed = within_window(trace_writes(pairs, promises), strikes, promises.loss_window_s)
        self._strike_of: dict[Element, Strike] = {}
        for write, strike in allowed.items():
            self._strike_of |= dict.fromkeys(self._elements_of(write), strike)
        self._states = self._states_by_key(promises)
        self._lost: defaultdict[Strike, list[Write]] = defaultdict(list)
        self._gone_ns: dict[Write, int] = {}
        for write, strike in allowed.items():
            self._gone_ns[write] = min(self._first_miss(write, element) for element in self._elements_of(write))
            if write.last_seen_ns <= self._gone_ns[write]:
                self._lost[strike].append(write)
        self.afterwards = self._without(list(self._lost))
        """The whole history without what any fault may have lost."""
        self.beforehand = list(map(self._before, self._lost))
        """For each fault that may have lost something, the history up to it of the keys concerned."""

    def _elements_of(self, write: Write) -> list[Element]:
        return added_by(self._pairs[write.number][1])

    def _states_by_key(self, promises: Promises) -> dict[Hashable, list[_State]]:
        """What is known of the keys that may have lost something, in the order in which it became known."""
        states: dict[Hashable, list[_State]] = {key: [] for key, _ in self._strike_of}
        for operation, call in self._pairs:
            since_ns = _fresh_since(operation, promises)
            if call.outcome != "ok" or call.f == "dequeue" or since_ns == -NEVER_NS:
                continue
            held = seen_by(call, self._form)
            if operation.is_write:  # a register holds nothing else afterwards
                held = {key: {value} for key, value in added_by(call)}
            for key in held.keys() & states.keys():
                states[key].append(_State(operation.ended_ns, since_ns, held[key]))
        for of_key in states.values():
            of_key.sort(key=lambda state: state.ended_ns)
        return states

    def _first_miss(self, write: Write, element: Element) -> int:
        """The time by which a key was first known to be without an element."""
        key, value = element
        states, began_ns = self._states[key], self._strike_of[element].began_ns
        first = bisect_left(states, write.known_ns, key=lambda state: state.ended_ns)
        for place in range(first, len(states)):
            state = states[place]
            if state.since_ns <= write.known_ns or value in state.values:
                continue
            # A register returns to an older value when an earlier fault loses the newer one.
            strikes = filter(None, (self._strike_of.get((key, other)) for other in state.values))
            if not any(strike.began_ns < began_ns for strike in strikes):
                return state.ended_ns
        return NEVER_NS

    def _before(self, strike: Strike) -> Pairs:
        keys = {self._pairs[write.number][1].key for write in self._lost[strike]}
        earlier = [other for other in self._lost if other.began_ns < strike.began_ns]
        pairs = []
        for operation, call in self._without(earlier):
            if operation.invoked_ns >= strike.began_ns or call.key not in keys:
                continue
            under_way = operation.ended_ns >= strike.began_ns
            pairs.append((operation, _unanswered(call) if under_way else call))
        return pairs

    def _without(self, strikes: Sequence[Strike]) -> Pairs:
        """The history without what these faults may have lost."""
        writes = [write for strike in strikes for write in self._lost[strike]]
        numbers = {write.number for write in writes}
        lost: defaultdict[Hashable, set[Hashable]] = defaultdict(set)
        for write in writes:
            for key, value in self._elements_of(write):
                lost[key].add(value)
        numbers.update(self._refusals_caused_by(writes))
        edited = []
        for number, (operation, call) in enumerate(self._pairs):
            if number in numbers:
                edited.append((operation, _unanswered(call)))
                if reading := _reading_part(call):
                    edited.append((operation, self._not_seeing(reading, lost)))
            elif call.outcome == "ok" and not call.final:
                edited.append((operation, self._not_seeing(call, lost)))
            else:
                edited.append((operation, call))
        return edited

    def _not_seeing(self, call: Call, lost: defaultdict[Hashable, set[Hashable]]) -> Call:
        if call.f == "txn":
            steps = [
                (kind, key, _except(value, lost[key]) if kind == "r" else value) for kind, key, value in call.value
            ]
            return replace(call, value=tuple(steps))
        if call.f != "read" or not lost[call.key]:
            return call
        if self._form == "collection":
            return replace(call, value=_except(call.value, lost[call.key]))
        return _unanswered(call) if call.value in lost[call.key] else call

    def _refusals_caused_by(self, writes: Sequence[Write]) -> Iterator[int]:
        """The compare-and-sets that may have been refused because the register held one of these writes."""
        by_key: defaultdict[Hashable, list[Write]] = defaultdict(list)
        for write in writes:
            by_key[self._pairs[write.number][1].key].append(write)
        for number, (operation, call) in enumerate(self._pairs):
            for write in by_key[call.key] if call.mismatch else ():
                if write.invoked_ns <= operation.ended_ns and operation.invoked_ns <= self._gone_ns[write]:
                    yield number
                    break


def _except(values: Sequence[Hashable], lost: Container[Hashable]) -> tuple[Hashable, ...]:
    return tuple(value for value in values if value not in lost)


def _reading_part(write: Call) -> Call | None:
    """What a write saw, as a read that belongs to no session: losing a write does not excuse what it read."""
    if write.outcome != "ok":
        return None
    process = -1 - write.index
    if write.f == "cas":
        return replace(write, process=process, f="read", value=write.value[0])
    if write.f == "txn":
        return replace(write, process=process, value=tuple(step for step in write.value if step[0] == "r"))
    return None


def _unanswered(call: Call) -> Call:
    """The call without its answer. One that failed still did not happen."""
    if call.outcome == "fail":
        return replace(call, mismatch=False)
    return replace(call, outcome="unknown", ended_ns=NEVER_NS)
