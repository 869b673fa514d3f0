"""Other people's containers on this machine's Docker engine."""

from __future__ import annotations

import contextlib
import sys
import tarfile
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import replace
from datetime import datetime
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any

import docker.errors

from chaos.machines.docker import own_disk
from chaos.machines.docker.sharing import Inspected, mounting
from cluster.runtime import engine, helper, processes, state
from cluster.runtime.base import POLL_S, READY_TIMEOUT_S, Process, Progress, RuntimeFailed
from cluster.runtime.docker import DockerRuntime
from cluster.runtime.engine import STOPPED_TIMEOUT_S
from cluster.runtime.foreign.base import ForeignCluster, HealthCheck
from cluster.runtime.host import DirectHost, is_root
from cluster.runtime.image import Images
from cluster.runtime.victimops.inside import pids

if TYPE_CHECKING:
    from chaos.machines.record import TargetRecord
    from cluster.runtime.host import Host

LOG_LINES = 2000
HEALTH_DEFAULTS_S = {"StartPeriod": 0.0, "Interval": 30.0, "Timeout": 30.0}
"""Docker's defaults for a health check."""
MOUNTED = Path("/sys/fs/ext4")
"""Has a directory for each device that is mounted in any namespace."""


def networks_of(container: Inspected) -> dict[str, str]:
    """Its address in each of its networks, in the order of their names."""
    networks = container["NetworkSettings"]["Networks"] or {}
    return {name: it["IPAddress"] for name, it in sorted(networks.items()) if it.get("IPAddress")}


def health_of(container: Inspected) -> HealthCheck | None:
    """What its ``HEALTHCHECK`` says; None if it has none."""
    config = container["Config"].get("Healthcheck") or {}
    if (config.get("Test") or ["NONE"])[0] == "NONE":
        return None
    delay_s = sum((config.get(key) or 0) / 1e9 or default for key, default in HEALTH_DEFAULTS_S.items())
    health = container["State"].get("Health") or {}
    if not health.get("Log"):
        return HealthCheck("its container's health check has no result yet", 0.0, delay_s)
    status, last = health["Status"], health["Log"][-1]
    # The status stays 'healthy' until several checks in a row have failed.
    well = status == "healthy" and last["ExitCode"] == 0
    trouble = f"Docker reports it as {status}, and its last health check exited with {last['ExitCode']}"
    return HealthCheck("" if well else trouble, datetime.fromisoformat(last["Start"]).timestamp(), delay_s)


def mounts_of(pid: int | str) -> list[own_disk.Mount]:
    """Empty where they cannot be read."""
    try:
        return own_disk.mounts_in(Path(f"/proc/{pid}/mountinfo").read_text(errors="replace"))
    except OSError:
        return []


def disk_of(api: Any, container: Inspected, data: str) -> tuple[str, str]:
    """The device that the container has to itself at ``data``, and why there is none: one of the two is empty."""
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
            others = tuple(sorted({it["Names"][0].lstrip("/") for it in users if it["Id"] != container["Id"]}))
            device = options.get("type") == "ext4" and "bind" not in options.get("o", "")
            volume = own_disk.Volume(mount["Source"], device, others)
    inside = mounts_of(container["State"]["Pid"])
    why = own_disk.objection(data, inside, [*mounts_of(1), *mounts_of("self")], volume)
    return ("", why) if why else (next(mount.source for mount in inside if mount.point == data), "")


def _holder_of(device: str) -> str:
    """A mount namespace that was made while the container ran may have kept a copy of its mount."""
    for pid in pids() if device else ():
        if any(mount.source == device for mount in mounts_of(pid)):
            return f": process {pid} has it in its mount namespace, and must end or unmount it"
    return ""


def _building(what: str, done: int, total: int) -> None:
    if done < total:
        print(f"without root, faults need a helper container: building {what}, once", file=sys.stderr)


class Containers(ForeignCluster):
    """The containers of a record. One that its owner has removed counts as off for good."""

    def __init__(self, record: TargetRecord, api: Any, host: Host) -> None:
        super().__init__(record, host)
        self.api = api
        self._known: dict[str, Process] = {}
        self._seen: dict[str, Inspected] = {}
        self._networks: dict[str, dict[str, str]] = {}
        self._executing: dict[tuple[str, ...], Future[tuple[int, str]]] = {}

    @classmethod
    def connect(cls, record: TargetRecord) -> Containers:
        api = engine.connect(record.engine)
        if is_root():
            return cls(record, api, DirectHost())
        state.clusters().mkdir(parents=True, exist_ok=True, mode=0o700)
        return cls(record, api, helper.host_for(api, record.id, lambda: Images(api, _building).ensure("helper")))

    def inspect(self, name: str) -> Inspected | None:
        """None where the container is gone."""
        with self._container(name, "inspected") as container:
            return dict(self.api.inspect_container(container))
        return None  # type: ignore[unreachable]

    def running(self) -> list[Inspected]:
        """Every container that runs, target or not, as it was first seen: what it shares cannot change."""
        ids = [it["Id"] for it in self.api.containers(quiet=True)]
        for new in ids - self._seen.keys():
            with contextlib.suppress(docker.errors.NotFound):
                self._seen[new] = self.api.inspect_container(new)
        return [self._seen[it] for it in ids if it in self._seen]

    @contextlib.contextmanager
    def _container(self, name: str, verb: str) -> Iterator[str]:
        """The container's id, for requests that have nothing to do if it is gone."""
        try:
            yield self.members[name].container
        except docker.errors.APIError as error:
            if "no such container" not in str(error.explanation).lower():
                raise RuntimeFailed(f"{name} cannot be {verb}: {error.explanation}") from error

    def process(self, name: str) -> Process | None:
        known = self._known.get(name)
        if known is not None and known.alive():
            return known
        found = self.inspect(name)
        if found is None or (started := processes.start_time(found["State"]["Pid"])) is None:
            return None
        # The engine may give out other addresses at each start.
        self._networks[name] = networks_of(found)
        self.nodes[name] = replace(self.nodes[name], address=next(iter(self._networks[name].values()), ""))
        self._known[name] = Process(found["State"]["Pid"], started)
        return self._known[name]

    def networks(self, name: str) -> dict[str, str]:
        """Its address in each network. A container that is off has none: they may be a stranger's by now."""
        return self._networks[name] if self.process(name) is not None else {}

    def addresses_of(self, name: str) -> tuple[str, ...]:
        return tuple(self.networks(name).values())

    def unbridged(self, name: str) -> str:
        """Why some of its packets would pass an IPv4 rule on the host's bridges; empty where none would."""
        found = self.inspect(name)
        for network, it in found["NetworkSettings"]["Networks"].items() if found else ():
            if (driver := self.api.inspect_network(network)["Driver"]) != "bridge":
                return f"its network {network} is no bridge, but {driver}"
            if it.get("GlobalIPv6Address"):
                return f"its network {network} has IPv6"
        return ""

    def shared_disk(self, name: str) -> str:
        """Asks the kernel each time: somebody may have mounted the device since the plan was made."""
        found = self.inspect(name)
        if found is None:
            return "its container is gone"
        return disk_of(self.api, found, self.nodes[name].data)[1] or super().shared_disk(name)

    def health_check(self, name: str) -> HealthCheck | None:
        if (found := self.inspect(name)) is None:
            raise RuntimeFailed("its container is gone")
        return health_of(found)

    def environment(self, name: str) -> dict[str, str]:
        found = self.inspect(name)
        return dict(one.partition("=")[::2] for one in (found["Config"]["Env"] or () if found else ()))

    def restart_policy(self, name: str) -> dict[str, Any]:
        found = self.inspect(name)
        return {} if found is None else dict(found["HostConfig"]["RestartPolicy"])

    def set_restart_policy(self, name: str, policy: Mapping[str, Any]) -> None:
        """The engine refuses while a process has ended and it has not noticed yet, as after a start that fails."""
        deadline = time.monotonic() + STOPPED_TIMEOUT_S
        with self._container(name, "given another restart policy") as container:
            while True:
                try:
                    self.api.update_container(container, restart_policy=dict(policy))
                    return
                except docker.errors.APIError as error:
                    if error.status_code == HTTPStatus.NOT_FOUND or time.monotonic() > deadline:
                        raise
                time.sleep(POLL_S * 10)

    def boot(
        self, names: Sequence[str], *, timeout_s: float = READY_TIMEOUT_S, progress: Progress | None = None
    ) -> None:
        self.check_names(names)
        off = [name for name in names if self.process(name) is None]
        self.wait_released(off)
        # The engine gives out the lowest free address, so in this order each is likely to get its own back.
        for name in sorted(off, key=lambda name: [part.zfill(3) for part in self.nodes[name].address.split(".")]):
            with self._container(name, "started") as container:
                self.api.start(container)

    def mark_disk_broken(self, name: str) -> None:
        """Call it before its file system is shut down. Whoever starts it then waits until that is unmounted."""
        self._broken_mark(name).touch()

    def _broken_mark(self, name: str) -> Path:
        return self.state_dir / f"{name}.broken-disk"

    def wait_released(self, names: Sequence[str]) -> None:
        """Until the engine has noticed that they are dead, and has let go of their networks and broken disks."""
        deadline = time.monotonic() + STOPPED_TIMEOUT_S
        for name in names:
            while held := self._held(name):
                if time.monotonic() > deadline:
                    raise RuntimeFailed(f"{name} has ended, but {held}{_holder_of(self.members[name].device)}")
                time.sleep(POLL_S * 3)

    def _held(self, name: str) -> str:
        found, device = self.inspect(name), self.members[name].device
        if found is None or self.process(name) is not None:
            return ""
        if found["State"]["Running"] and not found["State"]["Restarting"]:
            return "the engine takes it to be running"
        if not self._broken_mark(name).exists():
            return ""
        # A second mount would share the superblock that was shut down: EIO for ever.
        return f"{device} is still mounted" if device and (MOUNTED / Path(device).resolve().name).exists() else ""

    def stop(self, names: Sequence[str], *, timeout_s: float = 10.0) -> None:
        """As ``docker stop`` does it: with each container's own signal and grace period."""

        def stop(name: str) -> None:
            with self._container(name, "stopped") as container:
                self.api.stop(container)

        engine.at_once(stop, names)

    def execute(self, name: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        """The engine cannot end such a program. One that hangs is waited for again, so that they do not pile up."""
        key = (name, *argv)
        result = self._executing.get(key)
        if result is None or result.done():
            result = self._executing[key] = Future()
            threading.Thread(target=self._execute, args=(name, argv, result), daemon=True).start()
        return result.result(timeout_s)

    def _execute(self, name: str, argv: Sequence[str], result: Future[tuple[int, str]]) -> None:
        try:
            made = self.api.exec_create(self.members[name].container, list(argv))
            output = self.api.exec_start(made).decode(errors="replace")
            result.set_result((self.api.exec_inspect(made)["ExitCode"], output))
        except Exception as error:
            result.set_exception(RuntimeFailed(str(getattr(error, "explanation", error))))

    def empty_file(self, name: str, file: str) -> None:
        """Empty a file in the data directory of a container that is off. The engine mounts the volume for that."""
        self.wait_released([name])
        with self._container(name, "written to") as container:
            archive = tarfile.TarInfo(file).tobuf() + bytes(2 * tarfile.BLOCKSIZE)
            self.api.put_archive(container, self.nodes[name].data, archive)

    def output(self, name: str, since_wall_s: float) -> bytes:
        try:
            return bytes(self.api.logs(self.members[name].container, since=int(since_wall_s), tail=LOG_LINES))
        except docker.errors.APIError:  # gone, or its logging driver cannot be read
            return b""

    def down(self) -> None:
        super().down()
        if not is_root():
            DockerRuntime(self.api).remove(self.id)  # the helper, which alone has this id as its label
