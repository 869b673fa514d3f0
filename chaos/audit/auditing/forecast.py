"""Estimates from a Compose file alone how long an audit that finds nothing will take. Pure."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import NamedTuple

from chaos.audit.auditing.auditor import CUTS_UNDER_JOURNEYS
from chaos.audit.auditing.copies import Fit, fit_of
from chaos.audit.auditing.queue import STARTS
from chaos.audit.model.layout import Layout
from chaos.audit.planning.playbooks import duration_s
from chaos.audit.planning.series import RECREATE, REHEARSALS, Experiment

USUAL_CORES = 0.3
"""What a small project keeps busy under an audit's load. Its workers take as much again."""
START_S, DISCOVERY_S, CONTROLS_S = 12.0, 20.0, 35.0
RECOVERY_S = 3.0
READING_S = 8.0
"""For the journeys' proof, their final reads, and the restart of callers and caches."""


class Forecast(NamedTuple):
    seconds: float
    copies: int
    by_experiment: dict[Experiment, float]
    """How long each takes on its copy, with its usual repetitions."""


def usual_fit(layout: Layout, free_cores: int) -> Fit:
    """On a machine with memory to spare."""
    within_s = layout.traffic.within_s()
    cores = 2 * USUAL_CORES if within_s else USUAL_CORES
    return fit_of(cores, 0, free_cores, sys.maxsize, within_s)


def forecast(experiments: Sequence[Experiment], layout: Layout, timeout_s: float, fit: Fit) -> Forecast:
    busy_s = {one: _plays(one, layout) * _busy_s(one, layout, timeout_s) for one in experiments}
    whole_s = {one: busy_s[one] + _plays(one, layout) * _waiting_s(one, layout) for one in experiments}
    series_s = max(sum(busy_s.values()) / fit.busy, sum(whole_s.values()) / fit.copies, *whole_s.values(), 0.0)
    # The first copy starts from nothing, and again as a clone.
    preparation_s = 2 * START_S + DISCOVERY_S + (CONTROLS_S if layout.traffic.journeys else 0.0)
    return Forecast(preparation_s + series_s, fit.copies, whole_s)


def _plays(experiment: Experiment, layout: Layout) -> int:
    """Only the controls will show which volumes have the journeys' data."""
    has_client = layout.has_client(experiment.service)
    is_under_journeys = experiment.fault == "power-off" and experiment.writes != has_client
    return CUTS_UNDER_JOURNEYS if is_under_journeys and layout.traffic.journeys else 1


def _busy_s(experiment: Experiment, layout: Layout, timeout_s: float) -> float:
    reading_s = READING_S if _reads_journeys(experiment, layout) else 0.0
    starts = STARTS.get(experiment, int(experiment.alerts))
    return duration_s(experiment, layout, timeout_s) + RECOVERY_S + reading_s + starts * START_S


def _waiting_s(experiment: Experiment, layout: Layout) -> float:
    """For work in the background that is done twice, which only a list shows."""
    if not _reads_journeys(experiment, layout):
        return 0.0
    return layout.traffic.within_s(only_listed=experiment not in REHEARSALS)


def _reads_journeys(experiment: Experiment, layout: Layout) -> bool:
    return bool(layout.traffic.journeys) and experiment != RECREATE and not experiment.uses_client(layout)
