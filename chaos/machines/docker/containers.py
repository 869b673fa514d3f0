"""Inspects and controls the user's containers as the nodes of a game day, through the Docker engine's API alone."""

from __future__ import annotations

import contextlib
import tarfile
import threading
import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from http import HTTPStatus
from pathlib import Path
from typing import Any

import docker.errors
from msgspec.structs import replace

from blackstart._shared.masking.position import credentials_in
from blackstart.machine import POLL_S, HealthCheck, Machine, MachineNode
from chaos.machines.agent import processes
from chaos.machines.agent.processes import Process
from chaos.machines.agent.targetops.inside import pids
from chaos.machines.docker import engine, own_disk, replicas
from chaos.machines.docker.commands import begin_command
from chaos.machines.docker.engine import STOPPED_TIMEOUT_S
from chaos.machines.docker.health import OnDemandCheck, health_of
from chaos.machines.docker.sharing import OVERLAPS, SHARED_WITH, Inspected, mounting, names_beside
from chaos.machines.errors import RuntimeFailed
from chaos.machines.record import TargetRecord

LOG_LINES = 2000
NO_DISK = "its data has no file system of its own"
MOUNTED = Path("/sys/fs/ext4")
"""Has a directory for each device that is mounted in any namespace."""


def networks_of(container: Inspected) -> dict[str, str]:
    """A container's IPv4 address in each of its networks, sorted by network name."""
    networks = container["NetworkSettings"]["Networks"] or {}
    return {name: it["IPAddress"] for name, it in sorted(networks.items()) if it.get("IPAddress")}


def addresses_of(container: Inspected) -> dict[str, list[str]]:
    """A container's addresses of IPv4 and IPv6 in each of its networks, sorted by network name."""
    networks, fields = container["NetworkSettings"]["Networks"] or {}, ("IPAddress", "GlobalIPv6Address")
    return {name: [it[field] for field in fields if it.get(field)] for name, it in sorted(networks.items())}


def mounts_of(pid: int | str) -> list[own_disk.Mount]:
    """A process's mounts; empty if unreadable."""
    try:
        return own_disk.mounts_in(Path(f"/proc/{pid}/mountinfo").read_text(errors="replace"))
    except OSError:
        return []


def disk_of(api: Any, container: Inspected, node: MachineNode) -> tuple[str, str]:
    """``(device, "")`` if the container has a dedicated device at the node's ``data``, otherwise ``("", reason)``."""
    data = node.data
    if not data:
        return "", "the target file does not say where its data is ('data: /PATH', or 'data: none')"
    if not container["State"]["Pid"]:
        return "", "it is not running"
    volume = None
    for mount in container["Mounts"]:
        if mount["Destination"] == data and mount["Type"] == "volume":
            options = api.inspect_volume(mount["Name"]).get("Options") or {}
            users = api.containers(all=True, filters={"volume": mount["Name"]})
            users += mounting(container, api.containers(), data)  # by its path on the host
            others = _strangers(container, users, node.settings.get(SHARED_WITH, ()))
            device = options.get("type") == "ext4" and "bind" not in options.get("o", "")
            volume = own_disk.Volume(mount["Source"], device, others)
    inside = mounts_of(container["State"]["Pid"])
    why = own_disk.objection(data, inside, [*mounts_of(1), *mounts_of("self")], volume, node.settings.get(OVERLAPS, ()))
    return ("", why) if why else (next(mount.source for mount in inside if mount.point == data), "")


def _strangers(container: Inspected, users: Sequence[Inspected], allowed: Collection[str]) -> tuple[str, ...]:
    """The names of the listed ``users`` of a container's volume, without itself and those that may share it."""
    names = set()
    for user in users:
        name = user["Names"][0].lstrip("/")
        as_inspected = {"Name": name, "Config": {"Labels": user["Labels"]}}
        if user["Id"] != container["Id"] and set(names_beside(container, as_inspected)).isdisjoint(allowed):
            names.add(name)
    return tuple(sorted(names))


def _holder_of(device: str) -> str:
    """Name a process whose mount namespace kept a copy of the container's mount, for an error message."""
    for pid in pids() if device else ():
        if any(mount.source == device for mount in mounts_of(pid)):
            return f": process {pid} has it in its mount namespace, and must end or unmount it"
    return ""


class Containers(Machine):
    """A machine whose nodes are a target file's Docker containers.

    A node of a Compose project is a replica of its service, and moves to the container that replaces its own. Any other
    whose container is removed counts as permanently down.
    """

    name = "containers"

    def __init__(self, record: TargetRecord, api: Any) -> None:
        super().__init__(record.id, record.members, record.directory)
        self._record = record
        self._directory = record.directory
        self._follows_replacements = True
        self._following = threading.Lock()
        self.api = api
        self._known: dict[str, Process] = {}
        self._seen: dict[str, Inspected] = {}
        self._networks: dict[str, dict[str, list[str]]] = {}
        self._on_demand: dict[str, OnDemandCheck] = {}
        self._executing: dict[tuple[str, ...], Future[tuple[int, str]]] = {}

    def inspect(self, node: str) -> Inspected | None:
        """Docker's description of a node's container; None if the container is gone, and none has replaced it."""
        return self._inspect_own(node) or self._follow_replacement(node)

    def _inspect_own(self, node: str) -> Inspected | None:
        with self._container(node, "inspected") as container:
            return dict(self.api.inspect_container(container))
        return None  # type: ignore[unreachable]

    def _follow_replacement(self, node: str) -> Inspected | None:
        if not self._follows_replacements or replicas.replica_of(self.nodes[node]) is None:
            return None
        with self._following:
            others = [member for name, member in self.nodes.items() if name != node]
            found = replicas.successor(self.nodes[node], others, self.all_running())
            if found is not None and found["Id"] != self.nodes[node].container:
                self._move(node, found["Id"])
        return self._inspect_own(node)

    def _move(self, node: str, container: str) -> None:
        with contextlib.suppress(docker.errors.NotFound):  # it has been replaced in turn
            found = self.api.inspect_container(container)
            device, _ = disk_of(self.api, found, self.nodes[node])
            self._nodes[node] = replace(self.nodes[node], container=container, device=device)
            self._on_demand.pop(node, None)

    def instance(self, node: str) -> str:
        self.process(node)  # which notices a replacement
        return self.nodes[node].container

    def is_gone(self, node: str) -> bool:
        return self.inspect(node) is None

    def all_running(self) -> list[Inspected]:
        """Inspect every running container, target or not. Cached: a container's shared resources cannot change."""
        ids = [it["Id"] for it in self.api.containers(quiet=True)]
        for new in ids - self._seen.keys():
            with contextlib.suppress(docker.errors.NotFound):
                self._seen[new] = self.api.inspect_container(new)
        return [self._seen[it] for it in ids if it in self._seen]

    @contextlib.contextmanager
    def _container(self, node: str, verb: str) -> Iterator[str]:
        """Yield the container's id, and ignore "no such container" errors."""
        try:
            yield self.nodes[node].container
        except docker.errors.APIError as error:
            if "no such container" not in str(error.explanation).lower():
                raise RuntimeFailed(f"{node} cannot be {verb}: {error.explanation}") from error

    def process(self, node: str) -> Process | None:
        known = self._known.get(node)
        if known is not None and known.alive():
            return known
        found = self.inspect(node)
        if found is None or (started := processes.start_time(found["State"]["Pid"])) is None:
            return None
        # The engine may give out other addresses at each start.
        self._networks[node] = addresses_of(found)
        with self._following:
            self._nodes[node] = replace(self.nodes[node], address=next(iter(networks_of(found).values()), ""))
        self._known[node] = Process(found["State"]["Pid"], started)
        return self._known[node]

    def networks(self, node: str) -> dict[str, list[str]]:
        """A node's addresses in each Docker network. A stopped container has none: they may have been reassigned."""
        return self._networks[node] if self.process(node) is not None else {}

    def unbridged(self, node: str) -> str:
        """Why some of a node's packets would bypass a rule on the host's bridges; empty if none would."""
        found = self.inspect(node)
        for network in found["NetworkSettings"]["Networks"] if found else ():
            if (driver := self.api.inspect_network(network)["Driver"]) != "bridge":
                return f"its network {network} is no bridge, but {driver}"
        return ""

    def shared_disk(self, node: str) -> str:
        """Why the node has no dedicated disk; empty if it has one. Not cached: mounts may change after planning."""
        found = self.inspect(node)
        if found is None:
            return "its container is gone"
        return disk_of(self.api, found, self.nodes[node])[1] or ("" if self.nodes[node].device else NO_DISK)

    def health_check(self, node: str) -> HealthCheck | None:
        return health_of(self._existing(node))

    def recheck(self, node: str, pause_s: float, since_wall_s: float, *, may_run: bool) -> HealthCheck | None:
        """Like :meth:`health_check`, but as :class:`OnDemandCheck` has it."""
        check = self._on_demand.setdefault(node, OnDemandCheck(self.api, pause_s))
        return check.result(self._existing(node), since_wall_s, may_run=may_run)

    def _existing(self, node: str) -> Inspected:
        if (found := self.inspect(node)) is None:
            raise RuntimeFailed("its container is gone")
        return found

    def environment(self, node: str) -> dict[str, str]:
        found = self.inspect(node)
        return dict(one.partition("=")[::2] for one in (found["Config"]["Env"] or () if found else ()))

    def restart_policy(self, node: str) -> dict[str, Any]:
        found = self.inspect(node)
        return {} if found is None else dict(found["HostConfig"]["RestartPolicy"])

    def set_restart_policy(self, node: str, policy: Mapping[str, Any]) -> None:
        """Set a container's restart policy, with retries: the engine refuses until it notices a process's exit."""
        deadline = time.monotonic() + STOPPED_TIMEOUT_S
        with self._container(node, "given another restart policy") as container:
            while True:
                try:
                    self.api.update_container(container, restart_policy=dict(policy))
                    return
                except docker.errors.APIError as error:
                    if error.status_code == HTTPStatus.NOT_FOUND or time.monotonic() > deadline:
                        raise
                time.sleep(POLL_S * 10)

    def address(self, node: str) -> str:
        return "" if self.process(node) is None else self.nodes[node].address

    def start(self, nodes: Sequence[str]) -> None:
        off = [node for node in nodes if self.process(node) is None]
        self.wait_released(off)
        # The engine gives out the lowest free address, so in this order each is likely to get its own back.
        for node in sorted(off, key=lambda node: [part.zfill(3) for part in self.nodes[node].address.split(".")]):
            with self._container(node, "started") as container:
                self.api.start(container)

    def mark_disk_broken(self, node: str) -> None:
        """Record that the node's file system is about to be shut down, so that its next start awaits the unmount."""
        self._broken_mark(node).touch()

    def _broken_mark(self, node: str) -> Path:
        return self._directory / f"{node}.broken-disk"

    def wait_released(self, nodes: Sequence[str]) -> None:
        """Wait until the engine has noticed the nodes' exit and released their networks and broken disks."""
        deadline = time.monotonic() + STOPPED_TIMEOUT_S
        for node in nodes:
            while held := self._held(node):
                if time.monotonic() > deadline:
                    raise RuntimeFailed(f"{node} has ended, but {held}{_holder_of(self.nodes[node].device)}")
                time.sleep(POLL_S * 3)

    def _held(self, node: str) -> str:
        found, device = self.inspect(node), self.nodes[node].device
        if found is None or self.process(node) is not None:
            return ""
        if found["State"]["Running"] and not found["State"]["Restarting"]:
            return "the engine takes it to be running"
        if not self._broken_mark(node).exists():
            return ""
        # A second mount would share the superblock that was shut down: EIO for ever.
        return f"{device} is still mounted" if device and (MOUNTED / Path(device).resolve().name).exists() else ""

    def stop(self, nodes: Sequence[str]) -> None:
        """Stop the nodes' containers as ``docker stop`` does, each with its own signal and grace period."""

        def stop(node: str) -> None:
            with self._container(node, "stopped") as container:
                self.api.stop(container)

        engine.at_once(stop, nodes)

    def execute(self, node: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        """Run a command in a node's container. A hung one is awaited again, not rerun: Docker cannot kill it."""
        container = self.instance(node)
        key = (container, *argv)
        result = self._executing.get(key)
        if result is None or result.done():
            result = self._executing[key] = begin_command(self.api, container, argv)
        return result.result(timeout_s)

    def empty_file(self, node: str, file: str) -> None:
        """Empty a file in the data directory of a container that is off. The engine mounts the volume for that."""
        self.wait_released([node])
        with self._container(node, "written to") as container:
            archive = tarfile.TarInfo(file).tobuf() + bytes(2 * tarfile.BLOCKSIZE)
            self.api.put_archive(container, self.nodes[node].data, archive)

    def output(self, node: str, since_wall_s: float) -> bytes:
        return self._log(node, since_wall_s, timestamps=False)

    def timed_output(self, node: str, since_wall_s: float) -> bytes:
        return self._log(node, since_wall_s, timestamps=True)

    def first_output(self, node: str, bytes_max: int) -> bytes:
        try:
            # The engine can cut a log only at its beginning, so the stream is dropped once there is enough.
            stream = self.api.logs(self.instance(node), stream=True, follow=False, timestamps=True)
        except docker.errors.APIError:  # gone, or its logging driver cannot be read
            return b""
        beginning = bytearray()
        with contextlib.closing(stream):
            for chunk in stream:
                beginning += chunk
                if len(beginning) >= bytes_max:
                    break
        return bytes(beginning[:bytes_max])

    def _log(self, node: str, since_wall_s: float, *, timestamps: bool) -> bytes:
        container = self.instance(node)
        try:
            return bytes(self.api.logs(container, since=int(since_wall_s), tail=LOG_LINES, timestamps=timestamps))
        except docker.errors.APIError:  # gone, or its logging driver cannot be read
            return b""

    def credentials(self, node: str) -> Iterable[str]:
        found = self.inspect(node)
        return credentials_in(self.environment(node), [" ".join(found.get("Args") or ()) if found else ""])
