"""What an audit knows about a project."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from blackstart.nodes import CLIENT
from loadgen.clients.base import Persistence

Link = tuple[str, str]
"""A service, and one that it calls."""


def role_of(service: str) -> str:
    """A service's name in target files, which allow fewer names than Compose."""
    role = service.lower()
    if role == CLIENT or not role[0].isalnum():
        return f"service-{role}"
    return role


@dataclass(frozen=True)
class Store:
    """A data store. ``data`` is its own file system, and ``settings`` are those with which its client can write."""

    kind: str
    cache: bool
    data: str = ""
    settings: Mapping[str, str] | None = None
    password: str = field(default="", repr=False)
    persistence: Persistence = field(default_factory=Persistence)


@dataclass(frozen=True)
class Service:
    """A service that keeps running. Without a health check of its own, it is healthy if ``port`` takes connections."""

    replicas: int = 1
    has_health_check: bool = False
    port: int = 0
    store: Store | None = None


@dataclass(frozen=True)
class Traffic:
    """The HTTP load. ``ports`` has the service and the port behind each port of localhost that it may use."""

    ports: Mapping[int, tuple[str, int]] = field(default_factory=dict)
    urls: tuple[str, ...] = ()
    locustfile: str = ""
    host: str = ""
    """Of the locustfile or the journeys."""
    journeys: Mapping[str, str] = field(default_factory=dict)
    """Their texts by file name."""
    generated: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The journeys that are left out if they do not prove themselves, each with the paths that only it can request."""

    def __bool__(self) -> bool:
        return bool(self.urls or self.locustfile or self.journeys)

    def destinations(self) -> dict[int, str]:
        """``ports`` as a target file has them."""
        return {port: f"{role_of(service)}:{inside}" for port, (service, inside) in self.ports.items()}

    def services(self) -> set[str]:
        """The services that publish a port."""
        return {service for service, _ in self.ports.values()}


@dataclass
class Layout:
    services: dict[str, Service]
    traffic: Traffic
    links: dict[Link, float] = field(default_factory=dict)
    """Packets with requests per second, without a fault."""
    usual_s: dict[str, float] = field(default_factory=dict)
    """The median latency of each route that works without a fault."""
    availability: float = 1.0
    """Without a fault."""
    write_links: set[Link] = field(default_factory=set)
    """The links that a journey's write uses."""

    def store_of(self, service: str) -> Store | None:
        """The data store that a service is; None also for a name that is no service."""
        return self.services[service].store if service in self.services else None
