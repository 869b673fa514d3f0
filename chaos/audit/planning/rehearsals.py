"""Generates the playbook and the load for an audit's rehearsal of a restore, an upgrade or a surge. Pure."""

from __future__ import annotations

from typing import Any

from chaos.audit.model.layout import ROUTE_RATE, Layout, SurgePlan
from chaos.audit.planning.effects import LIMITS_AFTER_A_SURGE
from chaos.audit.planning.series import REHEARSALS, RESTORE_EXPERIMENT, SURGE_CONTROL, Experiment
from reports.judges.words.rehearsals import RESTORE_BACKUP, SURGE, UPGRADE

REHEARSED = tuple(experiment.fault for experiment in (*REHEARSALS, SURGE_CONTROL))
RATE_MAX, USERS = 40.0, 4
BEFORE_S, BEFORE_SURGE_S = 4.0, 10.0
DURATION_MAX_S = 4 * 3600

Document = dict[str, Any]


def load(experiment: Experiment, layout: Layout, timeout_s: float) -> Document:
    """The target file's. A surge only reads, or the data would grow with it."""
    traffic = layout.traffic
    source: Document = {"urls": list(traffic.urls)} if traffic.urls else {}
    if experiment.surge is None:
        source |= {"journey": list(traffic.creating_journeys()), "host": traffic.host}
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
    healthy = {"name": "healthy", "query": "redundancy", "tolerance": ">= 1"}
    return document | {
        "load": {"rate": _rate(layout), "users": USERS},
        "steady-state-hypothesis": {"within": recovery_s, "probes": [healthy]},
        "method": [{"name": experiment.name, **action}],
        "report": {"before": BEFORE_S, "after": after_s},
    }


def _rate(layout: Layout) -> float:
    """Each journey and each URL gets the same share."""
    traffic = layout.traffic
    each = min(layout.route_rate if traffic.urls else layout.write_rate, ROUTE_RATE)
    return min(RATE_MAX, each * (len(traffic.creating_journeys()) + len(traffic.urls)))


def _surge(experiment: Experiment, plan: SurgePlan, recovery_s: float, after_s: float) -> Document:
    # The audit waits for each route. This only lets the playbook fail by itself.
    least = 1 - LIMITS_AFTER_A_SURGE.failing_share
    probes = [{"name": "available", "query": "availability", "tolerance": f">= {least}"}]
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
