"""Finds in a Compose file where load can enter a project: published ports, and what a proxy is told. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from chaos.audit.copy.project import Project, Service, literal


class Proxied(NamedTuple):
    """A service that a proxy would find by its labels or variables."""

    service: str
    port: int
    """0 if the proxy takes the one that the container exposes."""
    host: str
    path: str


def published(project: Project) -> dict[int, tuple[str, int]]:
    """The service and its own port behind each published port."""
    ports = {}
    # Where Docker chooses the published port, the container's own stands for it, unless another is published there.
    for port in sorted(project.ports(), key=lambda port: port.published):
        ports[port.published or port.target] = (port.service, port.target)
    return ports


def unpublished(project: Project) -> set[tuple[str, int]]:
    """The ports that services declare without publishing them."""
    ports = {(entry.service, entry.port) for entry in proxied(project) if entry.port}
    for name, service in project.services.items():
        ports.update((name, port) for port in _exposed(service))
    return ports - set(published(project).values())


def proxied(project: Project) -> Iterator[Proxied]:
    """The services that are set up for Traefik, nginx-proxy or caddy-docker-proxy."""
    for name, service in project.services.items():
        settings = {**(service.get("environment") or {}), **(service.get("labels") or {})}
        texts = {key.lower(): literal(str(value or "")) for key, value in settings.items()}
        if texts.get("traefik.enable", "").lower() == "false":
            continue
        rule = _value(texts, r"traefik\.http\.routers\..+\.rule")
        host = _first(r"Host\([`\"]([\w.-]+)", rule) or _first(
            r"^(?:\w+://)?([\w.-]+)", _value(texts, "virtual_host|caddy")
        )
        port = _first(r"(\d+)\W*$", _value(texts, r"traefik\..+\.server\.port|virtual_port|caddy.*\.reverse_proxy"))
        if rule or host or port:
            path = _first(r"(?<!!)PathPrefix\([`\"](/[\w./-]*)", rule)
            yield Proxied(name, int(port or next(_exposed(service), 0)), host.lower(), path or "/")


def _exposed(service: Service) -> Iterator[int]:
    for entry in service.get("expose", ()):
        if port := re.fullmatch(r"(\d+)(/tcp)?", str(entry)):
            yield int(port[1])


def _value(settings: Mapping[str, str], key_pattern: str) -> str:
    return next((value for key, value in settings.items() if re.fullmatch(key_pattern, key)), "")


def _first(pattern: str, text: str) -> str:
    match = re.search(pattern, text)
    return match[1] if match else ""
