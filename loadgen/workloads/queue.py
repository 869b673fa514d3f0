"""The ``queue`` workload: generates operations that enqueue and dequeue messages, and checks their history."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, ClassVar

from blackstart.history import Anomaly, Call, Model
from loadgen.workloads.objects import ObjectWorkload
from reports.judges.checkers.workloads import queue


class Queues(ObjectWorkload):
    """The ``queue`` workload: messages that are enqueued and dequeued."""

    name = "queue"
    functions = ("enqueue", "dequeue")
    reads = ("dequeue", "drain")
    reads_consume = True
    result_type = str | None
    models = queue.MODELS
    value_types: ClassVar = {"enqueue": Any, "dequeue": Any, "drain": tuple[Any, ...]}
    keeps_writes_as = "queue"

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return queue.check(calls, model)
