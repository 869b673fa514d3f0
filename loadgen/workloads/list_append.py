"""The ``list-append`` workload: transactions that append to lists and read them, as in Jepsen's checker Elle."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from random import Random
from typing import Any, ClassVar

import msgspec

from blackstart.client import BadClient, Client, Invocation
from blackstart.history import LINEARIZABLE, Anomaly, Call, Model
from blackstart.workload import Workload
from loadgen.workloads.objects import converted
from reports.judges.checkers.workloads import transactional

STEPS_MAX = 4


class _Append(msgspec.Struct, tag="append", array_like=True, forbid_unknown_fields=True):
    key: Any
    element: Any


class _ReadList(msgspec.Struct, tag="r", array_like=True, forbid_unknown_fields=True):
    key: Any
    elements: tuple[Any, ...] | None


class Transactional(Workload):
    """The base of workloads whose only function is a transaction: a list of steps, each ``[kind, key, value]``."""

    functions = ("txn",)
    reads = ("txn",)
    models = (*transactional.MODELS, LINEARIZABLE)

    @classmethod
    def can_refute(cls, call: Call) -> bool:
        return super().can_refute(call) and any(kind in ("r", "read") for kind, _, _ in call.value)


class ListAppend(Transactional):
    """The ``list-append`` workload: transactions that append to lists and read them."""

    name = "list-append"
    value_types: ClassVar = {"txn": list[_Append | _ReadList]}
    keeps_writes_as = "collection"

    def next(self, random: Random, *, read_only: bool = False) -> Invocation:
        appends = [not read_only and random.random() < 0.5 for _ in range(random.randint(1, STEPS_MAX))]
        steps: list[list[str | None]] = []
        for is_append in appends:
            key = self.choose_key(random, writes=is_append)
            if is_append:
                steps.append(["append", key, self.unique_value()])
            else:
                steps.append(["r", key, None])
        return Invocation("txn", "", steps)

    def final_reads(self, write: Invocation) -> Iterator[Invocation]:
        for _, key, _ in write.value:
            yield Invocation("txn", "", [["r", key, None]])

    def perform(self, client: Client, invocation: Invocation) -> list[list[Any]]:
        """The steps, with what each read."""
        steps = [list(step) for step in invocation.value]  # a copy, which the client cannot change
        result = client.invoke(invocation)
        lists = converted(invocation, result, list[list[str]])
        reading = [step for step in steps if step[0] == "r"]
        if len(lists) != len(reading):
            raise BadClient(f"txn returned {result!r:.60}: return one list for each 'r' step")
        for step, elements in zip(reading, lists, strict=True):
            step[2] = elements
        return steps

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return transactional.check_lists(calls, model)
