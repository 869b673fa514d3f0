"""Builds, starts and inspects a private copy."""

from __future__ import annotations

import itertools
import json
import math
import os
import secrets
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from operator import itemgetter
from pathlib import Path
from typing import Any, NamedTuple

import docker.errors

from blackstart._shared.documents.units import format_size
from blackstart.errors import Deviation, InputError, Interrupted, PlatformError
from chaos.audit.copy import paging, policy
from chaos.audit.copy.document import PRE_START, Copy, boot_mark
from chaos.audit.copy.project import Project, compose_command, is_compose_1
from chaos.audit.copy.release import Release, bind_sources
from chaos.audit.docker import firewall, removal, sockets
from chaos.audit.docker.stopping import stop_or_kill
from chaos.audit.model.stores import client_of, kind_by_image
from chaos.engine.stop import StopRequest
from chaos.machines import state_dir
from chaos.machines.agent.host import Host, HostError, for_agent
from chaos.machines.docker import engine
from chaos.machines.docker.commands import begin_command
from chaos.machines.docker.containers import LOG_LINES, mounts_of, networks_of
from chaos.machines.docker.health import OnDemandCheck
from chaos.machines.docker.machine import helper_for
from chaos.machines.docker.replicas import ONE_OFF
from chaos.machines.docker.sharing import PROJECT, SERVICE, Inspected
from chaos.machines.errors import RuntimeFailed, tail
from chaos.machines.link_family import PASS_THEM, UNSEEN, link_family, sees_links
from reports.phrases import listed

DISK_BYTES = 4 << 30
COPIED_BYTES_MAX = 2 << 30
FILES_MAX = 500_000
COPY_S = 1800.0
SAVED = ".saved.img"
"""The suffix of a disk's earlier state, which is removed with the other images."""
START_S = 300.0
PROGRESS_S = 20.0
NOBODY = "192.0.2.0/24"
"""A network that is reserved for documentation."""
CHANGE_IT = "Or change the setting in a second Compose file, and name both."
SKIP_IT = "If the application runs without it, leave it out: --skip"
ISOLATED = "The copy has empty volumes, and cannot reach the host, DNS or the outside unless --allow says so."


class PreStartFailed(Deviation):
    """A ``pre_start`` hook has failed. The hint has the end of its output."""


class Disk(NamedTuple):
    """The disk of one volume of a private copy: an image file and its block device."""

    image: str
    device: str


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
def private_copy(
    project: Project,
    allowed: Collection[str],
    say: Callable[[str], None],
    stop: StopRequest,
    *,
    has_backup: bool = False,
) -> Iterator[Sandbox]:
    """A copy with its images and its firewall, ready to be started. It is removed after the block.

    ``stop`` ends whatever waits for the copy, from any thread.
    """
    refuse_unsafe(project)
    if why := engine.missing_for_containers():
        raise InputError(f"a private copy cannot run here: {why}")
    copy = Copy(project, f"bs{secrets.token_hex(3)}", allowed, for_compose_1=is_compose_1())
    say(f"making the private copy {copy.id} of {project.name}")
    with (
        removal.removed_afterwards(copy.id) as directory,
        engine.connect() as api,
        closing(helper_for(api, copy.id, directory)) as host,
    ):
        if has_backup:
            copy = replace(copy, backup=str(directory / removal.BACKUP))
        try:
            yield Sandbox(copy, directory, api, host, say, stop)
        finally:
            say(f"removing the private copy {copy.id}")


class Sandbox:
    """A private copy of a Compose project, with the engine's client and the privileged agent that serve it."""

    def __init__(
        self, copy: Copy, directory: Path, api: Any, host: Host, say: Callable[[str], None], stop: StopRequest
    ) -> None:
        self.id = copy.id
        self.project = copy.project
        self.api = api
        self.host = host
        self.say = say
        self.stop = stop
        self._copy = copy
        self.options: Sequence[str] = ()
        """Those with which ``blackstart run`` makes such a copy."""
        self.is_for_players = False
        """Whether people will work on it with Compose. Set it before the copy is started."""
        self._disks: dict[str, Disk] = {}
        self._copied: set[str] = set()
        self._commands: Mapping[str, Sequence[str]] = {}
        self._disk_numbers = itertools.count()
        self._checks: dict[str, OnDemandCheck] = {}
        self.directory = directory
        self._check_mounts()
        self._family = link_family(host)
        self._raise_firewall()
        images = self._images()
        self.servers = self._monitoring_servers({name: image["Config"] for name, image in images.items()})
        """The services that are a Prometheus or an Alertmanager, each with which."""
        self.newer = Release.of(copy, images, directory / "files")
        """That of the working tree."""
        self.older: Release | None = None
        self.storage = self.newer.storage
        self.stops: dict[str, bool] = {}
        """By service that was told to stop, whether it ever had to be killed."""
        Path(boot_mark(self.id)).touch(exist_ok=False)

    def add_older(self, project: Project) -> None:
        """Provide the images of an earlier release, under the same rules as the working tree's."""
        refuse_unsafe(project)
        project.secrets.update(self.project.secrets)
        self.project.secrets.update(project.secrets)
        copy = replace(self._copy, project=project, release="older-", known_networks=self._copy.network_names())
        self.project, self._copy = project, copy
        try:
            self._check_mounts()
            self.older = Release.of(copy, self._images(), self.directory / "files", self.newer.storage)
        finally:
            self.use(self.newer)

    def use(self, release: Release) -> None:
        """From now on, containers are made of this release. Those that exist stay, and so does their data."""
        self.project, self._copy, self.storage = release.project, release.copy, release.storage

    def _raise_firewall(self) -> None:
        """Before any pull or build, which would be in vain on a kernel that lacks a part of it."""
        if not sees_links(self.host, self._family):
            raise PlatformError(f"a private copy cannot run here: {UNSEEN}", hint=PASS_THEM)
        try:
            self.host.call("nft", text=firewall.isolate(self.id, self._copy.allowed))
            self.host.call("nft", text=firewall.count_requests(self.id, [NOBODY], (), self._family))
        except HostError as error:
            hint = "It needs nftables with the inet family, connection tracking, reject and counters."
            raise PlatformError(f"the private copy's firewall cannot be set up: {error.reason}", hint=hint) from None

    def _monitoring_servers(self, images: Mapping[str, Mapping[str, Any]]) -> dict[str, str]:
        servers = {}
        for name, service in self.project.services.items():
            if kind := paging.server_in(name, service, images[name]):
                servers[name] = kind
            if kind == paging.ALERTMANAGER and self._copy.allowed:  # only its image shows that it is one
                raise InputError(
                    f"with --allow, the Alertmanager {name} could page somebody", hint=f"Use --skip {name}."
                )
        return servers

    def _check_mounts(self) -> None:
        """Refuse bind mounts that lead to the host, or that are too large to copy."""
        copied_bytes: dict[str, int] = {}
        for name in self.project.services:
            for source, writable in bind_sources(self.project, name):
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

    def _images(self) -> dict[str, Inspected]:
        """Build the project's images under new tags, and pull those that are missing."""
        document = self._copy.for_images()
        for name, service in self.project.services.items():
            if "build" not in service:
                continue
            self.say(f"building {name}")
            if why := self._compose(document, "build", "--force-rm", name):
                raise InputError(f"{name} cannot be built", hint=f"{why}\n{SKIP_IT} {name}")
        images = {}
        for name in self.project.services:
            image = self._copy.image_of(name)
            try:
                self.api.inspect_image(image)
            except docker.errors.NotFound:
                self.say(f"pulling {image}")
                if why := self._compose(document, "pull", name):
                    hint = f"{why}\n{SKIP_IT} {name}"
                    raise InputError(
                        f"{name}: the image {image} is not here, and cannot be pulled", hint=hint
                    ) from None
            images[name] = self.api.inspect_image(image)
        return images

    def _compose(self, document: Mapping[str, Any], *words: str, timeout_s: float = math.inf) -> str:
        """Run Compose on the copy. Returns the end of its output if it fails."""
        file, log = self.directory / "compose.yaml", self.directory / "compose.log"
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
        """Wait for Compose, and say now and then that it runs. Returns its exit code; None if it takes too long."""
        began = time.monotonic()
        said_s = 0.0
        while (code := process.poll()) is None and (took_s := time.monotonic() - began) < timeout_s:
            if took_s > said_s + PROGRESS_S:
                said_s = took_s
                self.say(f"'compose {command}' has run for {took_s:.0f} s")
            self.sleep(0.05)
        return code

    def sleep(self, seconds: float) -> None:
        """Raises :class:`Interrupted` as soon as the copy is told to stop."""
        if self.stop.wait(seconds):
            raise Interrupted(self.stop.reason)

    def reset(self, commands: Mapping[str, Sequence[str]], *, keeps_backup: bool = False) -> None:
        """Remove the containers and make new data. From now on, some services have other ``commands``."""
        removal.clear(self.api, self.host, self.id)
        self._commands = commands
        self._disks.clear()
        self._copied.clear()
        for name in ("disks", "files"):
            (self.directory / name).mkdir(exist_ok=True)
        if self._copy.backup and not keeps_backup:
            self.host.call("remove_tree", path=self._copy.backup)
            os.mkdir(self._copy.backup)
            os.chmod(self._copy.backup, 0o1777)  # each service may have another user
        self._provide_data()

    def _provide_data(self) -> None:
        """Make the copies and disks that the present release needs, and that do not exist yet."""
        for source, target in self.storage.copies.items():
            if source not in self._copied:
                self.host.call("copy_tree", source=for_agent(source), target=str(target), **_copying())
                self._copied.add(source)
        for volume in self.storage.disks:
            if volume not in self._disks:
                self.use_disk(volume, self.new_disk(volume))

    def backup_bytes(self) -> int:
        return int(self.host.call("survey_tree", root=self._copy.backup, files_max=FILES_MAX)["bytes"])

    def new_disk(self, volume: str) -> Disk:
        """A disk with what the volume holds at first."""
        image = str(self.directory / "disks" / f"{next(self._disk_numbers)}.img")
        source = for_agent(self.storage.disks[volume])
        return Disk(image, self.host.call("make_volume", image=image, size=DISK_BYTES, source=source, **_copying()))

    def use_disk(self, volume: str, disk: Disk) -> None:
        """Let a volume that no container has mounted lie on another disk."""
        self._disks[volume] = disk
        if self.is_for_players:
            aside = self.directory / "disks" / "link"
            aside.symlink_to(disk.device)
            aside.replace(self._device_of(volume))

    def _device_of(self, volume: str) -> str:
        """Players keep one Compose file while the disks change, so that names a link."""
        if self.is_for_players:
            return str(self.directory / "disks" / volume)
        return self._disks[volume].device

    def save_disk(self, volume: str) -> None:
        """Keep the present state of a volume whose containers are stopped."""
        image, device = self._disks[volume]
        self.host.call("copy_image", source=image, target=image + SAVED, device=device, timeout_s=COPY_S)

    def restore_disk(self, volume: str) -> None:
        """Put a volume whose containers are stopped back to the state of :meth:`save_disk`."""
        image, device = self._disks[volume]
        self.host.call("copy_image", source=image + SAVED, target=image, device=device, timeout_s=COPY_S)

    def _document(self) -> dict[str, Any]:
        devices = {volume: self._device_of(volume) for volume in self._disks}
        document = self._copy.for_running(self.storage, devices)
        for name, command in self._commands.items():
            document["services"][name]["command"] = [word.replace("$", "$$") for word in command]
        for name in self.servers if self._copy.allowed else ():
            document["services"][name] = paging.confined(document["services"][name])
        # From the start, or the players' first 'up' would find every service changed, and recreate it.
        for name, service in document["services"].items() if self.is_for_players else ():
            service["depends_on"] = self._copy.dependencies_of(name)
        return document

    def document_for_players(self) -> dict[str, Any]:
        """Compose would give all replicas one disk, so new ones get anonymous volumes, as in the original."""
        document = self._document()
        for name, service in document["services"].items():
            if self.storage.mounts_by_replica(name):
                service["volumes"] = self._copy.volumes_of(self.storage.mounts_of_any_replica(name))
        return document

    def up(self, services: Sequence[str]) -> None:
        """Create and start the containers of some services, without waiting for anything."""
        self._provide_data()
        document = self._document()
        for name in services:
            self._create_replicas(document, name)
            self._run_pre_start(document, name)
        self._up(document, services, "--detach")
        self._check_boot_mark()

    def run_shell(self, service: str, command: str, user: str | None, timeout_s: float) -> str:
        """Run a command in a service's container, or in a new one. Returns the end of its output if it fails."""
        options = ["-T", *([f"--user={user}"] if user else [])]
        if service in self.running():
            words = ["exec", *options, service, "sh", "-c", command]
        else:
            words = ["run", "--rm", "--no-deps", "--entrypoint=sh", *options, service, "-c", command]
        return self._compose(self._document(), *words, timeout_s=timeout_s)

    def _create_replicas(self, document: dict[str, Any], name: str) -> None:
        """Compose gives all replicas the same volumes, so those with disks of their own are created one by one."""
        by_replica = self.storage.mounts_by_replica(name)
        if not by_replica or name in self.containers():
            return
        for count, mounts in enumerate(by_replica, 1):
            document["services"][name]["volumes"] = self._copy.volumes_of(mounts)
            self._up(document, [name], "--no-start", f"--scale={name}={count}")

    def _run_pre_start(self, document: Mapping[str, Any], name: str) -> None:
        for hook in self.project.services[name].get("pre_start") or ():
            if name not in self.containers():
                self._up(document, [name], "--no-start")
            with_hook = self._copy.for_pre_start(document, name, hook, self.containers()[name][0]["Id"])
            if why := self._compose(with_hook, "run", "--rm", "--no-deps", "-T", PRE_START, timeout_s=START_S):
                raise PreStartFailed("its pre_start hook has failed", hint=why)

    def _stop_with_hooks(self, services: Sequence[str]) -> None:
        """Stop those of the services that have ``pre_stop`` hooks, which only Compose runs."""
        hooked = [name for name in services if self.project.services[name].get("pre_stop")]
        if hooked and (why := self._compose(self._document(), "stop", *hooked, timeout_s=START_S)):
            raise Deviation(f"a pre_stop hook of {listed(hooked)} has failed: {why.splitlines()[-1]}")

    def _up(self, document: Mapping[str, Any], services: Sequence[str], *flags: str) -> None:
        words = ["up", "--no-build", "--no-deps", "--no-recreate", *flags, *services]
        if why := self._compose(document, *words, timeout_s=START_S):
            raise Deviation(f"{listed(services)} did not start in the private copy", hint=why)

    def down(self, waves: Sequence[Sequence[str]]) -> None:
        """Stop services wave by wave, and remove all that ``compose down`` and ``up`` would not bring back."""
        containers = self.containers()
        for wave in waves:
            self._stop_with_hooks(wave)
            self.stop_containers([entry for entry in each_container(containers) if entry[0] in wave])
        self.remove_containers([container for _, container in each_container(containers)])
        for volume in self.storage.anonymous_disks:
            engine.remove(self.api.remove_volume, f"{self.id}_{volume}", force=True)
            self.use_disk(volume, self.new_disk(volume))

    def stop_containers(self, containers: Sequence[tuple[str, Inspected]]) -> set[str]:
        """Stop containers, each with its service, as Docker does. Returns the services that had to be killed."""
        running = [entry for entry in containers if entry[1]["State"]["Running"]]
        kills = engine.at_once(partial(stop_or_kill, self.api), [container for _, container in running])
        killed = {name for (name, _), was_killed in zip(running, kills, strict=True) if was_killed}
        for name, _ in running:
            self.stops[name] = self.stops.get(name, False) or name in killed
        return killed

    def remove_containers(self, containers: Sequence[Inspected]) -> None:
        for container in containers:
            engine.remove(self.api.remove_container, container["Id"], force=True, v=True)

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
        ours = self.api.containers(all=True, filters={"label": [f"{PROJECT}={self.id}", f"{ONE_OFF}=False"]})
        for container in sorted(map(self.api.inspect_container, ours), key=itemgetter("Name")):
            found.setdefault(container["Config"]["Labels"][SERVICE], []).append(container)
        return found

    def has_containers(self, service: str) -> bool:
        labels = [f"{PROJECT}={self.id}", f"{SERVICE}={service}", f"{ONE_OFF}=False"]
        return bool(self.api.containers(all=True, quiet=True, filters={"label": labels}))

    def running(self) -> dict[str, list[Inspected]]:
        """The containers of each service whose first one runs."""
        return {name: found for name, found in self.containers().items() if found[0]["State"]["Running"]}

    def trouble_of(self, service: str, container: Inspected) -> str:
        """Why a container is not ready; empty if it is, or if it is a job that has succeeded."""
        status, code = container["State"]["Status"], container["State"]["ExitCode"]
        if status == "exited" and code == 0:
            return ""
        if status != "running":
            return f"its container is {status} (exit code {code})"
        pause_s = client_of(self.kind_by_image(service)).recheck_s
        check = self._checks.setdefault(container["Id"], OnDemandCheck(self.api, pause_s)).result(container)
        return "" if check is None else check.trouble

    def why_not_serving(self, service: str, container: Inspected, port: int) -> str:
        """Like :meth:`trouble_of`, for a service that keeps running, and listens on ``port`` unless that is 0."""
        if trouble := self.trouble_of(service, container):
            return trouble
        if not container["State"]["Running"]:
            return "it has exited"
        if port and port not in sockets.listening(container["State"]["Pid"]):
            return "it does not listen"
        return ""

    def kind_by_image(self, service: str) -> str:
        return kind_by_image(self.project.services[service].get("image", ""))

    def execute(self, service: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        """Run a command in a service's first container. Returns its exit code and output; raises ``TimeoutError``."""
        try:
            return begin_command(self.api, self.containers()[service][0]["Id"], argv).result(timeout_s)
        except RuntimeFailed as error:
            return 1, str(error)

    def output(self, service: str, lines: int = LOG_LINES) -> str:
        """The end of what a service has printed, without the project's secrets."""
        output = self.api.logs(self.containers()[service][0]["Id"], tail=lines).decode(errors="replace")
        return self.project.redact(output)

    def log_tail(self, service: str, lines: int = 5) -> str:
        """The last lines of a service's output, for a message."""
        distinct_lines = dict.fromkeys(self.output(service, lines).splitlines())
        return "\n".join(f"{service} | {line[:300]}" for line in distinct_lines)

    def sync(self) -> None:
        """Write the volumes to disk. A power cut would else hit files that in production are months old."""
        for service, container in each_container(self.containers()):
            if not container["State"]["Pid"]:
                continue
            for path in set(self.storage.disks_of(service)).intersection(mount_points(container)):
                self.host.call("sync_volume", path=root_of(container) + path)

    def services_by_address(self) -> dict[str, str]:
        services = {}
        for name, container in each_container(self.containers()):
            for address in networks_of(container).values():
                services[address] = name
        return services

    def count_requests(self) -> None:
        """Begin to count the packets with data that go to the ports on which services listen now."""
        ports = set()
        for _, container in each_container(self.running()):
            ports.update(sockets.listening(container["State"]["Pid"]))
        subnets = []
        for network in self.api.networks(filters={"label": f"{PROJECT}={self.id}"}):
            for addresses in network["IPAM"]["Config"]:
                if "." in addresses["Subnet"]:  # the rules are for IPv4
                    subnets.append(addresses["Subnet"])
        self.host.call("nft", text=firewall.count_requests(self.id, subnets, ports, self._family))

    def requests(self) -> Counter[tuple[str, str]]:
        """The packets with data that each service has sent to the ports of each other since :meth:`count_requests`."""
        counted = self.requests_by_address()
        services = self.services_by_address()
        by_link: Counter[tuple[str, str]] = Counter()
        for (sender, receiver), packets in counted.items():
            if sender in services and receiver in services and services[sender] != services[receiver]:
                by_link[services[sender], services[receiver]] += packets
        return by_link

    def requests_by_address(self) -> Counter[tuple[str, str]]:
        return firewall.parse_requests(self.host.call("run", argv=firewall.list_requests(self.id, self._family)))


def _copying() -> dict[str, Any]:
    """The arguments with which the agent copies a bind mount."""
    # A project may mount the user's home, and with it these very copies.
    return {"leave_out": for_agent(str(state_dir.home())), "timeout_s": COPY_S}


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


def mount_points(container: Inspected) -> list[str]:
    """Those of a running container's mounts that can be reached below :func:`root_of`.

    A path through a link, such as /var/run, would lead the agent to the host's directory instead.
    """
    real = {mount.point for mount in mounts_of(container["State"]["Pid"])}
    return sorted(mount["Destination"] for mount in container["Mounts"] if mount["Destination"] in real)
