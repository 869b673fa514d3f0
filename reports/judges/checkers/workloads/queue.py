"""Checks histories of a queue.

A dequeue of nil found it empty; a drain stands for dequeues in any order, of which one found it empty.

``linearizable`` means first in, first out. With unique messages and no unanswered dequeue, that holds exactly if no
message is unexpected, duplicated or overtaken and the queue never seems empty when it cannot be (Henzinger, Sezgin and
Vafeiadis, 2013). Other histories are searched.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Hashable, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from blackstart._shared.phrases import counted
from blackstart.history import LINEARIZABLE, NEVER_NS, Anomaly, Call, GaveUp, Model, Undecided
from reports.judges.checkers.workloads.sequential import GAVE_UP, linearize

AT_LEAST_ONCE, AT_MOST_ONCE = "at-least-once", "at-most-once"
MODELS = (LINEARIZABLE, "exactly-once", AT_LEAST_ONCE, AT_MOST_ONCE)
_SEARCHED_MAX = 5_000
"""Each position of the search holds the whole queue."""


class Stay(NamedTuple):
    """The time for which a message was certainly in the queue."""

    since: int
    until: int
    enqueue: int


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    single: list[Call] = []
    origins: list[int] = []
    for number, call in enumerate(calls):
        parts = [call]
        if call.f == "drain" and call.outcome == "ok":
            parts = [replace(call, f="dequeue", value=message) for message in (*call.value, None)]
        single += parts
        origins += [number] * len(parts)
    anomalies = []
    for anomaly in _Queue(single).check(model):
        involved = tuple(origins[position] for position in anomaly.involved)
        anomalies.append(anomaly._replace(involved=involved))
    return anomalies


class _Queue:
    def __init__(self, calls: Sequence[Call]) -> None:
        self.calls = calls
        self.enqueues: dict[Hashable, list[int]] = {}
        self.dequeues: dict[Hashable, list[int]] = {}
        self.unanswered: list[str] = []
        """The dequeues and drains that may have removed messages unseen."""
        for number, call in enumerate(calls):
            if call.f == "enqueue" and call.outcome != "fail":
                self.enqueues.setdefault(call.value, []).append(number)
            elif call.outcome == "ok":
                self.dequeues.setdefault(call.value, []).append(number)
            elif call.outcome == "unknown":
                self.unanswered.append(call.f)
        self.empties = self.dequeues.pop(None, [])

    def check(self, model: Model) -> list[Anomaly]:
        anomalies = list(self._surplus())
        if model.name == AT_MOST_ONCE:
            return anomalies
        if model.name == AT_LEAST_ONCE:
            anomalies = [anomaly for anomaly in anomalies if anomaly.kind != "duplicated"]
        missing = list(self._never_dequeued())
        anomalies += self._lost(missing)
        if model.name == LINEARIZABLE:
            return anomalies or self._out_of_order(model.budget)
        if missing and not anomalies:
            where = "may still be queued; end the history with a drain"
            if self.unanswered:
                where = "may still be queued, or taken by an unanswered dequeue or drain"
            raise Undecided(f"{counted(len(missing), 'message')} {where}")
        return anomalies

    def _ended(self, number: int) -> int:
        return self.calls[number].ended_ns

    def _surplus(self) -> Iterator[Anomaly]:
        """For each message, the first dequeue that no enqueue accounts for."""
        for message, dequeues in self.dequeues.items():
            enqueues = self.enqueues.get(message, [])
            dequeues.sort(key=self._ended)
            for count, number in enumerate(dequeues):
                if count < len(enqueues) and self.calls[enqueues[count]].invoked_ns <= self._ended(number):
                    continue
                what = f"{self.calls[number].name} dequeued {message!r}"
                if count:
                    yield Anomaly("duplicated", f"{what} again", (dequeues[0], number))
                else:
                    yield Anomaly("unexpected", f"{what}, which had not been enqueued", (number, number))
                break

    def _never_dequeued(self) -> Iterator[int]:
        """The acknowledged enqueues that are left when each dequeue has taken the earliest of its message."""
        for message, enqueues in self.enqueues.items():
            taken = len(self.dequeues.get(message, ()))
            for number in sorted(enqueues, key=self._ended)[taken:]:
                if self.calls[number].outcome == "ok":
                    yield number

    def _lost(self, missing: list[int]) -> Iterator[Anomaly]:
        if not self.empties or "drain" in self.unanswered:
            return
        empty = self.calls[self.empties[-1]]
        gone = [number for number in missing if self._ended(number) < empty.invoked_ns]
        for number in gone[len(self.unanswered) :]:
            what = f"{self.calls[number].value!r} was never dequeued, but {empty.name} found the queue empty"
            yield Anomaly("lost", what, (number, self.empties[-1]))

    def _out_of_order(self, budget: int) -> list[Anomaly]:
        stays = []
        for message, (enqueue, *again) in self.enqueues.items():
            dequeues = self.dequeues.get(message)
            if not again and (dequeues or not self.unanswered):
                until = self.calls[dequeues[0]].invoked_ns if dequeues else NEVER_NS
                stays.append(Stay(self._ended(enqueue), until, enqueue))
        stays.sort()
        anomalies = [*self._overtaken(stays), *self._wrongly_empty(stays)]
        if anomalies or len(stays) == len(self.enqueues):
            return anomalies
        if "drain" in self.unanswered:
            raise Undecided("an unanswered drain may have taken any messages; record it as single dequeues")
        if len(self.calls) > _SEARCHED_MAX:
            raise GaveUp(GAVE_UP)
        empty: tuple[Hashable, ...] = ()
        return linearize(self.calls, empty, _apply, budget // (1 + len(self.calls) // 100))

    def _overtaken(self, stays: list[Stay]) -> Iterator[Anomaly]:
        ahead, longest = deque(stays), Stay(0, 0, 0)
        for message, (enqueue, *_) in self.enqueues.items():
            while ahead and ahead[0].since < self.calls[enqueue].invoked_ns:
                longest = max(longest, ahead.popleft(), key=lambda stay: stay.until)
            if message in self.dequeues and self._ended(dequeue := self.dequeues[message][0]) < longest.until:
                what = f"{message!r} overtook {self.calls[longest.enqueue].value!r}, which was enqueued before it"
                yield Anomaly("reordered", what, (longest.enqueue, enqueue, dequeue))

    def _wrongly_empty(self, stays: list[Stay]) -> Iterator[Anomaly]:
        occupied: list[Stay] = []
        for stay in stays:
            if occupied and stay.since < occupied[-1].until:
                occupied[-1] = occupied[-1]._replace(until=max(stay.until, occupied[-1].until))
            else:
                occupied.append(stay)
        for number in self.empties:
            empty = self.calls[number]
            place = bisect_left(occupied, empty.invoked_ns, key=lambda stay: stay.since)
            if place and empty.ended_ns < occupied[place - 1].until:
                yield Anomaly("stale-read", f"{empty.name} found the queue empty while it held messages", (number,))


def _apply(queue: tuple[Hashable, ...], call: Call) -> tuple[Hashable, ...] | None:
    if call.f == "enqueue":
        return (*queue, call.value)
    head = queue[0] if queue else None
    if call.outcome == "unknown" or call.value == head:
        return queue[1:]
    return None
