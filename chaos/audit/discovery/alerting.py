"""Finds an audited project's own Prometheus, and adds what the experiments show of its alerts to the audit's result."""

from __future__ import annotations

import re
from typing import Final
from urllib.parse import urlsplit

from chaos.alerts.servers import Servers, Unreadable
from chaos.alerts.settings import Server
from chaos.audit.copy.paging import PROMETHEUS
from chaos.audit.docker.sandbox import Sandbox, address_of
from chaos.audit.judging.routes import Observation
from chaos.audit.model.layout import Layout, Monitoring, role_of
from chaos.audit.planning.gaps import Gap
from chaos.audit.planning.series import Experiment
from chaos.engine.probes.asking import ProbeTarget
from chaos.playbook.questions import ADDRESS
from reports.audit.result import AlertOutcome, Audit, Finding, Untested
from reports.rundir.verdict import AlertGrade

MARGIN_S: Final = 5.0
NOTICE_MAX_S: Final = 300.0
DEFAULT_SCRAPE_S: Final = 60.0
REMEDY: Final = (
    "Alert on what users meet: errors and latency at the front, or a probe from outside, and on absent() series."
)


def find_monitoring(sandbox: Sandbox, layout: Layout) -> Monitoring | Gap | None:
    """The project's monitoring, or why its alerts cannot be graded; None if it has no Prometheus."""
    containers = {name: found[0] for name, found in sandbox.running().items() if name in layout.services}
    servers: dict[str, Server] = {}
    for name, kind in sandbox.servers.items():
        if name in containers and layout.services[name].port:
            url = f"http://{ADDRESS}:{layout.services[name].port}{_route_prefix(containers[name]['Args'])}"
            servers.setdefault(kind, Server(url=url, node=role_of(name)))
    if PROMETHEUS not in servers:
        return None
    addresses = {role_of(name): address_of(container) for name, container in containers.items()}
    reader = Servers(servers[PROMETHEUS], servers.get("alertmanager"), lambda node: ProbeTarget(addresses[node]))
    try:
        rules, _ = reader.rules()
        reader.received()
        scrape_s = reader.scrape_interval_s() or DEFAULT_SCRAPE_S
    except Unreadable as error:
        return _gap(str(error))
    if not rules:
        return _gap("Prometheus has no alerting rules")
    if not layout.traffic:
        return _gap("there is no load to measure harm")
    notice_s = 2 * scrape_s + max(rule.interval_s for rule in rules) + MARGIN_S
    if notice_s > NOTICE_MAX_S:
        return _gap(f"with its intervals, each fault would have to last for {notice_s:g} s")
    return Monitoring({kind: server.model_dump(exclude_defaults=True) for kind, server in servers.items()}, notice_s)


def _gap(why: str) -> Gap:
    return Gap("alerts", f"the project's alerts are not graded: {why}", is_optional=True)


def _route_prefix(arguments: list[str]) -> str:
    """The path below which a server has its API."""
    for option in ("route-prefix", "external-url"):
        if found := re.search(rf"--web\.{option}[= ](\S+)", " ".join(arguments)):
            return urlsplit(found[1]).path.rstrip("/")
    return ""


def add_grade(result: Audit, experiment: Experiment, seen: Observation, *, is_required: bool) -> Finding | None:
    """Add how the alerts did in an experiment. If they are required, harm that none notices is a finding."""
    grade = seen.alerts.faults[0] if seen.alerts and seen.alerts.faults else None
    if seen.trouble or grade is None or grade.grade == "unknown":
        why = f"{experiment.name} proved nothing: {seen.trouble or (grade.text if grade else 'no alerts were read')}"
        result.untested.append(Untested(f"untested:{experiment.name}", why, blocks=is_required))
        return None
    outcome = AlertOutcome(name=experiment.name, title=experiment.title, run=seen.run, grade=grade)
    outcome.is_late = grade.grade == "pending" and _soonest_s(grade) > result.alert_within_s
    result.alerts.append(outcome)
    if not (is_required and outcome.is_unnoticed):
        return None
    finding = Finding(
        id=f"unnoticed:{experiment.service}:{experiment.fault}",
        kind="unnoticed",
        what=outcome.sentence,
        affected=[],
        experiments=[experiment.name],
        run=seen.run,
        playbook="",
        targets="",
        detail="\n".join(grade.reasons),
        seen=1,
        plays=1,
        remedy=REMEDY,
    )
    result.add(finding)
    return finding


def _soonest_s(grade: AlertGrade) -> float:
    """How long after the harm began the first of the alerts that stayed pending would have fired."""
    harm = grade.harm
    lasting = [alert for alert in grade.alerts if not alert.muted and not alert.has_lapsed(harm.ended_s or 0.0)]
    return min((alert.would_fire_s or 0.0 for alert in lasting), default=0.0) - (harm.began_s or 0.0)
