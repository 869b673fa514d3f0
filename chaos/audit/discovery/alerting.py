"""Finds an audited project's own Prometheus and Alertmanager."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final
from urllib.parse import urlsplit

from chaos.alerts.servers import Servers, Unreadable
from chaos.alerts.settings import Server
from chaos.audit.copy.paging import PROMETHEUS
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.model.layout import Layout, Monitoring, role_of
from chaos.audit.planning.gaps import Gap
from chaos.engine.probes.asking import ProbeTarget
from chaos.playbook.questions import ADDRESS

MARGIN_S: Final = 5.0
NOTICE_MAX_S: Final = 300.0
DEFAULT_SCRAPE_S: Final = 60.0


def find_monitoring(sandbox: Sandbox, layout: Layout) -> Monitoring | Gap | None:
    """The project's monitoring, or why its alerts cannot be graded; None if it has no Prometheus."""
    containers = {name: found[0] for name, found in sandbox.running().items() if name in layout.services}
    servers: dict[str, Server] = {}
    for name, kind in sandbox.servers.items():
        if name in containers and layout.services[name].port:
            url = f"http://{ADDRESS}:{layout.services[name].port}{_route_prefix(containers[name].argv)}"
            servers.setdefault(kind, Server(url=url, node=role_of(name)))
    if PROMETHEUS not in servers:
        return None
    addresses = {role_of(name): container.address for name, container in containers.items()}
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


def _route_prefix(arguments: Sequence[str]) -> str:
    """The path below which a server has its API."""
    for option in ("route-prefix", "external-url"):
        if found := re.search(rf"--web\.{option}[= ](\S+)", " ".join(arguments)):
            return urlsplit(found[1]).path.rstrip("/")
    return ""
