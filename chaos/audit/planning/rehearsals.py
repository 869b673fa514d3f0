"""Generates the playbook and the load for an audit's rehearsal of a restore, an upgrade or a surge. Pure."""

from __future__ import annotations

import math
from typing import Any

from chaos.audit.judging.routes import ERRORS_MAX
from chaos.audit.model.layout import Layout, SurgePlan
from chaos.audit.planning.series import REHEARSALS, RESTORE_EXPERIMENT, SURGE_CONTROL, Experiment
from reports.rehearsals import RESTORE_BACKUP, SURGE, UPGRADE

REHEARSED = tuple(experiment.fault for experiment in (*REHEARSALS, SURGE_CONTROL))
WRITE_RATE_MAX, USERS = 5.0, 4
BEFORE_S, BEFORE_SURGE_S = 4.0, 10.0
DURATION_MAX_S = 4 * 3600

Document = dict[str, Any]


def load(experiment: Experiment, layout: Layout, timeout_s: float) -> Document:
    """The target file's. A surge only reads, or the data would grow with it."""
    traffic = layout.traffic
    source: Document = {"urls": list(traffic.urls)}
    if experiment.surge is None:
        source = {"journey": list(traffic.creating_journeys()), "host": traffic.host}
    if traffic.aliases:
        source["aliases"] = list(traffic.aliases)
    return source | {"ports": traffic.destinations(), "timeout": timeout_s}


def playbook(experiment: Experiment, layout: Layout, recovery_s: float, after_s: float) -> Document:
    document = {"title": experiment.title, "safety": {"max-duration": DURATION_MAX_S}}
    if experiment.surge is not None:
        return document | _surge(experiment, experiment.surge, recovery_s, after_s)
    if experiment == RESTORE_EXPERIMENT:
        assert layout.rehearsals.backup is not None
        action = {"action": RESTORE_BACKUP, "with": layout.rehearsals.backup.model_dump(by_alias=True)}
    else:
        action = {"action": UPGRADE, "with": {"from": layout.rehearsals.older}}
    rate = min(layout.write_rate, WRITE_RATE_MAX) * len(layout.traffic.creating_journeys())
    healthy = {"name": "healthy", "query": "redundancy", "tolerance": ">= 1"}
    return document | {
        "load": {"rate": rate, "users": USERS},
        "steady-state-hypothesis": {"within": recovery_s, "probes": [healthy]},
        "method": [{"name": experiment.name, **action}],
        "report": {"before": BEFORE_S, "after": after_s},
    }


def _surge(experiment: Experiment, plan: SurgePlan, recovery_s: float, after_s: float) -> Document:
    probes = [
        {"name": "available", "query": "availability", "tolerance": f">= {1 - ERRORS_MAX / 2}"},
        {"name": "prompt", "query": "latency", "tolerance": f"p50 <= {math.floor(1000 * plan.slow_s / 2)}ms"},
    ]
    action: Document = {"action": "human", "prompt": "Does everything work?"}  # a playbook needs one
    if experiment.fault == SURGE:
        action = {"action": SURGE, "for": plan.seconds, "with": {"rate": round(plan.peak - plan.held, 2)}}
    hypothesis: Document = {"probes": probes}
    if recovery_s:
        hypothesis["within"] = recovery_s
    return {
        "load": {"rate": round(plan.held, 2)},
        "steady-state-hypothesis": hypothesis,
        "method": [{"name": experiment.name, **action}],
        "report": {"before": BEFORE_SURGE_S, "after": round(after_s)},
    }
