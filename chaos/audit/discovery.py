"""Waits for a private copy to be ready, and finds its services, data stores and routes."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from functools import partial

from blackstart import Node
from blackstart.errors import Deviation, InputError
from chaos.audit import gaps, sockets
from chaos.audit.copy.project import Project, replicas
from chaos.audit.copy.sandbox import ISOLATED, START_S, Sandbox, address_of, each_container, root_of, trouble_of
from chaos.audit.data import stores
from chaos.audit.data.store_discovery import StoreDiscovery
from chaos.audit.gaps import Gap
from chaos.audit.load.journeys import Trials
from chaos.audit.model import Layout, Link, Service, Store, Traffic, role_of
from chaos.machines.docker import engine
from chaos.machines.docker.containers import health_of
from chaos.machines.docker.sharing import Inspected
from loadgen.clients import SHIPPED
from loadgen.custom import urls
from loadgen.custom.recorder import Orders

PATIENCE_S = 60.0
"""How long to wait for what may never come: a port that is only declared, or a route that is broken."""
STABLE_S = 2.0
POLL_S = 0.5
STARTS_MAX = 5
EPHEMERAL_PORTS = 32768
"""The first of the ports that change with every start."""


def expected(project: Project, traffic: Traffic) -> Layout:
    """What discovery will probably find, from the Compose file alone."""
    jobs = project.jobs()
    services = {}
    for name, written in project.services.items():
        if name not in jobs:
            services[name] = Service(replicas(written), store=_expected_store(written.get("image", "")))
    links = {}
    for name in services:
        for dependency in project.services[name].get("depends_on", ()):
            if dependency in services:
                links[name, dependency] = 1.0
    return Layout(services, traffic, links, write_links=set(links) if traffic.journeys else set())


def _expected_store(image: str) -> Store | None:
    kind = stores.kind_by_image(image)
    if not kind:
        return None
    if stores.client_of(kind).is_in_memory:
        return Store(kind, cache=False)
    # Any directory stands for a disk, and any settings for a login that works.
    return Store(kind, cache=False, data="/", settings={} if kind in SHIPPED else None)


class Discovery:
    """Looks at a running copy. ``gaps`` collects what it finds that no experiment can test."""

    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox
        self.gaps: list[Gap] = []
        self.trials: Trials | None = None

    def running(self) -> dict[str, list[Inspected]]:
        """The containers of each service whose first one runs."""
        containers = self._sandbox.containers()
        return {name: found for name, found in containers.items() if found[0]["State"]["Running"]}

    def await_services(self, known: Layout | None = None) -> None:
        """Wait until every container is healthy and listens, or has finished. Raises :class:`Deviation`."""
        began = unwell_at = time.monotonic()
        starts: dict[str, list[float]] = {}
        while (now := time.monotonic()) < unwell_at + STABLE_S:
            for name, container in each_container(self._sandbox.containers()):
                if trouble := trouble_of(container):
                    self._help_to_start(name, container, trouble, starts.setdefault(container["Id"], [began]), now)
                    self._sandbox.say(f"waiting for {name}: {trouble}")
                    unwell_at = time.monotonic()
                elif self._awaits_port(name, container, known, now - began):
                    self._sandbox.say(f"waiting for {name} to listen")
                    unwell_at = time.monotonic()
            time.sleep(POLL_S)

    def _help_to_start(self, name: str, container: Inspected, trouble: str, starts: list[float], now: float) -> None:
        """Start a container again that has exited, or give up on it. ``starts`` has the times of its starts so far."""
        attempts = len(starts) + container["RestartCount"] // 2
        if now > starts[0] + START_S or attempts > STARTS_MAX:
            hint = f"{self._sandbox.log_tail(name)}\n{ISOLATED}\nTo go without it: --skip {name}".lstrip()
            raise Deviation(f"{name} does not start in the private copy: {trouble}", hint=hint)
        # It may have started before its database. restart-all is the experiment that judges this.
        backoff_s = 2 ** len(starts)
        if container["State"]["Status"] == "exited" and now > starts[-1] + backoff_s:
            starts.append(now)
            self._sandbox.api.start(container["Id"])

    def _awaits_port(self, name: str, container: Inspected, known: Layout | None, waited_s: float) -> bool:
        """Whether a running container does not listen as expected, but still may."""
        if not container["State"]["Running"] or waited_s > START_S:
            return False
        ports = sockets.listening(container["State"]["Pid"])
        if known is not None:
            port = known.services[name].port if name in known.services else 0
            return bool(port) and port not in ports
        kind = self._kind_by_image(name)
        if kind in SHIPPED and not stores.client_of(kind).is_in_memory:
            # A store that recovers its data may open other ports long before its own.
            return kind not in _protocols(container, ports)
        declared = self._declared_ports(name, container)
        return bool(declared) and declared.isdisjoint(ports) and waited_s < PATIENCE_S

    def _declared_ports(self, name: str, container: Inspected) -> set[int]:
        """The ports that the image exposes or the project publishes."""
        exposed = " ".join(container["Config"].get("ExposedPorts") or ())
        declared = set(map(int, re.findall(r"(\d+)/tcp", exposed)))
        for port in self._sandbox.project.ports():
            if port.service == name:
                declared.add(port.target)
        return declared

    def _kind_by_image(self, name: str) -> str:
        return stores.kind_by_image(self._sandbox.project.services[name].get("image", ""))

    def await_routes(self, traffic: Traffic) -> dict[str, str]:
        """Wait until the URLs work; return the errors of those that do not."""
        if traffic.journeys and not traffic.urls:
            self.await_routes(Traffic(traffic.ports, (f"{traffic.host}/",)))
        deadline = time.monotonic() + PATIENCE_S
        while True:
            errors = self._request_routes(traffic)
            # A client error is the application's own answer, which waiting does not change.
            if all(error.startswith("HTTP 4") for error in errors.values()) or time.monotonic() > deadline:
                return errors
            self._sandbox.say("waiting for the routes to answer")
            time.sleep(POLL_S)

    def orders(self, traffic: Traffic) -> Orders:
        """For requests to the copy from this process."""
        nodes = [Node(name, address_of(first), "", role_of(name)) for name, (first, *_) in self.running().items()]
        return Orders(run="", nodes=nodes, ports=traffic.destinations(), host=traffic.host)

    def _request_routes(self, traffic: Traffic) -> dict[str, str]:
        results = engine.at_once(partial(urls.get, orders=self.orders(traffic)), traffic.urls)
        return {url: error for url, error in zip(traffic.urls, results, strict=True) if error}

    def layout(self, wanted: Traffic) -> Layout:
        """The services that keep running, and the part of the wanted traffic that works."""
        traffic = self._traffic(wanted)
        if traffic.journeys:
            self.trials = Trials(self._sandbox, self.orders(traffic))
            traffic = self.trials.proven(traffic, self.gaps)
        services = {name: self._service(name, containers) for name, containers in self.running().items()}
        for name in sorted(self._sandbox.project.services.keys() - services.keys()):
            self.gaps.append(gaps.of_exited(name, publishes=name in wanted.services()))
        if not services:
            raise Deviation("no service of the project keeps running")
        has_application = any(service.store is None for service in services.values())
        has_broken_routes = any(gap.what.startswith("route:") for gap in self.gaps)
        if has_application and not traffic and not has_broken_routes:
            self.gaps.append(Gap("routes", "no published port speaks HTTP, so no route is tested"))
        ports_in_use = {port: (name, inside) for port, (name, inside) in traffic.ports.items() if name in services}
        return Layout(services, replace(traffic, ports=ports_in_use))

    def _service(self, name: str, containers: list[Inspected]) -> Service:
        container = containers[0]
        has_health_check = health_of(container) is not None
        kind, port = self._kind_and_port(name, container)
        store = None
        if kind and port:
            store = StoreDiscovery(self._sandbox, name, container, self.gaps).store(kind, port)
        elif kind:
            self.gaps.append(Gap(f"writes:{name}", f"{name} has a data store's image, but does not listen"))
        elif not port and not has_health_check:
            self.gaps.append(gaps.of_health(name))
        return Service(len(containers), has_health_check, port, store)

    def _kind_and_port(self, name: str, container: Inspected) -> tuple[str, int]:
        """The kind of store in a container, if any, and its main port; 0 if it does not listen."""
        declared = self._declared_ports(name, container)
        listening = sockets.listening(container["State"]["Pid"])
        ports = [port for port in listening if port in declared or port < EPHEMERAL_PORTS]
        ports.sort(key=lambda port: port not in declared)
        for protocol, port in zip(_protocols(container, ports), ports, strict=True):
            if protocol in stores.images():
                return protocol, port
        return self._kind_by_image(name), next(iter(ports), 0)

    def _http_hosts(self, wanted: Traffic) -> list[str]:
        """The published ports that speak HTTP; of a service that has both, only those with TLS."""
        running = self.running()
        by_service: dict[str, dict[str, list[str]]] = {}
        for port, (name, inside) in sorted(wanted.ports.items()):
            if name not in running or self._kind_by_image(name):
                continue
            hosts_by_scheme = by_service.setdefault(name, {"https": [], "http": []})
            if scheme := sockets.scheme_at(address_of(running[name][0]), inside):
                hosts_by_scheme[scheme].append(f"{scheme}://localhost:{port}")
        hosts = []
        for hosts_by_scheme in by_service.values():
            hosts += hosts_by_scheme["https"] or hosts_by_scheme["http"]
        return hosts

    def _traffic(self, wanted: Traffic) -> Traffic:
        """Give bare paths a host, default to the published HTTP ports, and keep the routes that work."""
        hosts = self._http_hosts(wanted)
        if wanted.locustfile:
            if not hosts and wanted.services().isdisjoint(self.running()):
                raise InputError("the locustfile has nothing to request: no running service publishes a port")
            self.await_routes(replace(wanted, urls=tuple(hosts)))
            return replace(wanted, host=_absolute(wanted.host, hosts).rstrip("/"))
        if wanted.journeys:
            wanted = replace(wanted, host=_absolute(wanted.host, hosts).rstrip("/"))
        if wanted.urls or wanted.journeys:
            candidates = [_absolute(url, hosts) for url in wanted.urls]
        else:
            candidates = [f"{host}/" for host in hosts]
        errors = self.await_routes(replace(wanted, urls=tuple(candidates)))
        for route, url in urls.routes_of(candidates).items():
            if url in errors:
                why = f"{route} fails without any fault ({errors[url]}); name routes that work with --url"
                self.gaps.append(Gap(f"route:{route.removeprefix('GET ')}", why))
        return replace(wanted, urls=tuple(url for url in candidates if url not in errors))

    def connections(self) -> Iterator[Link]:
        """The open connections between services, which include those that carry nothing at present."""
        services = self._sandbox.services_by_address()
        for name, container in each_container(self.running()):
            pid = container["State"]["Pid"]
            ports = sockets.listening(pid)
            callers = set()
            for connection in sockets.sockets_of(pid):
                if connection.port in ports and connection.peer in services:
                    callers.add(services[connection.peer])
            for caller in sorted(callers - {name}):
                yield caller, name

    def note_volumes(self, layout: Layout) -> None:
        """Note each volume that a service has written to, and that no experiment cuts the power of."""
        noted = {gap.what for gap in self.gaps}
        for name, (container, *_) in self.running().items():
            store = layout.store_of(name)
            if store is not None and (store.cache or f"writes:{name}" in noted):
                continue  # its data may be lost, or is a gap already
            created_s = datetime.fromisoformat(container["Created"]).timestamp()
            for mount in container["Mounts"]:
                path = mount["Destination"]
                if not mount["RW"] or mount["Type"] == "tmpfs":
                    continue
                if store is not None and path == store.data:
                    continue  # the store's experiments test it
                if self._sandbox.host.call("written_since", source=root_of(container) + path, wall_s=created_s):
                    self.gaps.append(gaps.of_volume(name, path))


def _protocols(container: Inspected, ports: list[int]) -> list[str]:
    return engine.at_once(partial(sockets.protocol_at, address_of(container)), ports)


def _absolute(url: str, hosts: list[str]) -> str:
    """A URL as it is, or a bare path on the project's only HTTP port. Raises :class:`InputError`."""
    if not url.startswith("/"):
        return url
    if len(hosts) != 1:
        found = ", ".join(hosts) or "none"
        raise InputError("give the load's host and port with --url", hint=f"Published HTTP ports: {found}.")
    return hosts[0] + url
