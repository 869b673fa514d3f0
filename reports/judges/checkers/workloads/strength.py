"""Orders consistency models by strength: which imply which."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from blackstart.history import LINEARIZABLE, Model
from reports.judges.checkers.workloads.queue import AT_LEAST_ONCE, AT_MOST_ONCE
from reports.judges.checkers.workloads.transactional import MODELS as ISOLATION

STRICT = (LINEARIZABLE, "strict-serializable")
"""Each implies every other model of its workload."""
REAL_TIME = (*STRICT, "strong-snapshot-isolation")
"""The models under which no read is stale."""


def strongest(models: Iterable[str], holds: Callable[[str], bool]) -> list[str]:
    """The models that hold and follow from no other that does. Give each before those that it implies."""
    found: list[str] = []
    for model in models:
        if not any(_implies(Model.parse(other), Model.parse(model)) for other in found) and holds(model):
            found.append(model)
    return found


def _implies(one: Model, other: Model) -> bool:
    if one.name == other.name:
        return one.staleness_ns <= other.staleness_ns
    if one.name in ISOLATION and other.name in ISOLATION:
        return ISOLATION[one.name].implies(ISOLATION[other.name])
    if one.name == "exactly-once":
        return other.name in (AT_LEAST_ONCE, AT_MOST_ONCE)
    return one.name in STRICT or other.name == "invariants"
