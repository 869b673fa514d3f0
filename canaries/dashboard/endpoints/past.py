"""Reads the past of one endpoint for its page: uptime, latency, error budgets, alarms and failed probes."""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import Any, Final, NamedTuple

from pydantic import TypeAdapter, ValidationError

from canaries.dashboard.budgets import budget_row
from canaries.dashboard.endpoints.latency import Column, latency_chart, time_ticks
from canaries.dashboard.words import DAY_S, HOUR_S
from canaries.history.incidents import FailedProbe, read_failures, read_incidents
from canaries.history.series import COARSE_S, FINE_S, KEPT_S, Uptime
from canaries.history.uptime import copy_endpoint, scratch_database
from canaries.rules.account import WindowTotals, seconds_watched, slices
from canaries.rules.budget import OBJECTIVES, SERIES, ErrorBudget, budget_of
from canaries.rules.objective import DEFAULT, Objective


class Range(NamedTuple):
    """A period that an endpoint's page can show, with the seconds of each column and between two labels."""

    label: str
    length_s: float
    step_s: float
    tick_s: float


RANGES: Final = {
    "1h": Range("1 hour", HOUR_S, 60.0, 600.0),
    "6h": Range("6 hours", 6 * HOUR_S, 300.0, HOUR_S),
    "24h": Range("24 hours", DAY_S, 1200.0, 4 * HOUR_S),
    "7d": Range("7 days", 7 * DAY_S, 2 * HOUR_S, DAY_S),
    "35d": Range("35 days", KEPT_S, 12 * HOUR_S, 7 * DAY_S),
}
DEFAULT_RANGE: Final = "24h"
_COLUMNS: Final = """
SELECT CAST((end - :begin - 0.001) / :step AS INTEGER), sum(sent), sum(good), avg(nullif(p50_ms, 0)), max(p99_ms)
FROM {table} WHERE end > :begin AND end <= :end AND sent > 0 GROUP BY 1
"""


def history_of(run: Path, name: str, now: float, budgets: Sequence[ErrorBudget], window_s: float) -> dict[str, Any]:
    """The template's context. ``budgets`` are those that the run keeps for this endpoint, if any."""
    charts = {}
    with suppress(sqlite3.Error), scratch_database() as db:  # the page says that it has no charts
        copy_endpoint(run / SERIES, name, now, db)
        watched = seconds_watched(db, 0.0, window_s or COARSE_S)
        uptime = _account(db, DEFAULT[0], watched)
        for key, shown in RANGES.items():
            # Columns that are shorter than a window would show false gaps.
            charts[key] = _chart(db, uptime, now, shown._replace(step_s=max(shown.step_s, window_s)))
        shared = [objective for objective in _objectives(run) if not budgets and _applies(objective, name)]
        budgets = budgets or [budget_of(one, name, _account(db, one, watched), now, {}, ()) for one in shared]
    return {
        "now": now,
        "charts": charts,
        # For one endpoint, the objective of all and that of each may come to the same.
        "budgets": [row for row, _ in groupby(budget_row(budget, f"endpoint {name}") for budget in budgets)],
        "incidents": read_incidents(run / "canaries", name),
        "failures": _without_repeats(read_failures(run / "canaries", name)),
    }


def _without_repeats(failures: Iterable[FailedProbe]) -> list[tuple[FailedProbe, int]]:
    """The newest of each series of equal failures, with the length of the series."""
    series = [list(alike) for _, alike in groupby(failures, lambda one: (one.operation, one.error, one.answer))]
    return [(alike[0], len(alike)) for alike in series]


def _chart(db: sqlite3.Connection, account: WindowTotals, now: float, shown: Range) -> dict[str, Any]:
    """``account`` has the endpoint's uptime. Only columns that are shorter than its slices go by probes."""
    length_s, step_s = shown.length_s, shown.step_s
    end = math.ceil(now / step_s) * step_s
    period = {"begin": end - length_s, "end": end, "step": step_s}
    table = "fine" if length_s <= FINE_S else "coarse"
    probes = {index: rest for index, *rest in db.execute(_COLUMNS.format(table=table), period)}
    width, columns = math.ceil(length_s / step_s), []
    for index in range(width):
        begin = period["begin"] + index * step_s
        sent, good, p50, p99 = probes.get(index, (0, 0, None, None))
        share = _uptime(account, begin, begin + step_s) if step_s >= COARSE_S else None
        if share is None and sent:
            share = good / sent
        if share is not None:
            columns.append(Column(index, begin, share, p50, p99))
    return {
        **period,
        "label": shown.label,
        "width": width,
        "columns": columns,
        "uptime": _uptime(account, period["begin"], end),
        "latency": latency_chart(columns, width),
        "ticks": time_ticks(period["begin"], end, shown.tick_s),
    }


def _uptime(account: WindowTotals, begin: float, end: float) -> float | None:
    totals = account.between(begin, end - 1)
    return Uptime(totals.watched_s, totals.lost_s).share


def _objectives(run: Path) -> Sequence[Objective]:
    try:
        return TypeAdapter(list[Objective]).validate_json((run / OBJECTIVES).read_bytes())
    except (OSError, ValidationError):
        return DEFAULT[:1]


def _account(db: sqlite3.Connection, objective: Objective, watched: dict[float, float]) -> WindowTotals:
    """An objective's totals over the probes of the one endpoint that ``db`` has."""
    account = WindowTotals()
    for end, _, totals in slices(db, objective, 0.0, watched):
        account.add(end, totals)
    return account


def _applies(objective: Objective, name: str) -> bool:
    """Whether it is an objective on availability that an endpoint shares with others."""
    return objective.within is None and objective.selection is None and name in (objective.az or [name])
