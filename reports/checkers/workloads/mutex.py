"""A lock that is free at first. As in Knossos, any process may release it."""

from __future__ import annotations

from collections.abc import Sequence

from reports.checkers.anomaly import Anomaly
from reports.checkers.workloads.model import Model
from reports.checkers.workloads.sequential import linearize
from reports.histories.calls import Call


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    def apply(held: bool, call: Call) -> bool | None:
        return not held if held == (call.f == "release") else None

    return linearize(calls, False, apply, model.budget, few_states=True)
