"""The ``set`` workload: generates and checks additions to sets that only grow, and reads of them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, ClassVar

from blackstart.history import EVENTUAL, LINEARIZABLE, Anomaly, Call, Model
from loadgen.workloads.objects import ObjectWorkload
from reports.judges.checkers.workloads import sets


class Sets(ObjectWorkload):
    """The ``set`` workload: additions to sets that only grow, and reads of them."""

    name = "set"
    functions = ("add", "read")
    result_type = list[str]
    models = (LINEARIZABLE, EVENTUAL)
    value_types: ClassVar = {"add": Any, "read": tuple[Any, ...] | None}
    keeps_writes_as = "collection"

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return sets.check(calls, model)
