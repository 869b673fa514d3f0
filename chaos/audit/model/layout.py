"""The audit's model of a project: its services, data stores, volumes and load."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from blackstart.nodes import CLIENT
from chaos.audit.model.headcount import Headcount
from chaos.audit.model.rehearsals import NONE, Rehearsals
from loadgen.clients.base import Persistence
from loadgen.journey.file import parse
from reports.judges.harm.baseline import Requests, percentile_s
from reports.judges.harm.work import is_work

Link = tuple[str, str]
"""A service, and one that it calls."""
VolumeRef = tuple[str, str]
"""A service, and the path of one of its volumes."""
ROUTE_RATE = 5.0
WRITE_RATE_MAX = 50.0
LOADED_RATE = 0.4
"""The packets a second that a load adds to a link at least, if it uses it."""


def role_of(service: str) -> str:
    """A service's name in target files, which allow fewer names than Compose."""
    role = service.lower()
    if role == CLIENT or not role[0].isalnum():
        return f"service-{role}"
    return role


def reachable(origins: set[str], links: Collection[Link]) -> set[str]:
    """Some services, and those that they call, directly or not."""
    reached = set(origins)
    while more := {name for caller, name in links if caller in reached} - reached:
        reached |= more
    return reached


@dataclass(frozen=True)
class Store:
    """A data store in an audited project, such as a database, a cache or a queue.

    ``data`` is its own file system, and ``settings`` are those with which its client can write.
    """

    kind: str
    cache: bool
    data: str = ""
    settings: Mapping[str, str] | None = None
    password: str = field(default="", repr=False)
    persistence: Persistence = field(default_factory=Persistence)
    why_no_client: str = ""
    is_queue: bool = False
    purpose: str = ""
    """What a server that is often a cache counts as, and why: ``a queue, because it receives BRPOP``."""
    may_be_a_cache: bool = False
    """It does not count as one, but what it loses is only a gap."""
    is_message_bus: bool = False
    """It has no keys, and is only used to publish and subscribe."""

    @property
    def keeps_data(self) -> bool:
        """Whether it has anything that it must not lose."""
        return not (self.cache or self.is_message_bus)


@dataclass(frozen=True)
class Volume:
    """A volume that a service has written to, and whose power can be cut."""

    path: str
    sharers: tuple[str, ...] = ()
    """The other services that mount it, and the service itself if it has replicas."""
    databases: tuple[str, ...] = ()
    """Its SQLite files that are intact without a fault."""
    has_data: bool = True
    """False if it has only logs, caches and the like."""
    overlaps: tuple[str, ...] = ()
    """The service's mount points below it, and those at which it has it again."""


@dataclass(frozen=True)
class Service:
    """A service of an audited Compose project that keeps running, unlike a job.

    Without a health check of its own, it is healthy if ``port`` takes connections.
    """

    replicas: int = 1
    has_health_check: bool = False
    port: int = 0
    store: Store | None = None
    volumes: tuple[Volume, ...] = ()
    """Other than the store's ``data``."""
    jobs: tuple[str, ...] = ()
    """The services that have finished, and whose containers still have one of its volumes."""
    log_files: tuple[str, ...] = ()
    usual_lines: frozenset[str] = frozenset()
    """The shapes of the alarming lines that it prints even without a fault."""
    software: str = ""
    """The proxy or framework that it runs, if that is recognised."""
    sidecars: tuple[str, ...] = ()
    """The services that share its network."""

    def disks(self) -> list[Volume]:
        """All its volumes whose power can be cut, the most important first."""
        if self.store is not None and self.store.data:
            return [Volume(self.store.data), *self.volumes]
        return list(self.volumes)


@dataclass(frozen=True)
class Traffic:
    """The HTTP load that an audit sends to its private copy.

    ``ports`` has the service and the port behind each port of localhost that it may use.
    """

    ports: Mapping[int, tuple[str, int]] = field(default_factory=dict)
    urls: tuple[str, ...] = ()
    locustfile: str = ""
    host: str = ""
    """Of the locustfile or the journeys."""
    journeys: Mapping[str, str] = field(default_factory=dict)
    """Their texts by file name."""
    generated: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The journeys that are left out if they do not prove themselves, each with the paths that only it can request."""
    signed_in: tuple[str, ...] = ()
    """The paths on ``host`` that are requested in the session of the first journey."""
    aliases: tuple[str, ...] = ()
    """Host names that stand for localhost."""
    follows_links: bool = False
    """Whether discovery may request URLs that only the application has named, in its pages or its OpenAPI file."""
    generates: bool = False
    """Whether it may make journeys from an OpenAPI file that it finds."""
    services_by_role: Mapping[str, str] = field(default_factory=dict)
    """A journey from a target file names the place of its setup by that file's roles and nodes."""

    def __bool__(self) -> bool:
        return bool(self.urls or self.locustfile or self.journeys)

    def creating_journeys(self) -> dict[str, str]:
        """Those without updates, whose next write would hide what a restore or an upgrade has lost."""
        return {
            name: text for name, text in self.journeys.items() if not parse(text, name, os.environ).journey.is_update
        }

    def within_s(self, *, only_listed: bool = False) -> float:
        """The longest time that a journey allows for work in the background, or one that has a list."""
        journeys = (parse(text, name, os.environ).journey for name, text in self.journeys.items())
        return max((journey.read.within for journey in journeys if journey.list_ or not only_listed), default=0.0)

    def destinations(self) -> dict[int, str]:
        """``ports`` as a target file has them."""
        return {port: f"{role_of(service)}:{inside}" for port, (service, inside) in self.ports.items()}

    def services(self) -> set[str]:
        """The services that the load may be sent to."""
        return {service for service, _ in self.ports.values()}

    def reaching(self, service: str, inside: int) -> tuple[Traffic, int]:
        """The traffic with a port of localhost for a service's port, published or not; and that port."""
        for port, destination in self.ports.items():
            if destination == (service, inside):
                return self, port
        port = inside
        while port in self.ports:
            port += 1
        return replace(self, ports={**self.ports, port: (service, inside)}), port


@dataclass(frozen=True)
class Monitoring:
    """The project's Prometheus and Alertmanager, as a target file names them."""

    servers: Mapping[str, Mapping[str, str]]
    notice_s: float
    """How long a fault must last for any rule to see it: two scrapes, for a rate, and an evaluation."""
    pages: str = ""


class SurgePlan(NamedTuple):
    """The load of a surge rehearsal: requests a second before and after the surge, and during its ``seconds``."""

    held: float
    peak: float
    seconds: float


@dataclass
class Layout:
    """The audit's model of one project: its services, the links between them, its load and its baseline figures."""

    services: dict[str, Service]
    traffic: Traffic
    links: dict[Link, float] = field(default_factory=dict)
    """Packets with requests per second, without a fault."""
    baseline: Requests = field(default_factory=dict)
    """What became of the requests for each route that works without a fault."""
    availability: float = 1.0
    """Without a fault."""
    write_links: set[Link] = field(default_factory=set)
    """The links that a journey's write uses."""
    round_trips: Mapping[Link, float] = field(default_factory=dict)
    """How many requests one write of each journey makes over a link, together."""
    idle: Mapping[Link, float] = field(default_factory=dict)
    """Packets with requests per second, without any load."""
    links_of_route: Mapping[str, set[Link]] = field(default_factory=dict)
    """The links that each URL was measured to use."""
    health_routes: set[str] = field(default_factory=set)
    """The routes that in production only a health check requests."""
    route_rate: float = ROUTE_RATE
    """Requests a second for each route and journey."""
    write_rate: float = ROUTE_RATE
    """Writes a second while the journeys are the only load."""
    consumers: set[Link] = field(default_factory=set)
    """The workers, each with the queue that it takes jobs from."""
    pollers: set[Link] = field(default_factory=set)
    """The services without a port that keep asking a store for something, each with that store."""
    headcounts: dict[Link, Headcount] = field(default_factory=dict)
    """How many replicas and consumers of each worker take jobs without a fault."""
    pages: Sequence[str] = ()
    """The URLs that answer without a redirect when there is no fault."""
    spare_urls: Sequence[str] = ()
    """Those that the load leaves out, because they fail or show no further link. An upgrade may break any route."""
    undeclared: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """By service, the data that lies outside the declared volumes: a store's directory, or SQLite files."""
    monitoring: Monitoring | None = None
    """None without alerting rules, or without a load to measure harm."""
    callers_and_caches: Sequence[Sequence[str]] = ()
    """The services that are restarted before the journeys' writes are read again, in the order of their start."""
    journeys_data: set[VolumeRef] = field(default_factory=set)
    """The volumes whose planted loss a journey has noticed. Only of these are the journeys a test."""
    rehearsals: Rehearsals = NONE

    @property
    def usual_s(self) -> dict[str, float]:
        """The median latency of each route that works without a fault."""
        return {route: percentile_s(requests, 0.5) for route, requests in self.baseline.items()}

    @property
    def workers(self) -> set[str]:
        """The services that take jobs, and that no request waits for. A web service may subscribe to replies."""
        return {worker for worker, _ in self.consumers | self.pollers} - self.reached()

    @property
    def awaited_workers(self) -> set[str]:
        """The same, if a journey waits for work in the background. Otherwise nothing shows what becomes of a job."""
        return self.workers if any(map(is_work, self.baseline)) else set()

    def writing_workers(self, called: str = "") -> set[str]:
        """The workers that call a service, or any, when a journey writes."""
        return {caller for caller, name in self.write_links if called in (name, "")} & self.workers

    def sidecars_of(self, services: Collection[str]) -> list[str]:
        """The services that keep running in the networks of some others."""
        return [sidecar for name in services if name in self.services for sidecar in self.services[name].sidecars]

    def reached(self) -> set[str]:
        """The services that the load's requests depend on."""
        return self.traffic.services() | {link[1] for link in self.links if self.is_loaded(link)}

    def store_of(self, service: str) -> Store | None:
        """The data store that a service is; None also for a name that is no service."""
        return self.services[service].store if service in self.services else None

    def has_client(self, service: str) -> bool:
        """Whether a service is a store whose lost writes a shipped client can count."""
        store = self.store_of(service)
        return store is not None and store.settings is not None and bool(store.data)

    def is_pooler(self, service: str) -> bool:
        """Whether a service that answers like a store only passes requests on to one."""
        store = self.store_of(service)
        calls_a_store = any(caller == service and self.store_of(name) for caller, name in self.links)
        return store is not None and not store.data and calls_a_store

    def routes_over(self, link: Link) -> list[str]:
        return [route for route, links in self.links_of_route.items() if link in links]

    def is_loaded(self, link: Link) -> bool:
        """Whether the load uses a link. Heartbeats and polling do not count."""
        if link in self.write_links or self.routes_over(link):
            return True
        return self.links.get(link, 0.0) >= 1.5 * self.idle.get(link, 0.0) + LOADED_RATE
