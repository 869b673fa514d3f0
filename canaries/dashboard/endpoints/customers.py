"""Customers beside canaries: what each source has counted lately, and the objectives that are no endpoint's. Pure."""

from __future__ import annotations

from collections import defaultdict
from typing import Any, Final, NamedTuple

from canaries.dashboard.budgets import LATE_S, budget_row, source_row, subject_of
from canaries.dashboard.state import PageState
from canaries.rules.budget import most_spent
from canaries.sources.counts import CANARIES, Requests, SourceReading, together
from reports.phrases import ago
from reports.render.picture.shares import shown

WORST_MAX: Final = 3
OBJECTIVES_MAX: Final = 6


class SourceLine(NamedTuple):
    """The newest window of one source. ``worst`` are its tables or routes with most server errors, in words."""

    name: str
    tone: str
    share: str
    detail: str
    worst: str


def source_lines(state: PageState) -> list[SourceLine]:
    """A line for each source, and last one for the canaries; none if there are only canaries."""
    if all(reading.source == CANARIES for reading in state.readings):
        return []
    readings = sorted(state.readings, key=lambda reading: reading.source == CANARIES)
    return [_line(reading, max(0.0, state.read_wall - reading.end)) for reading in readings]


def objective_lines(state: PageState) -> tuple[list[dict[str, Any]], int]:
    """The most spent of the budgets that no endpoint's row shows, and the number of the others."""
    shared = [budget for budget in state.budgets if budget.source or budget.az is None]
    listed = most_spent(shared, OBJECTIVES_MAX)
    return [budget_row(budget, subject_of(budget, "endpoint")) for budget in listed], len(shared) - len(listed)


def _line(reading: SourceReading, age_s: float) -> SourceLine:
    if reading.problem:
        return SourceLine(reading.source, "warn", "unreadable", "", reading.problem)
    row = source_row(reading, age_s)
    detail = f"{reading.requests.total:,.0f} requests in {ago(reading.window_s)}"
    if age_s > LATE_S:
        detail += f", {ago(age_s)} ago"
    return SourceLine(reading.source, row["tone"], row["share"], detail, _worst(reading))


def _worst(reading: SourceReading) -> str:
    parts: dict[str, list[Requests]] = defaultdict(list)
    for labels, requests in reading.counts.items():
        subject = labels.endpoint if reading.source == CANARIES else labels.subject
        parts[subject].append(requests)
    totals = {subject: together(requests) for subject, requests in parts.items() if subject}
    failing = [subject for subject, requests in totals.items() if requests.server_error]
    failing.sort(key=lambda subject: -totals[subject].server_error)
    words = ", ".join(f"{subject} ({shown(totals[subject].availability)})" for subject in failing[:WORST_MAX])
    if len(failing) > WORST_MAX:
        words += f" and {len(failing) - WORST_MAX:,} more"
    return words
