"""Finds out about a data store in a private copy: how to log in, where its data is, and what it is for."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from blackstart.client import BadClient, Invocation, Node
from blackstart.errors import Deviation
from chaos.audit.copy.container import Container
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.model import stores
from chaos.audit.model.layout import Store
from chaos.audit.model.purposes import purpose_of
from chaos.machines.agent.host import HostError
from chaos.systems.caches import CACHE_LABEL
from loadgen.clients import SHIPPED
from loadgen.clients.base import TABLE, Login, StoreClient, Usage
from loadgen.plugin import load_client

SECRET_FILE_BYTES = 4096
COMMAND_S = 20.0


def connect(sandbox: Sandbox, service: str, store: Store) -> StoreClient:
    """An open client of a store. Raises :class:`BadClient`, or an error of its driver."""
    client = load_client(store.kind, (), store.settings)()
    assert isinstance(client, StoreClient)
    client.password = store.password
    address = sandbox.containers()[service][0].address
    if not address:  # drivers would default to localhost
        raise Deviation(f"{service} is not running")
    client.open(Node(service, address, "", ""))
    return client


def output_of(sandbox: Sandbox, service: str, argv: Sequence[str]) -> str:
    """Run a program in a store's container, and return what it prints. Raises ``OSError`` if it fails."""
    code, output = sandbox.execute(service, argv, COMMAND_S)
    if code:
        raise OSError(output.strip().partition("\n")[0])
    return output


def write_mark(client: StoreClient, value: str) -> None:
    client.invoke(Invocation("enqueue" if client.is_queue else "write", TABLE, value))


def has_mark(client: StoreClient, value: str) -> bool:
    """Whether a store still has the value of :func:`write_mark`. A queue gives it up."""
    if not client.is_queue:
        return client.invoke(Invocation("read", TABLE)) == value
    return value in iter(lambda: client.invoke(Invocation("dequeue", TABLE)), None)


def message_of(error: Exception, sandbox: Sandbox) -> str:
    """A driver's error as one line, without the project's secrets."""
    return sandbox.project.redact(" ".join(str(error).split()) or repr(error))


def usage_of(sandbox: Sandbox, service: str, store: Store) -> Usage:
    """What the commands that a store has received so far show. Raises an error of its driver."""
    if stores.client_of(store.kind).is_often_a_cache and store.settings is not None:
        return connect(sandbox, service, store).usage()
    return Usage()


def with_purpose(sandbox: Sandbox, service: str, store: Store, usage: Usage) -> Store:
    """The store with what it is for."""
    client = stores.client_of(store.kind)
    labels = sandbox.project.services[service].get("labels") or {}
    purpose = purpose_of(service, str(labels.get(CACHE_LABEL, "")), client, store.persistence, usage)
    is_queue = client.is_queue or bool(usage.queue_commands)
    return replace(
        store,
        cache=purpose.is_cache,
        is_queue=is_queue,
        purpose=purpose.text,
        may_be_a_cache=purpose.is_in_doubt,
        is_message_bus=purpose.is_message_bus,
    )


class StoreDiscovery:
    """Finds out how to log in to the data store in one container of a private copy, and where its data is."""

    def __init__(self, sandbox: Sandbox, service: str, container: Container) -> None:
        self._sandbox = sandbox
        self._service = service
        self._container = container

    def store(self, kind: str, port: int) -> Store:
        """The store, without its purpose."""
        store = Store(kind, cache=False, why_no_client="Blackstart has no client for it")
        if kind in SHIPPED:
            store = self._log_in(kind, port)
        return replace(store, data=self._data(store.persistence.directory))

    def _data(self, directory: str) -> str:
        """The service's own file system that has the directory; if that is not known, the one with the most data."""
        destinations = [mount.path for mount in self._container.mounts]
        running = self._sandbox.running()
        if len(running.get(self._service, ())) > 1:
            return ""  # a client would read from one replica what it has written to another
        disks = []
        mount_points = self._sandbox.mount_points(self._container)
        for disk in set(self._sandbox.storage.disks_of(self._service)).intersection(mount_points):
            is_shared = any(use.service in running for use in self._sandbox.storage.sharers(self._service, disk))
            # A disk fault would miss the data in a mount below the disk.
            if not self._container.overlaps_of(disk) and not is_shared:
                disks.append(disk)
        if not directory:
            return self._fullest(sorted(disks))
        above = filter(PurePosixPath(directory).is_relative_to, destinations)
        innermost = max(above, key=len, default="")
        return innermost if innermost in disks else ""

    def _fullest(self, disks: list[str]) -> str:
        """The disk with the most data; empty if none has any."""
        fullest, most_bytes = "", 0
        for disk in disks:
            used_bytes = sum(file.size for file in self._sandbox.files(self._container, disk, 0.0))
            if used_bytes > most_bytes:
                fullest, most_bytes = disk, used_bytes
        return fullest

    def _log_in(self, kind: str, port: int) -> Store:
        """The store with the first login that can write; or without one, and why."""
        errors = []
        for login in dict.fromkeys(stores.logins(kind, self._variable, self._container.argv[1:])):
            self._sandbox.project.secrets.add(login.password)
            store = Store(kind, cache=False, settings=_settings(login, port), password=login.password)
            try:
                return self._tried(store)
            except BadClient as error:  # its driver is missing
                return Store(kind, cache=False, why_no_client=str(error))
            except Exception as error:  # each driver has its own
                errors.append(message_of(error, self._sandbox))
        return Store(kind, cache=False, why_no_client=f"no login from its environment can write: {errors[0]}")

    def _tried(self, store: Store) -> Store:
        """Write to the store once, and add how it keeps its data."""
        client = connect(self._sandbox, self._service, store)
        write_mark(client, "trial")
        return replace(store, persistence=client.persistence())

    def _variable(self, name: str) -> str:
        """A variable of the container, or the content of the file that ``NAME_FILE`` names."""
        environment = self._container.variables
        if name in environment:
            return environment[name]
        file = environment.get(f"{name}_FILE")
        if file is None:
            return ""
        try:
            return self._sandbox.read_file(self._container, file, SECRET_FILE_BYTES).decode().rstrip("\n")
        except (HostError, UnicodeDecodeError):  # the login then fails, and is reported
            return ""


def _settings(login: Login, port: int) -> dict[str, str]:
    settings = {"port": str(port), "user": login.user, "database": login.database}
    return {name: value for name, value in settings.items() if value}
