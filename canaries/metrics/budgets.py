"""Exports the error budgets of availability objectives as Prometheus gauges. Pure.

So Grafana shows the live page's figures however little Prometheus keeps.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from blackstart._shared.prometheus import MetricFamily, MetricSample

if TYPE_CHECKING:
    from canaries.rules.budget import ErrorBudget

LEFT: Final = "error_budget_left_ratio"
BURN: Final = "error_budget_burn_rate"


def budget_families(budgets: Sequence[ErrorBudget]) -> Iterator[MetricFamily]:
    """Gauges of remaining budget and burn rate, if there are budgets."""
    for name, about, samples in (
        (LEFT, "What is left of the objective's budget.", [_sample(one, one.left) for one in budgets]),
        (BURN, "Over the last hour; at 1 the budget just lasts.", [_sample(one, one.burn_rate) for one in budgets]),
    ):
        if samples:
            yield MetricFamily(f"blackstart_{name}", "gauge", f"{about} NaN: no data.", samples)


def _sample(budget: ErrorBudget, value: float | None) -> MetricSample:
    return MetricSample({"objective": budget.objective, "az": budget.az or ""}, math.nan if value is None else value)
