"""The ``sequence`` workload: generates and checks requests for increasing numbers, such as ids and fencing tokens.

Each number is greater than all that were issued before; gaps are allowed.

``increment`` issues a number, and ``read`` returns the latest, or nil at first. The numbers themselves give the order
of the operations, so the check needs no search.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from random import Random
from typing import ClassVar

from blackstart.client import Client, Invocation
from blackstart.history import LINEARIZABLE, NEVER_NS, Anomaly, Call, Model
from loadgen.workloads.objects import ObjectWorkload, converted

Rank = tuple[float, bool]
"""The place of an operation in the order: its number, and whether it only read that."""


class Sequences(ObjectWorkload):
    """The ``sequence`` workload: increments that issue ever greater numbers, and reads of the latest."""

    name = "sequence"
    functions = ("increment", "read")
    models = (LINEARIZABLE,)
    value_types: ClassVar = {"increment": int | None, "read": int | None}

    def argument(self, random: Random) -> None:
        return None

    def perform(self, client: Client, invocation: Invocation) -> int | None:
        result = client.invoke(invocation)
        if result is None and invocation.function == "read":
            return None
        if isinstance(result, str) and result.isdecimal():  # as the read of a register returns it
            return int(result)
        return int(converted(invocation, result, int))

    @classmethod
    def can_refute(cls, call: Call) -> bool:
        return call.outcome == "ok"

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        by_rank: defaultdict[Rank, list[int]] = defaultdict(list)
        for position, call in enumerate(calls):
            if call.outcome == "ok":
                number = -math.inf if call.value is None else call.value
                by_rank[number, call.f == "read"].append(position)
        return [*_duplicated(calls, by_rank), *_out_of_order(calls, by_rank)]


def _duplicated(calls: Sequence[Call], by_rank: dict[Rank, list[int]]) -> Iterator[Anomaly]:
    for (number, is_read), (first, *others) in by_rank.items():
        if others and not is_read:
            what = f"{calls[first].name} and {calls[others[0]].name} both got {number}"
            yield Anomaly("duplicated", what, (first, others[0]))


def _out_of_order(calls: Sequence[Call], by_rank: dict[Rank, list[int]]) -> Iterator[Anomaly]:
    """Find operations that began after one had ended which comes later in the order, and numbers from nowhere."""

    def ended_ns(position: int) -> int:
        return calls[position].ended_ns

    only_read = []
    ends_first: int | None = None  # of all operations that come later
    for rank in sorted(by_rank, reverse=True):
        positions = by_rank[rank]
        if ends_first is not None:
            lower, higher = calls[positions[-1]], calls[ends_first]
            if higher.ended_ns < lower.invoked_ns:
                what = f"{lower.name} got {lower.value}, although {higher.name} had got {higher.value} before it began"
                yield Anomaly("went-back", what, (ends_first, positions[-1]))
            positions = [*positions, ends_first]
        ends_first = min(positions, key=ended_ns)
        number, is_read = rank
        if is_read and number != -math.inf and (number, False) not in by_rank:
            only_read.append((positions[0], ended_ns(ends_first)))

    # Such a number must come from an unanswered increment. The earliest ones go to the lowest numbers.
    unanswered_ns = (call.invoked_ns for call in calls if call.f == "increment" and call.outcome == "unknown")
    for position, issued_by_ns in reversed(only_read):
        if next(unanswered_ns, NEVER_NS) > issued_by_ns:
            read = calls[position]
            yield Anomaly("unexpected", f"{read.name} read {read.value}, which had not been issued", (position,))
