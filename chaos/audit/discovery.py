"""Waits for a private copy to be ready, and finds its services, data stores and routes."""

from __future__ import annotations

import os
import re
import time
from base64 import b64decode
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from functools import partial
from pathlib import PurePosixPath

from blackstart import Invocation, Node
from blackstart.errors import Deviation, InputError
from chaos.audit import gaps, sockets, stores
from chaos.audit.copy.project import Project, replicas
from chaos.audit.copy.sandbox import ISOLATED, START_S, Sandbox, trouble_of
from chaos.audit.gaps import CACHE_LABEL, Gap
from chaos.audit.model import Layout, Link, Service, Store, Traffic, role_of
from chaos.machines.agent.host import HostError
from chaos.machines.docker import engine
from chaos.machines.docker.containers import health_of, networks_of
from chaos.machines.docker.sharing import Inspected
from loadgen.clients import PASSWORD_VARIABLE, SHIPPED
from loadgen.clients.base import TABLE, StoreClient
from loadgen.custom import urls
from loadgen.custom.plugin import BadClient, load_client
from loadgen.custom.recorder import Orders

PATIENCE_S = 60.0
"""How long to wait for what may never come: a port that is only declared, or a route that is broken."""
STABLE_S = 2.0
POLL_S = 0.5
STARTS_MAX = 5


def expected(project: Project, traffic: Traffic) -> Layout:
    """What discovery will probably find, from the Compose file alone."""
    links = [(name, other) for name, it in project.services.items() for other in it.get("depends_on", ())]
    jobs = project.jobs()
    services: dict[str, Service] = {}
    for name, service in project.services.items():
        kind = stores.kind_by_image(service.get("image", ""))
        store = Store(kind, False, "/" * (kind != "memcached"), {} if kind in SHIPPED else None) if kind else None
        services |= {} if name in jobs else {name: Service(replicas(service), store=store)}
    return Layout(services, traffic, {(a, b): 1.0 for a, b in links if a in services and b in services})


def _address(container: Inspected) -> str:
    return next(iter(networks_of(container).values()), "")


class Discovery:
    def __init__(self, sandbox: Sandbox) -> None:
        self._sandbox = sandbox
        self.gaps: list[Gap] = []

    def running(self) -> dict[str, list[Inspected]]:
        return {name: each for name, each in self._sandbox.containers().items() if each[0]["State"]["Running"]}

    def await_services(self, known: Layout | None = None) -> None:
        """Wait until every container is healthy and listens, or has finished. Raises :class:`Deviation`."""
        began = unwell_at = time.monotonic()
        starts: dict[str, list[float]] = {}
        while (now := time.monotonic()) < unwell_at + STABLE_S:
            for name, container in ((name, it) for name, each in self._sandbox.containers().items() for it in each):
                trouble, own = trouble_of(container), starts.setdefault(container["Id"], [began])
                if trouble and (now > began + START_S or len(own) + container["RestartCount"] // 2 > STARTS_MAX):
                    hint = f"{self._sandbox.log_tail(name)}\n{ISOLATED}\nTo go without it: --skip {name}".lstrip()
                    raise Deviation(f"{name} does not start in the private copy: {trouble}", hint=hint)
                # It may have started before its database. restart-all is the experiment that judges this.
                if trouble and container["State"]["Status"] == "exited" and now > own[-1] + 2 ** len(own):
                    own.append(now)
                    self._sandbox.api.start(container["Id"])
                if trouble or self._awaits_port(name, container, known, now - began):
                    self._sandbox.say(f"waiting for {name}" + (f": {trouble}" if trouble else " to listen"))
                    unwell_at = time.monotonic()
            time.sleep(POLL_S)

    def _awaits_port(self, name: str, container: Inspected, known: Layout | None, waited_s: float) -> bool:
        """Whether a running container does not listen as expected, but still may."""
        if not container["State"]["Running"] or waited_s > START_S:
            return False
        ports, declared = sockets.listening(container["State"]["Pid"]), self._declared_ports(name, container)
        if known:
            return name in known.services and known.services[name].port not in (0, *ports)
        if (kind := self._kind_by_image(name)) in SHIPPED:  # RabbitMQ opens other ports long before its own
            return kind not in engine.at_once(partial(sockets.protocol_at, _address(container)), ports)
        return bool(declared) and declared.isdisjoint(ports) and waited_s < PATIENCE_S

    def _declared_ports(self, name: str, container: Inspected) -> set[int]:
        exposed = re.findall(r"(\d+)/tcp", " ".join(container["Config"].get("ExposedPorts") or ()))
        return {*map(int, exposed), *(it.target for it in self._sandbox.project.ports() if it.service == name)}

    def _kind_by_image(self, name: str) -> str:
        return stores.kind_by_image(self._sandbox.project.services[name].get("image", ""))

    def await_routes(self, traffic: Traffic) -> dict[str, str]:
        """Wait until the URLs work; return the errors of those that do not."""
        deadline = time.monotonic() + PATIENCE_S
        ports = {port: f"{role_of(name)}:{inside}" for port, (name, inside) in traffic.ports.items()}
        while True:
            nodes = [Node(name, _address(each[0]), "", role_of(name)) for name, each in self.running().items()]
            results = engine.at_once(partial(urls.get, orders=Orders(run="", nodes=nodes, ports=ports)), traffic.urls)
            errors = {url: error for url, error in zip(traffic.urls, results, strict=True) if error}
            if time.monotonic() > deadline or all(error.startswith("HTTP 4") for error in errors.values()):
                return errors
            self._sandbox.say("waiting for the routes to answer")
            time.sleep(POLL_S)

    def layout(self, wanted: Traffic) -> Layout:
        traffic, services = self._traffic(wanted), {}
        for name, (container, *more) in self.running().items():
            declared = self._declared_ports(name, container)
            # Ports from the ephemeral range change with every start.
            ports = [it for it in sockets.listening(container["State"]["Pid"]) if it in declared or it < 32768]
            ports.sort(key=lambda port: port not in declared)
            protocols = engine.at_once(partial(sockets.protocol_at, _address(container)), ports)
            found = [(kind, port) for kind, port in zip(protocols, ports, strict=True) if kind in stores.IMAGES]
            kind, port = found[0] if found else (self._kind_by_image(name), next(iter(ports), 0))
            store = self._store(name, container, kind, port) if kind and port else None
            services[name] = Service(1 + len(more), health_of(container) is not None, port, store)
            if kind and not port:
                self.gaps.append(Gap(f"writes:{name}", f"{name} has a data store's image, but does not listen"))
            elif not port and health_of(container) is None:
                self.gaps.append(gaps.of_health(name))
        for name in sorted(self._sandbox.project.services.keys() - services.keys()):
            serves = any(behind == name for behind, _ in wanted.ports.values())
            self.gaps.append(gaps.of_exited(name, publishes=serves))
        if not services:
            raise Deviation("no service of the project keeps running")
        ports_in_use = {port: behind for port, behind in traffic.ports.items() if behind[0] in services}
        has_application = any(service.store is None for service in services.values())
        if has_application and not traffic and not any(gap.what.startswith("route:") for gap in self.gaps):
            self.gaps.append(Gap("routes", "no published port speaks HTTP, so no route is tested"))
        return Layout(services, replace(traffic, ports=ports_in_use))

    def _http_hosts(self, wanted: Traffic) -> list[str]:
        """The published ports that speak HTTP; of a service that has both, only those with TLS."""
        running, found = self.running(), dict[str, dict[int, str]]()
        for port, (name, inside) in sorted(wanted.ports.items()):
            if name in running and not self._kind_by_image(name):
                found.setdefault(name, {})[port] = sockets.scheme_at(_address(running[name][0]), inside)
        return [
            f"{scheme}://localhost:{port}"
            for ports in found.values()
            for port, scheme in ports.items()
            if scheme and scheme == max(ports.values())
        ]

    def _traffic(self, wanted: Traffic) -> Traffic:
        """Give bare paths a host, default to the published HTTP ports, and keep the routes that work."""
        running = self.running()
        hosts = self._http_hosts(wanted)

        def absolute(url: str) -> str:
            if url.startswith("/") and len(hosts) != 1:
                found = ", ".join(hosts) or "none"
                raise InputError("give the load's host and port with --url", hint=f"Published HTTP ports: {found}.")
            return hosts[0] + url if url.startswith("/") else url

        if wanted.locustfile:
            if not hosts and not any(name in running for name, _ in wanted.ports.values()):
                raise InputError("the locustfile has nothing to request: no running service publishes a port")
            self.await_routes(replace(wanted, urls=tuple(hosts)))
            return replace(wanted, host=absolute(wanted.host).rstrip("/"))
        traffic = replace(wanted, urls=tuple(map(absolute, wanted.urls)) or tuple(f"{host}/" for host in hosts))
        errors = self.await_routes(traffic)
        working = tuple(url for url in traffic.urls if url not in errors)
        for route, url in urls.routes_of(list(traffic.urls)).items():
            if url in errors:
                why = f"{route} fails without any fault ({errors[url]}); name routes that work with --url"
                self.gaps.append(Gap(f"route:{route.removeprefix('GET ')}", why))
        return replace(traffic, urls=working)

    def connections(self) -> Iterator[Link]:
        """The open connections between services, which include those that carry nothing at present."""
        services = self._sandbox.services_by_address()
        for name, container in ((name, it) for name, each in self.running().items() for it in each):
            ports = sockets.listening(pid := container["State"]["Pid"])
            callers = {services.get(it.peer, name) for it in sockets.sockets_of(pid) if it.port in ports}
            yield from ((caller, name) for caller in sorted(callers - {name}))

    def _store(self, name: str, container: Inspected, kind: str, port: int) -> Store:
        store, why = Store(kind, cache=False), "Blackstart has no client for it"
        if kind in SHIPPED:
            store, why = self._log_in(name, container, kind, port)
        data = self._data(name, container, store.persistence.directory)
        store = replace(store, data=data)
        store = replace(store, cache=self._is_cache(name, store))
        if not data:
            why = "disk faults need its data on a volume that no other container uses, with no mount below it"
        if why:
            self.gaps.append(gaps.of_writes(name, store, why, has_image=bool(self._kind_by_image(name))))
        return store

    def _is_cache(self, name: str, store: Store) -> bool:
        """Whether a store may lose its data. A guess is noted as a gap."""
        written = self._sandbox.project.services[name]
        if label := str((written.get("labels") or {}).get(CACHE_LABEL, "")):
            return label.lower() == "true"
        if store.kind != "redis":
            return store.kind == "memcached"
        persistence = store.persistence
        if persistence.volatile:
            return True
        if persistence.directory and "appendonly=no" not in persistence.unsafe:
            return False
        if "cache" in name.lower():
            return True
        directory = PurePosixPath(persistence.directory or store.data)
        if any(mount["source"] and directory.is_relative_to(mount["target"]) for mount in written["volumes"]):
            return False
        self.gaps.append(gaps.of_doubtful_cache(name))
        return True

    def note_volumes(self, layout: Layout) -> None:
        """Note each volume that a service has written to, and that no experiment cuts the power of."""
        noted = {gap.what for gap in self.gaps}
        for name, (container, *_) in self.running().items():
            store = layout.services[name].store if name in layout.services else None
            if store is not None and (store.cache or f"writes:{name}" in noted):
                continue  # its data may be lost, or is a gap already
            root = f"/proc/{container['State']['Pid']}/root"
            created_s = datetime.fromisoformat(container["Created"]).timestamp()
            for mount in container["Mounts"]:
                path = mount["Destination"]
                if not mount["RW"] or mount["Type"] == "tmpfs" or (store is not None and path == store.data):
                    continue
                if self._sandbox.host.call("written_since", source=root + path, wall_s=created_s):
                    self.gaps.append(gaps.of_volume(name, path))

    def _data(self, name: str, container: Inspected, directory: str) -> str:
        """The service's own file system that has the directory; if that is not known, the one with the most data."""
        points = [it["Destination"] for it in container["Mounts"]]
        disks = [it for it in self._sandbox.storage.disks_of(name) if not any(at.startswith(f"{it}/") for at in points)]
        if directory:
            above = filter(PurePosixPath(directory).is_relative_to, points)
            return mount if (mount := max(above, key=len, default="")) in disks else ""
        root = f"/proc/{container['State']['Pid']}/root"
        sizes = {it: sum(self._sandbox.host.call("list_files", directory=root + it).values()) for it in disks}
        return max(filter(sizes.get, disks), key=sizes.__getitem__, default="")

    def _log_in(self, name: str, container: Inspected, kind: str, port: int) -> tuple[Store, str]:
        """The store with the first login that can write; or without one, and why."""
        errors: list[str] = []
        logins = stores.logins(kind, partial(self._variable, container), container["Args"])
        for login in dict.fromkeys(logins):
            self._sandbox.project.secrets.add(login.password)
            settings = {"port": str(port), "user": login.user, "database": login.database}
            store = Store(kind, False, "", {key: it for key, it in settings.items() if it}, login.password)
            try:
                client = self.client(name, store)
                client.invoke(Invocation("enqueue" if "enqueue" in client.functions else "write", TABLE, "trial"))
                return replace(store, persistence=client.persistence()), ""
            except BadClient as error:
                return Store(kind, False), str(error)
            except Exception as error:  # each driver has its own
                errors.append(self._sandbox.project.redact(" ".join(str(error).split()) or repr(error)))
        return Store(kind, False), f"no login from its environment can write: {errors[0]}"

    def client(self, name: str, store: Store) -> StoreClient:
        os.environ[PASSWORD_VARIABLE] = store.password
        client = load_client(store.kind, (), store.settings)()
        assert isinstance(client, StoreClient)
        if not (address := _address(self._sandbox.containers()[name][0])):  # drivers would default to localhost
            raise Deviation(f"{name} is not running")
        client.open(Node(name, address, "", ""))
        return client

    def _variable(self, container: Inspected, name: str) -> str:
        """A variable of the container, or the content of the file that ``NAME_FILE`` names."""
        environment: dict[str, str] = dict(it.partition("=")[::2] for it in container["Config"]["Env"] or ())
        if name in environment or f"{name}_FILE" not in environment:
            return environment.get(name, "")
        path = f"/proc/{container['State']['Pid']}/root/{environment[f'{name}_FILE']}"
        try:
            return (
                b64decode(self._sandbox.host.call("read_file", path=path, offset=0, length=4096)).decode().rstrip("\n")
            )
        except (HostError, UnicodeDecodeError):  # the login then fails, and is reported
            return ""
