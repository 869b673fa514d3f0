"""Builds, starts and inspects a private copy."""

from __future__ import annotations

import json
import math
import os
import secrets
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from operator import itemgetter
from pathlib import Path
from typing import Any

import docker.errors

from blackstart._shared.documents.units import format_size
from blackstart.errors import Deviation, InputError
from chaos.audit.copy import firewall, policy, removal
from chaos.audit.copy.document import Copy, boot_mark
from chaos.audit.copy.project import Project, compose_command, is_compose_1, literal
from chaos.audit.copy.removal import for_agent
from chaos.audit.copy.storage import Storage
from chaos.machines import state_dir
from chaos.machines.agent.host import Host
from chaos.machines.docker import engine
from chaos.machines.docker.containers import health_of, networks_of
from chaos.machines.docker.machine import helper_for
from chaos.machines.docker.sharing import PROJECT, SERVICE, Inspected
from chaos.machines.errors import tail
from chaos.systems.external.discovery import ONE_OFF

DISK_BYTES = 4 << 30
COPIED_BYTES_MAX = 2 << 30
FILES_MAX = 500_000
COPY_S = 1800.0
START_S = 300.0
PROGRESS_S = 20.0
PAUSES_BEFORE_RETRY_S = (5, 15)
CHANGE_IT = "Or change the setting in a second Compose file, and name both."
ISOLATED = "The copy has empty volumes, and cannot reach the host, DNS or the outside unless --allow says so."


def refuse_unsafe(project: Project) -> None:
    """Raise :class:`InputError` for the settings with which a copy could affect anything but itself."""
    refused = list(policy.refusals(project))
    if not refused:
        return
    lines = "".join(f"\n  {service or 'top level'}: {setting}" for service, setting in refused)
    skip = " ".join(f"--skip {service}" for service in dict(refused) if service)
    hint = f"To leave these services out: {skip}\n{CHANGE_IT}" if skip else None
    raise InputError(f"a copy with these settings would not be private:{lines}", hint=hint)


@contextmanager
def private_copy(project: Project, allowed: Collection[str], say: Callable[[str], None]) -> Iterator[Sandbox]:
    """A copy with its images and its firewall, ready to be started. It is removed after the block."""
    refuse_unsafe(project)
    if why := engine.missing():
        raise InputError(f"a private copy cannot run here: {why}")
    copy = Copy(project, f"bs{secrets.token_hex(3)}", allowed, for_compose_1=is_compose_1())
    say(f"making the private copy {copy.id} of {project.name}")
    with (
        removal.removed_afterwards(copy.id) as directory,
        engine.connect() as api,
        closing(helper_for(api, copy.id, directory)) as host,
    ):
        try:
            yield Sandbox(copy, directory, api, host, say)
        finally:
            say(f"removing the private copy {copy.id}")


class Sandbox:
    """A private copy of a Compose project, with the engine's client and the privileged agent that serve it."""

    def __init__(self, copy: Copy, directory: Path, api: Any, host: Host, say: Callable[[str], None]) -> None:
        self.id = copy.id
        self.project = copy.project
        self.api = api
        self.host = host
        self.say = say
        self._copy = copy
        self._directory = directory
        self._check_mounts()
        declared = {name: list(image["Config"].get("Volumes") or ()) for name, image in self._images().items()}
        self.storage = Storage(self.project, declared, directory / "files")
        Path(boot_mark(self.id)).touch(exist_ok=False)
        host.call("nft", text=firewall.isolate(self.id, copy.allowed))

    def _check_mounts(self) -> None:
        """Refuse bind mounts that lead to the host, or that are too large to copy."""
        copied_bytes: dict[str, int] = {}
        for name in self.project.services:
            for source, writable in self._bind_sources(name):
                tree = self.host.call("survey_tree", root=for_agent(source), files_max=FILES_MAX)
                if writable:
                    copied_bytes[source] = tree["bytes"]
                # A copy leaves out the special files in a directory; a read-only mount would show them.
                if tree["special"] == "." or (tree["special"] and not writable):
                    why = f"{Path(source, tree['special'])} is a socket, pipe, device or mount of the host"
                elif tree["files"] > FILES_MAX:
                    why = f"it has more than {FILES_MAX:,} files"
                elif sum(copied_bytes.values()) > COPIED_BYTES_MAX:
                    why = f"writable bind mounts are copied, and together may hold {format_size(COPIED_BYTES_MAX)}"
                else:
                    continue
                raise InputError(f"{name} cannot mount {source}: {why}", hint=f"Use --skip {name}. {CHANGE_IT}")

    def _bind_sources(self, name: str) -> list[tuple[str, bool]]:
        """The host's paths that a service mounts, each with whether it is writable."""
        service = self.project.services[name]
        sources = []
        for mount in service["volumes"]:
            if mount["type"] == "bind":
                sources.append((mount["source"], not mount.get("read_only")))
        for section in policy.FILE_SECTIONS:
            for _, definition in policy.used(self.project, service, section):
                if "file" not in definition:
                    continue
                file = os.path.realpath(literal(definition["file"]))
                if not os.path.exists(file):  # Docker would create a directory there
                    raise InputError(f"{name}: there is no file {file}")
                sources.append((file, False))
        return sources

    def _images(self) -> dict[str, Inspected]:
        """Build the project's images under new tags, and pull those that are missing."""
        document = self._copy.for_images()
        for name, service in self.project.services.items():
            if "build" not in service:
                continue
            self.say(f"building {name}")
            if why := self._compose(document, "build", "--force-rm", name):
                raise InputError(f"{name} cannot be built", hint=why)
        images = {}
        for name in self.project.services:
            image = self._copy.image_of(name)
            try:
                self.api.inspect_image(image)
            except docker.errors.NotFound:
                self.say(f"pulling {image}")
                if why := self._compose(document, "pull", name):
                    raise InputError(f"{name}: the image {image} is not here, and cannot be pulled", hint=why) from None
            images[name] = self.api.inspect_image(image)
        return images

    def _compose(self, document: Mapping[str, Any], *words: str, timeout_s: float = math.inf) -> str:
        """Run Compose on the copy. Returns the end of its output if it fails."""
        file, log = self._directory / "compose.yaml", self._directory / "compose.log"
        # JSON, because the versions of Compose disagree on whether a bare 1e3 or 0o7 is text.
        state_dir.write_private(file, json.dumps(document, ensure_ascii=False, default=str).encode(), durable=False)
        project = [f"--project-name={self.id}", f"--project-directory={self.project.directory}", f"--file={file}"]
        env = os.environ | {removal.MARK_VARIABLE: self.id, "DOCKER_HOST": engine.place().url}
        argv = [*compose_command(), *project, *words]
        with (
            log.open("wb") as output,
            subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=env) as process,
        ):
            try:
                code = self._await_exit(process, words[0], timeout_s)
            finally:
                process.kill()
        if code is None:
            return f"Compose was still waiting after {timeout_s:g} s"
        if code == 0:
            return ""
        return self.project.redact(tail(log, 8)) or f"Compose exited with {code}"

    def _await_exit(self, process: subprocess.Popen[bytes], command: str, timeout_s: float) -> int | None:
        """Wait for Compose, and say what it waits for. Returns its exit code; None if it takes too long."""
        began = time.monotonic()
        while time.monotonic() < began + timeout_s:
            with suppress(subprocess.TimeoutExpired):
                return process.wait(PROGRESS_S)
            awaited = self._awaited()
            for name in awaited:
                self.say(f"waiting for {self.log_tail(name, 1) or name}")
            if not awaited:
                self.say(f"'compose {command}' has run for {time.monotonic() - began:.0f} s")
        return None

    def _awaited(self) -> list[str]:
        """The services that have started, but are not yet healthy, or as jobs not yet done."""
        jobs = self.project.jobs()
        awaited = []
        for name, (container, *_) in self.containers().items():
            if container["State"]["Status"] == "created":
                continue  # it waits for another one
            is_running_job = name in jobs and container["State"]["Running"]
            if is_running_job or trouble_of(container):
                awaited.append(name)
        return awaited

    def start(self, commands: Mapping[str, Sequence[str]]) -> None:
        """Start the copy with new containers and new data, and with other ``commands`` for some services."""
        removal.clear(self.api, self.host, self.id)
        document = self._copy.for_running(self.storage, self._make_storage())
        for name, command in commands.items():
            document["services"][name]["command"] = [word.replace("$", "$$") for word in command]
        deadline = time.monotonic() + START_S
        pauses_s = list(PAUSES_BEFORE_RETRY_S)
        while why := self._compose(document, "up", "--detach", "--no-build", timeout_s=START_S):
            if not pauses_s or time.monotonic() >= deadline:
                hint = "\n".join([why, *map(self.log_tail, self._awaited()), ISOLATED])
                raise Deviation("the copy did not start", hint=hint)
            # A database may look healthy while it initialises itself, and a migration then fails.
            self.say("the copy did not start; trying again")
            time.sleep(pauses_s.pop(0))
        self._check_boot_mark()

    def _make_storage(self) -> dict[str, str]:
        """Copy the writable bind mounts and make the disks. Returns the device of each volume that has a disk."""
        for name in ("disks", "files"):
            (self._directory / name).mkdir(exist_ok=True)
        # A project may mount the user's home, and with it these very copies.
        copying = {"leave_out": for_agent(str(state_dir.home())), "timeout_s": COPY_S}
        for source, target in self.storage.copies.items():
            self.host.call("copy_tree", source=for_agent(source), target=str(target), **copying)
        devices = {}
        for volume, source in self.storage.disks.items():
            image = str(self._directory / "disks" / f"{volume}.img")
            devices[volume] = self.host.call(
                "make_volume", image=image, size=DISK_BYTES, source=for_agent(source), **copying
            )
        return devices

    def _check_boot_mark(self) -> None:
        """Refuse a Compose that has told Docker to create a missing boot mark. Its versions differ in that."""
        for container, *_ in self.containers().values():
            mounts = {mount.get("Source"): mount for mount in container["HostConfig"].get("Mounts") or ()}
            mark = mounts.get(boot_mark(self.id))
            if mark is None or mark.get("BindOptions", {}).get("CreateMountpoint"):
                raise InputError(
                    "with this version of Compose, the copy could return after a reboot without its firewall",
                    hint="Install a current version of Compose.",
                )

    def containers(self) -> dict[str, list[Inspected]]:
        """The containers of each service."""
        found: dict[str, list[Inspected]] = {}
        listed = self.api.containers(all=True, filters={"label": [f"{PROJECT}={self.id}", f"{ONE_OFF}=False"]})
        for container in sorted(map(self.api.inspect_container, listed), key=itemgetter("Name")):
            found.setdefault(container["Config"]["Labels"][SERVICE], []).append(container)
        return found

    def log_tail(self, service: str, lines: int = 5) -> str:
        """The end of a service's output."""
        output = self.api.logs(self.containers()[service][0]["Id"], tail=lines).decode(errors="replace")
        distinct_lines = dict.fromkeys(self.project.redact(output).splitlines())
        return "\n".join(f"{service} | {line[:300]}" for line in distinct_lines)

    def sync(self) -> None:
        """Write the volumes to disk. A power cut would else hit files that in production are months old."""
        for service, (container, *_) in self.containers().items():
            if not container["State"]["Pid"]:
                continue
            for path in self.storage.disks_of(service):
                self.host.call("sync_volume", path=root_of(container) + path)

    def services_by_address(self) -> dict[str, str]:
        services = {}
        for name, container in each_container(self.containers()):
            for address in networks_of(container).values():
                services[address] = name
        return services

    def count_requests(self, ports: Collection[int]) -> None:
        """Begin to count the packets with data that go to these ports."""
        subnets = []
        for network in self.api.networks(filters={"label": f"{PROJECT}={self.id}"}):
            for addresses in network["IPAM"]["Config"]:
                if "." in addresses["Subnet"]:  # the rules are for IPv4
                    subnets.append(addresses["Subnet"])
        self.host.call("nft", text=firewall.count_requests(self.id, subnets, ports))

    def requests(self) -> Counter[tuple[str, str]]:
        """The packets with data that each service has sent to the ports of each other since :meth:`count_requests`."""
        counted = firewall.parse_requests(self.host.call("run", argv=firewall.list_requests(self.id)))
        services = self.services_by_address()
        by_link: Counter[tuple[str, str]] = Counter()
        for (sender, receiver), packets in counted.items():
            if sender in services and receiver in services and services[sender] != services[receiver]:
                by_link[services[sender], services[receiver]] += packets
        return by_link


def each_container(by_service: Mapping[str, list[Inspected]]) -> Iterator[tuple[str, Inspected]]:
    """Each container, with the name of its service."""
    for name, containers in by_service.items():
        for container in containers:
            yield name, container


def address_of(container: Inspected) -> str:
    """A container's address in the first of its networks; empty if it is not running."""
    return next(iter(networks_of(container).values()), "")


def root_of(container: Inspected) -> str:
    """The path by which the privileged agent sees the files of a running container."""
    return f"/proc/{container['State']['Pid']}/root"


def trouble_of(container: Inspected) -> str:
    """Why a container is not ready; empty if it is, or if it is a job that has succeeded."""
    status = container["State"]["Status"]
    if status == "running":
        check = health_of(container)
        return "" if check is None else check.trouble
    code = container["State"]["ExitCode"]
    if status == "exited" and code == 0:
        return ""
    return f"its container is {status} (exit code {code})"
