"""Predicts from the Compose file alone what an audit will discover once it starts a private copy. Pure."""

from __future__ import annotations

import os

from chaos.audit.copy.paging import PROMETHEUS, server_in
from chaos.audit.copy.project import Project, declared_links, replicas
from chaos.audit.model import stores
from chaos.audit.model.layout import Layout, Monitoring, Service, Store, Traffic, Volume, role_of
from loadgen.clients import SHIPPED

USUAL_NOTICE_S = 50.0
"""With scrapes and evaluations every 15 s."""


def expected(project: Project, traffic: Traffic) -> Layout:
    jobs = project.jobs()
    services = {}
    for name, written in project.services.items():
        if name in jobs or name in project.sidecars():
            continue
        store = _store(written.get("image", ""))
        volumes = () if store else _volumes(project, name)
        services[name] = Service(replicas(written), store=store, volumes=volumes)
    links = {link: 1.0 for link in declared_links(project) if set(link) <= services.keys()}
    write_links = set(links) if traffic.journeys else set()
    return Layout(services, traffic, links, write_links=write_links, monitoring=_monitoring(project))


def _monitoring(project: Project) -> Monitoring | None:
    kinds = {name: server_in(name, service) for name, service in project.services.items()}
    servers = {kind: {"node": role_of(name)} for name, kind in kinds.items() if kind}
    return Monitoring(servers, USUAL_NOTICE_S) if PROMETHEUS in servers else None


def _store(image: str) -> Store | None:
    kind = stores.kind_by_image(image)
    if not kind:
        return None
    if stores.client_of(kind).is_in_memory:
        return Store(kind, cache=False)
    # Any directory stands for a disk, and any settings for a login that works.
    return Store(kind, cache=False, data="/", settings={} if kind in SHIPPED else None)


def _volumes(project: Project, name: str) -> tuple[Volume, ...]:
    """The directories that a service may write to. One that several have counts for the first."""
    volumes = []
    for mount in project.services[name]["volumes"]:
        source = mount["source"]
        if not source or mount.get("read_only") or (mount["type"] == "bind" and os.path.isfile(source)):
            continue
        users = (user for user, service in project.services.items() if _writes_to(service["volumes"], source))
        if next(users) == name:
            volumes.append(Volume(mount["target"]))
    return tuple(volumes)


def _writes_to(mounts: list[dict[str, str]], source: str) -> bool:
    return any(mount["source"] == source and not mount.get("read_only") for mount in mounts)
