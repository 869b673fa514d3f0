"""Finds out about a data store in a private copy: how to log in, where its data is, and whether it is a cache."""

from __future__ import annotations

import os
from base64 import b64decode
from dataclasses import replace
from pathlib import PurePosixPath

from blackstart.client import BadClient, Invocation, Node
from blackstart.errors import Deviation
from chaos.audit import gaps
from chaos.audit.copy.sandbox import Sandbox, address_of, root_of
from chaos.audit.data import stores
from chaos.audit.gaps import CACHE_LABEL, Gap
from chaos.audit.model import Store
from chaos.machines.agent.host import HostError
from chaos.machines.docker.sharing import Inspected
from loadgen.clients import SHIPPED
from loadgen.clients.base import PASSWORD_VARIABLE, TABLE, Login, StoreClient
from loadgen.custom.plugin import load_client

SECRET_FILE_BYTES = 4096


def connect(sandbox: Sandbox, service: str, store: Store) -> StoreClient:
    """An open client of a store. Raises :class:`BadClient`, or an error of its driver."""
    os.environ[PASSWORD_VARIABLE] = store.password
    client = load_client(store.kind, (), store.settings)()
    assert isinstance(client, StoreClient)
    address = address_of(sandbox.containers()[service][0])
    if not address:  # drivers would default to localhost
        raise Deviation(f"{service} is not running")
    client.open(Node(service, address, "", ""))
    return client


class StoreDiscovery:
    """Examines the store in one container of a service. What cannot be tested is added to ``found_gaps``."""

    def __init__(self, sandbox: Sandbox, service: str, container: Inspected, found_gaps: list[Gap]) -> None:
        self._sandbox = sandbox
        self._service = service
        self._container = container
        self._gaps = found_gaps
        self._written = sandbox.project.services[service]

    def store(self, kind: str, port: int) -> Store:
        if kind in SHIPPED:
            store, why_untested = self._log_in(kind, port)
        else:
            store, why_untested = Store(kind, cache=False), "Blackstart has no client for it"
        store = replace(store, data=self._data(store.persistence.directory))
        store = replace(store, cache=self._is_cache(store))
        if not store.data:
            why_untested = "disk faults need its data on a volume that no other container uses, with no mount below it"
        if why_untested:
            has_image = bool(stores.kind_by_image(self._written.get("image", "")))
            self._gaps.append(gaps.of_writes(self._service, store, why_untested, has_image=has_image))
        return store

    def _is_cache(self, store: Store) -> bool:
        """Whether a store may lose its data. A guess is noted as a gap."""
        labels = self._written.get("labels") or {}
        if label := str(labels.get(CACHE_LABEL, "")):
            return label.lower() == "true"
        client = stores.client_of(store.kind)
        if client.is_in_memory:
            return True
        if not client.is_often_a_cache:
            return False
        if store.persistence.volatile:
            return True
        if client.is_set_up_to_last(store.persistence):
            return False
        if "cache" in self._service.lower():
            return True
        if self._is_on_named_mount(store.persistence.directory or store.data):
            return False  # somebody gave its data a place that outlasts the container
        self._gaps.append(gaps.of_doubtful_cache(self._service))
        return True

    def _is_on_named_mount(self, directory: str) -> bool:
        named = [mount["target"] for mount in self._written["volumes"] if mount["source"]]
        return any(map(PurePosixPath(directory).is_relative_to, named))

    def _data(self, directory: str) -> str:
        """The service's own file system that has the directory; if that is not known, the one with the most data."""
        mount_points = [mount["Destination"] for mount in self._container["Mounts"]]
        disks = []
        for disk in self._sandbox.storage.disks_of(self._service):
            # A disk fault would miss the data in a mount below the disk.
            if not any(point.startswith(f"{disk}/") for point in mount_points):
                disks.append(disk)
        if not directory:
            return self._fullest(disks)
        above = filter(PurePosixPath(directory).is_relative_to, mount_points)
        innermost = max(above, key=len, default="")
        return innermost if innermost in disks else ""

    def _fullest(self, disks: list[str]) -> str:
        """The disk with the most data; empty if none has any."""
        fullest, most_bytes = "", 0
        for disk in disks:
            sizes = self._sandbox.host.call("list_files", directory=root_of(self._container) + disk)
            if sum(sizes.values()) > most_bytes:
                fullest, most_bytes = disk, sum(sizes.values())
        return fullest

    def _log_in(self, kind: str, port: int) -> tuple[Store, str]:
        """The store with the first login that can write; or without one, and why."""
        errors = []
        for login in dict.fromkeys(stores.logins(kind, self._variable, self._container["Args"])):
            self._sandbox.project.secrets.add(login.password)
            store = Store(kind, cache=False, settings=_settings(login, port), password=login.password)
            try:
                return self._tried(store), ""
            except BadClient as error:  # its driver is missing
                return Store(kind, cache=False), str(error)
            except Exception as error:  # each driver has its own
                message = " ".join(str(error).split()) or repr(error)
                errors.append(self._sandbox.project.redact(message))
        return Store(kind, cache=False), f"no login from its environment can write: {errors[0]}"

    def _tried(self, store: Store) -> Store:
        """Write to the store once, and add how it keeps its data."""
        client = connect(self._sandbox, self._service, store)
        write = "enqueue" if "enqueue" in client.functions else "write"
        client.invoke(Invocation(write, TABLE, "trial"))
        return replace(store, persistence=client.persistence())

    def _variable(self, name: str) -> str:
        """A variable of the container, or the content of the file that ``NAME_FILE`` names."""
        environment = {}
        for assignment in self._container["Config"]["Env"] or ():
            variable, _, value = assignment.partition("=")
            environment[variable] = str(value)
        if name in environment:
            return environment[name]
        file = environment.get(f"{name}_FILE")
        if file is None:
            return ""
        path = f"{root_of(self._container)}/{file}"
        try:
            content = self._sandbox.host.call("read_file", path=path, offset=0, length=SECRET_FILE_BYTES)
            return b64decode(content).decode().rstrip("\n")
        except (HostError, UnicodeDecodeError):  # the login then fails, and is reported
            return ""


def _settings(login: Login, port: int) -> dict[str, str]:
    settings = {"port": str(port), "user": login.user, "database": login.database}
    return {name: value for name, value in settings.items() if value}
