"""Records in an audit's result what the audit has discovered about the Compose project. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from chaos.audit.copy.project import Project, declared_links
from chaos.audit.model.layout import Layout, Link
from chaos.audit.planning.gaps import advice_for, possible_links
from chaos.audit.planning.series import tiers
from reports.judges.audit import Audit, Dependency, ServiceInfo


def describe(result: Audit, layout: Layout, project: Project) -> None:
    result.routes = {route: round(1000 * usual_s, 1) for route, usual_s in layout.usual_s.items()}
    result.dependencies = sorted(layout.links)
    result.journeys = list(layout.traffic.journeys)
    result.services = list(_services(layout, project))
    declared = possible_links(layout, declared_links(project))
    result.links = [_dependency(link, layout) for link in sorted({*layout.links, *declared})]


def _services(layout: Layout, project: Project) -> Iterator[ServiceInfo]:
    for tier, names in enumerate(tiers(layout)):
        for name in names:
            written = project.services[name]
            restarts = written.get("restart", "no") != "no" or "restart_policy" in (written.get("deploy") or {})
            store = layout.store_of(name)
            if store is None:
                yield ServiceInfo(name, tier, "", False, restarts)
            else:
                yield ServiceInfo(name, tier, store.kind, store.cache, restarts, store.purpose)


def _dependency(link: Link, layout: Layout) -> Dependency:
    caller, name = link
    if link in layout.consumers:
        return Dependency(caller, name, "jobs")
    if layout.is_loaded(link):
        by = layout.routes_over(link)
        if link in layout.write_links:
            by.append("the journeys' writes")
        return Dependency(caller, name, "load", by)
    if layout.links.get(link) or layout.idle.get(link):
        return Dependency(caller, name, "background", advice=advice_for(name))
    return Dependency(caller, name, "none", advice=advice_for(name))
