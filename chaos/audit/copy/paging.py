"""Keeps a private copy from paging anybody, whatever it is allowed to reach. Pure.

Without ``--allow``, its firewall does that. With it, Alertmanager is left out, since it could page through any other
service. Prometheus may know an Alertmanager outside, so its packets get a time to live of 1: they cross the copy's
bridges, but no router, and the firewall refuses them at the host.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any, Final

from chaos.audit.copy.project import Project, Service
from chaos.audit.copy.trimming import LeftOut
from chaos.audit.model.stores import image_name

PROMETHEUS, ALERTMANAGER = "prometheus", "alertmanager"
_PROGRAMS: Final = {PROMETHEUS: re.compile("prometheus"), ALERTMANAGER: re.compile("(prometheus-)?alertmanager")}
TTL: Final = "net.ipv4.ip_default_ttl"


def server_in(name: str, service: Service, image: Mapping[str, Any] | None = None) -> str:
    """Which of the two a service is, by its names and commands; else empty. ``image`` is its image's ``Config``."""
    commands = [service.get("entrypoint"), service.get("command"), *map((image or {}).get, ("Entrypoint", "Cmd"))]
    names = {name.lower(), image_name(service.get("image", "")), *_programs_in(commands)}
    for kind in (ALERTMANAGER, PROMETHEUS):
        if any(map(_PROGRAMS[kind].fullmatch, names)):
            return kind
    return ""


def _programs_in(commands: Iterable[str | list[str] | None]) -> Iterable[str]:
    """The first word of each command, and of each that a shell is given."""
    for command in filter(None, commands):
        text = command if isinstance(command, str) else " ".join(map(str, command))
        yield from map(posixpath.basename, re.findall(r"(?:^|-c |exec |-- |[;&\n])[\s'\"]*(?!exec )([\w./-]+)", text))


def without_alertmanager(project: Project) -> tuple[Project, list[LeftOut]]:
    names = [name for name, service in project.services.items() if server_in(name, service) == ALERTMANAGER]
    services = {name: service for name, service in project.services.items() if name not in names}
    left_out = [LeftOut(name, ["--allow and an Alertmanager"], is_whole=True) for name in names]
    return replace(project, document={**project.document, "services": services}), left_out


def confined(service: Service) -> Service:
    """A service whose packets do not leave the copy."""
    settings = service.get("sysctls") or {}
    if not isinstance(settings, Mapping):
        settings = dict(setting.partition("=")[::2] for setting in settings)
    return service | {"sysctls": {**settings, TTL: "1"}}
