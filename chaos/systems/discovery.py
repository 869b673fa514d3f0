"""Finds the nodes that a target file names. Read-only."""

from __future__ import annotations

import pkgutil
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from blackstart._shared.documents.problems import suggest
from blackstart.errors import InputError
from blackstart.machine import MachineNode
from chaos.machines.docker import engine, replicas
from chaos.machines.docker.containers import disk_of, networks_of
from chaos.machines.docker.replicas import ONE_OFF
from chaos.machines.docker.sharing import PROJECT, SERVICE, Inspected
from chaos.machines.record import TargetRecord
from chaos.systems import caches
from chaos.systems.file import NODES_MAX, WORD_PATTERN, TargetFile, TargetNode
from reports.rundir.records import Cache

PLACES = ("az", "rack", "role")
FINDERS = {
    "kubernetes": "chaos.kubernetes.discovery:discover",
    "on_hosts": "chaos.systems.hosts:discover_hosts",
}
"""By the attribute of a target file that asks for them. Without any, its nodes are containers."""


def discover(targets: TargetFile, path: Path, record_id: str) -> TargetRecord:
    """Find the nodes that a target file names. Raises :class:`InputError` if missing or unsuitable."""
    source = str(path.resolve())
    if targets.machine:
        nodes = tuple(targets.node(name, spec, spec.role or name) for name, spec in sorted(targets.nodes.items()))
        targets.refuse_unused_roles(nodes)
        kept = caches.among_roles(targets, nodes)
        return TargetRecord(id=record_id, source=source, members=nodes, machine=targets.machine, caches=kept)
    for attribute, finder in FINDERS.items():
        if getattr(targets, attribute):
            found: TargetRecord = pkgutil.resolve_name(finder)(targets, path, record_id)
            return found
    if (why := engine.missing_for_containers()) is not None:
        raise InputError(f"the containers of {path} cannot be reached: {why}")
    url = engine.place().url
    with engine.connect(url) as api:
        members = containers(targets, api)
        kept = kept_caches(targets, members, api)
    return TargetRecord(id=record_id, source=source, members=tuple(members), engine=url, caches=kept)


def kept_caches(targets: TargetFile, members: Sequence[MachineNode], api: Any) -> tuple[Cache, ...]:
    """The caches among the nodes, and in their Compose projects: a cache need not be a target."""
    if targets.load is None or not caches.reads_through_application(targets):
        return ()
    running = api.containers(all=False)
    names = {member.container: member.name for member in members}
    projects = {it["Labels"].get(PROJECT) for it in running if it["Id"] in names} - {None}
    found: dict[str, list[str]] = {}
    for listed in running:
        labels = listed["Labels"] or {}
        is_part = listed["Id"] in names or labels.get(PROJECT) in projects
        if is_part and caches.is_cache(_service(listed), [listed["Image"]], labels):
            found.setdefault(_service(listed), []).append(listed["Id"])
    remedy = "play on a private copy, with --compose" if targets.load.journey else caches.USE_A_JOURNEY
    return tuple(
        Cache(name=name, nodes=[names[it] for it in ids if it in names], remedy=f"{remedy}; {caches.UNLESS_NONE}")
        for name, ids in sorted(found.items())
    )


def containers(targets: TargetFile, api: Any) -> list[MachineNode]:
    """The containers that the file names, in the order of their names."""
    members = []
    for name, spec, found in _named(targets, api):
        for number, listed in enumerate(found, 1):
            own = f"{name}-{number}" if len(found) > 1 else name
            members.append(_member(targets, own, name, spec, api.inspect_container(listed["Id"]), api))
    if len(members) > NODES_MAX:
        raise InputError(f"the target file names {len(members)} containers; the limit is {NODES_MAX}")
    for field in ("container", "name"):
        counts = Counter(getattr(member, field) for member in members)
        if twice := [member.name for member in members if counts[getattr(member, field)] > 1]:
            raise InputError(f"the nodes {' and '.join(twice)} have the same {field}", hint="Name each once.")
    targets.refuse_unused_roles(members)
    return sorted(members, key=lambda member: member.name)


def _named(targets: TargetFile, api: Any) -> Iterator[tuple[str, TargetNode, list[Inspected]]]:
    scope = targets.labels | ({PROJECT: targets.compose} if targets.compose else {})
    listed = [it for it in api.containers(all=True) if _has(it, scope) and not _has(it, {ONE_OFF: "True"})]
    listed.sort(key=lambda it: (len(_name(it)), _name(it)))
    if scope and not listed:
        wanted = ", ".join(f"{label}={value}" for label, value in scope.items())
        raise InputError(f"no container has the labels {wanted}", hint="Start the system first: docker compose up -d")
    for name, spec in targets.nodes.items():
        found = [it for it in listed if _means(it, name, spec, in_project=bool(targets.compose))]
        if not found:
            known = sorted({_service(it) if targets.compose else _name(it) for it in listed})
            raise InputError(f"nodes.{name}: there is no such container{suggest(spec.service or name, known)}")
        yield name, spec, found
    if targets.nodes:
        return
    willing = [it for it in listed if any(f"blackstart.{place}" in it["Labels"] for place in PLACES)]
    if not willing:
        raise InputError(
            f"none of {', '.join(map(_name, listed))} is named as a target",
            hint="List them under 'nodes', or label them with blackstart.az, blackstart.rack or blackstart.role.",
        )
    for service in sorted(set(map(_service, willing))):
        yield service.lower(), TargetNode(), [it for it in willing if _service(it) == service]


def _has(listed: Inspected, labels: dict[str, str]) -> bool:
    return labels.items() <= (listed["Labels"] or {}).items()


def _name(listed: Inspected) -> str:
    """The container's own name, ignoring the aliases that links add."""
    return str(min(listed["Names"] or [""], key=lambda name: name.count("/"))).lstrip("/")


def _service(listed: Inspected) -> str:
    return str(listed["Labels"].get(SERVICE) or _name(listed))


def _means(listed: Inspected, name: str, spec: TargetNode, *, in_project: bool) -> bool:
    if not (spec.service or spec.container or spec.labels):
        return name == (_service(listed) if in_project else _name(listed))
    labels = spec.labels | ({SERVICE: spec.service} if spec.service else {})
    return _has(listed, labels) and spec.container in (None, _name(listed))


def _member(
    targets: TargetFile, name: str, service: str, spec: TargetNode, container: Inspected, api: Any
) -> MachineNode:
    if why := _unfit(container):
        raise InputError(f"{name} cannot be a target: {why}")
    labels = container["Config"]["Labels"] or {}
    az, rack, role = (getattr(spec, place) or labels.get(f"blackstart.{place}", "").lower() for place in PLACES)
    role = role or service
    for word in filter(None, (name, az, rack, role)):
        if not re.fullmatch(WORD_PATTERN, word):
            raise InputError(f"{name}: {word!r} is not a valid name", hint="Use letters, digits, '.', '-' and '_'.")
    node, address = targets.node(name, spec, role), next(iter(networks_of(container).values()), "")
    if targets.compose:
        node = replace(node, settings=node.settings | {replicas.SETTING: list(replicas.replica_in(labels))})
    device = disk_of(api, container, node)[0]
    return replace(node, az=az or name, rack=rack, address=address, device=device, container=container["Id"])


def _unfit(container: Inspected) -> str:
    """Why a container is unsuitable as a target, as when faults would miss it or hit others; empty if suitable."""
    if engine.LABEL in (container["Config"]["Labels"] or {}):
        return f"it has the label {engine.LABEL}, by which 'blackstart cluster down' removes containers"
    if container["State"]["Status"] != "running":
        return f"its container is {container['State']['Status']}; start it first"
    if why := replicas.foreign_namespace(container):
        return why
    return "" if networks_of(container) else "it has no IPv4 address"
