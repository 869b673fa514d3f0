"""Checks histories of a lock that is free at first. As in Knossos, any process may release it."""

from __future__ import annotations

from collections.abc import Sequence

from blackstart.history import Anomaly, Call, Model
from reports.judges.checkers.workloads.sequential import linearize


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    def apply(held: bool, call: Call) -> bool | None:
        return not held if held == (call.f == "release") else None

    return linearize(calls, False, apply, model.budget, few_states=True)
