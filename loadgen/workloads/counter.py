"""The ``counter`` workload: generates and checks additions to counters that start at 0, and reads of them."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import ClassVar

from blackstart.history import EVENTUAL, LINEARIZABLE, Anomaly, Call, Model
from loadgen.workloads.objects import ObjectWorkload
from reports.judges.checkers.workloads import counter


class Counters(ObjectWorkload):
    """The ``counter`` workload: additions to counters, and reads of them."""

    name = "counter"
    functions = ("add", "read")
    result_type = int
    models = (LINEARIZABLE, EVENTUAL)
    value_types: ClassVar = {"add": int, "read": int | None}

    def argument(self, random: Random) -> int:
        return random.randint(1, 3)

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return counter.check(calls, model)
