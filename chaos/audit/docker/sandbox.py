"""Builds, starts and inspects a private copy on Docker."""

from __future__ import annotations

import itertools
import json
import math
import os
import secrets
import subprocess
from base64 import b64decode
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from operator import itemgetter
from pathlib import Path
from typing import Any, NamedTuple

import docker.errors

from blackstart._shared.home import home, write_private
from blackstart._shared.phrases import listed
from blackstart.errors import Deviation, InputError, PlatformError
from chaos.audit.copy import labels, paging, policy
from chaos.audit.copy.container import Container, Content, Socket, StoredFile, each_container
from chaos.audit.copy.document import PRE_START, Copy, boot_mark
from chaos.audit.copy.project import Project
from chaos.audit.copy.release import Release
from chaos.audit.copy.sandbox import CHANGE_IT, LOG_LINES, PreStartFailed, Sandbox, Template
from chaos.audit.docker import containers as single
from chaos.audit.docker import firewall, removal, sockets
from chaos.audit.docker.bind_mounts import FILES_MAX, check_mounts, editable_mounts
from chaos.audit.docker.containers import container_of, engine_errors, root_of
from chaos.audit.model.stores import client_of
from chaos.engine.stop import StopRequest
from chaos.machines.agent.host import Host, HostError, for_agent
from chaos.machines.docker import engine
from chaos.machines.docker.commands import begin_command
from chaos.machines.docker.compose import MARK_VARIABLE, compose_command, is_compose_1
from chaos.machines.docker.containers import mounts_of
from chaos.machines.docker.health import OnDemandCheck
from chaos.machines.docker.machine import helper_for
from chaos.machines.docker.replicas import ONE_OFF
from chaos.machines.docker.sharing import PROJECT, SERVICE, Inspected
from chaos.machines.errors import RuntimeFailed, tail
from chaos.machines.link_family import PASS_THEM, UNSEEN, link_family, sees_links
from chaos.machines.weight.parents import parent_of_system
from chaos.systems.access import REAL
from chaos.systems.troubles import Trouble, trouble_in
from loadgen.journey.transport import SOCKETS

DISK_BYTES = 4 << 30
COPY_S = 1800.0
SAVED = ".saved.img"
"""The suffix of a disk's earlier state, which is removed with the other images."""
COMPOSE_LOG = "compose.log"
NOBODY = "192.0.2.0/24"
"""A network that is reserved for documentation."""
SKIP_IT = "If the application runs without it, leave it out: --skip"
LISTED_FILES_MAX = 10_000
"""For each place. A few of each kind tell as much as all."""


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
    images_of: str = "",
    for_players: bool = False,
) -> Iterator[DockerSandbox]:
    """A copy with its images and its firewall, ready to be started. It is removed after the block.

    ``stop`` ends whatever waits for the copy, from any thread. ``images_of`` is the id of a copy that has built the
    images already.
    """
    refuse_unsafe(project)
    if why := engine.missing_for_containers():
        raise InputError(f"a private copy cannot run here: {why}")
    copy = Copy(project, f"bs{secrets.token_hex(3)}", allowed, for_compose_1=is_compose_1(), images_of=images_of)
    copy = replace(copy, cgroup_parent=parent_of_system(), is_for_players=for_players)
    say(f"making the private copy {copy.id} of {project.name}")
    with (
        removal.removed_afterwards(copy.id) as directory,
        engine.connect() as api,
        closing(helper_for(api, copy.id, directory)) as host,
    ):
        if has_backup:
            copy = replace(copy, backup=str(directory / removal.BACKUP))
        try:
            yield DockerSandbox(copy, directory, api, host, say, stop)
        finally:
            say(f"removing the private copy {copy.id}")


class DockerSandbox(Sandbox):
    """A private copy of a Compose project, with the engine's client and the privileged agent that serve it."""

    transport = SOCKETS
    access = REAL

    def __init__(
        self, copy: Copy, directory: Path, api: Any, host: Host, say: Callable[[str], None], stop: StopRequest
    ) -> None:
        super().__init__(copy.id, copy.project, say, stop)
        self.api = api
        self.host = host
        self._copy = copy
        self.added_variables: Mapping[str, Mapping[str, str]] = {}
        """By service."""
        self.on_reset: Callable[[], None] = lambda: None
        """Called whenever its data has been made anew."""
        self._disks: dict[str, Disk] = {}
        self._copied: set[str] = set()
        self._commands: Mapping[str, Sequence[str]] = {}
        self._disk_numbers = itertools.count()
        self._checks: dict[str, OnDemandCheck] = {}
        self._inspected: dict[str, Inspected] = {}
        """What the engine has last said of each container."""
        self.directory = directory
        check_mounts(self.project, host)
        self._family = link_family(host)
        self._raise_firewall()
        images = self._images()
        self.servers = self._monitoring_servers({name: image["Config"] for name, image in images.items()})
        editable = editable_mounts(self.project, host) if copy.is_for_players else []
        self.newer = Release.of(copy, images, directory / "files", editable=editable)
        self.storage = self.newer.storage
        Path(boot_mark(self.id)).touch(exist_ok=False)

    def add_older(self, project: Project) -> None:
        """Provide the images of an earlier release, under the same rules as the working tree's."""
        refuse_unsafe(project)
        project.secrets.update(self.project.secrets)
        self.project.secrets.update(project.secrets)
        prefix = "next-" if self._copy.is_for_players else "older-"  # they would see it in a bad release's image
        copy = replace(self._copy, project=project, release=prefix, known_networks=self._copy.network_names())
        self.project, self._copy = project, copy
        try:
            check_mounts(project, self.host)
            self.older = Release.of(copy, self._images(), self.directory / "files", self.newer.storage)
        finally:
            self.use(self.newer)

    def use(self, release: Release) -> None:
        super().use(release)
        self._copy = release.copy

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

    def _images(self) -> dict[str, Inspected]:
        """Build the project's images under new tags, and pull those that are missing."""
        document = self._copy.for_images()
        for name, service in self.project.services.items():
            if "build" not in service or self._copy.images_of:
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
        file, log = self.directory / "compose.yaml", self.directory / COMPOSE_LOG
        # JSON, because the versions of Compose disagree on whether a bare 1e3 or 0o7 is text.
        write_private(file, json.dumps(document, ensure_ascii=False, default=str).encode(), durable=False)
        project = [f"--project-name={self.id}", f"--project-directory={self.project.directory}", f"--file={file}"]
        env = os.environ | {MARK_VARIABLE: self.id, "DOCKER_HOST": engine.place().url}
        argv = [*compose_command(), *project, *words]
        with (
            log.open("wb") as output,
            subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=env) as process,
        ):
            try:
                code = self._await_exit(process, timeout_s)
            finally:
                process.kill()
        if code is None:
            return f"Compose was still waiting after {timeout_s:g} s"
        if code == 0:
            return ""
        return self._compose_output() or f"Compose exited with {code}"

    def _compose_output(self) -> str:
        """The end of what Compose has printed last."""
        return self.project.redact(tail(self.directory / COMPOSE_LOG, 8))

    def _await_exit(self, process: subprocess.Popen[bytes], timeout_s: float) -> int | None:
        """Returns the exit code of Compose; None if it takes too long."""
        for _ in self.attempts(timeout_s, 0.05):
            if process.poll() is not None:
                break
        return process.poll()

    def _make_anew(
        self, commands: Mapping[str, Sequence[str]], template: Template | None, *, keeps_backup: bool
    ) -> None:
        removal.clear(self.api, self.host, self.id)
        self._commands = commands
        self._disks.clear()
        self._copied.clear()
        self._checks.clear()
        for name in ("disks", "files"):
            (self.directory / name).mkdir(exist_ok=True)
        if self._copy.backup and not keeps_backup:
            self.host.call("remove_tree", path=self._copy.backup)
            os.mkdir(self._copy.backup)
            os.chmod(self._copy.backup, 0o1777)  # each service may have another user
        if template is not None:
            self._clone(template)
        self._provide_data()
        self.on_reset()

    def keep_template(self) -> Template:
        directory = self.directory / removal.TEMPLATE
        self.host.call("remove_tree", path=str(directory))
        directory.mkdir()
        disks = {volume: str(directory / Path(disk.image).name) for volume, disk in self._disks.items()}
        for volume, (image, device) in self._disks.items():
            self.host.call("copy_image", source=image, target=disks[volume], device=device, timeout_s=COPY_S)
        files = {source: str(directory / self.storage.copies[source].name) for source in self._copied}
        for source, kept in files.items():
            self.host.call("copy_tree", source=str(self.storage.copies[source]), target=kept, timeout_s=COPY_S)
        return Template(disks, files, self.reset_wall_s)

    def _clone(self, template: Template) -> None:
        for source, kept in template.files.items():
            self.host.call(
                "copy_tree", source=for_agent(kept), target=str(self.storage.copies[source]), timeout_s=COPY_S
            )
            self._copied.add(source)
        for volume, kept in template.disks.items():
            image = self._new_image()
            device = self.host.call("clone_volume", source=for_agent(kept), image=image, timeout_s=COPY_S)
            self.use_disk(volume, Disk(image, device))

    def _new_image(self) -> str:
        return str(self.directory / "disks" / f"{next(self._disk_numbers)}.img")

    def _provide_data(self) -> None:
        """Make the copies and disks that the present release needs, and that do not exist yet."""
        for source, target in self.storage.copies.items():
            if source not in self._copied:
                self.host.call("copy_tree", source=for_agent(source), target=str(target), **self._copying(source))
                self._copied.add(source)
        for volume in self.storage.disks:
            if volume not in self._disks:
                self.use_disk(volume, self.new_disk(volume))

    def backup_bytes(self) -> int:
        return int(self.host.call("survey_tree", root=self._copy.backup, files_max=FILES_MAX)["bytes"])

    def new_disk(self, volume: str) -> Disk:
        """A disk with what the volume holds at first."""
        image, source = self._new_image(), self.storage.disks[volume]
        options = {"image": image, "size": DISK_BYTES, "source": for_agent(source), **self._copying(source)}
        return Disk(image, self.host.call("make_volume", **options))

    def _copying(self, source: str) -> dict[str, Any]:
        """The arguments with which the agent copies a bind mount."""
        # A project may mount the user's home, and with it these very copies.
        emptied = [str(home()), *labels.emptied_directories(self.newer.project)]
        leave_out = list(map(for_agent, emptied))
        return {"leave_out": leave_out, "only": self.storage.remains.get(source), "timeout_s": COPY_S}

    def use_disk(self, volume: str, disk: Disk) -> None:
        """Let a volume that no container has mounted lie on another disk."""
        self._disks[volume] = disk
        if self._copy.is_for_players:
            aside = self.directory / "disks" / "link"
            aside.symlink_to(disk.device)
            aside.replace(self._device_of(volume))

    def _device_of(self, volume: str) -> str:
        """Players keep one Compose file while the disks change, so that names a link."""
        if self._copy.is_for_players:
            return str(self.directory / "disks" / volume)
        return self._disks[volume].device

    def save_disk(self, volume: str) -> None:
        image, device = self._disks[volume]
        self.host.call("copy_image", source=image, target=image + SAVED, device=device, timeout_s=COPY_S)

    def restore_disk(self, volume: str) -> None:
        image, device = self._disks[volume]
        self.host.call("copy_image", source=image + SAVED, target=image, device=device, timeout_s=COPY_S)

    def _document(self) -> dict[str, Any]:
        devices = {volume: self._device_of(volume) for volume in self._disks}
        document = self._copy.for_running(self.storage, devices)
        for name, command in self._commands.items():
            document["services"][name]["command"] = [word.replace("$", "$$") for word in command]
        for name in self.servers if self._copy.allowed else ():
            document["services"][name] = paging.confined(document["services"][name])
        for name, variables in self.added_variables.items():
            service = document["services"][name]
            service["environment"] = {**(service.get("environment") or {}), **variables}
        return document

    def document_for_players(self) -> dict[str, Any]:
        """Compose would give all replicas one disk, so new ones get anonymous volumes, as in the original."""
        self._provide_data()
        document = self._document()
        for name, service in document["services"].items():
            if self.storage.mounts_by_replica(name):
                service["volumes"] = self._copy.volumes_of(self.storage.mounts_of_any_replica(name))
        return document

    def up(self, services: Sequence[str]) -> None:
        self._provide_data()
        document = self._document()
        for name in services:
            self._create_replicas(document, name)
            self._run_pre_start(document, name)
        self._up(document, services, "--detach")
        self._check_boot_mark()

    def run_shell(self, service: str, command: str, user: str | None, timeout_s: float) -> tuple[bool, str]:
        options = ["-T", *([f"--user={user}"] if user else [])]
        if service in self.running():
            words = ["exec", *options, service, "sh", "-c", command]
        else:
            words = ["run", "--rm", "--no-deps", "--entrypoint=sh", *options, service, "-c", command]
        if why := self._compose(self._document(), *words, timeout_s=timeout_s):
            return False, why
        # All of it, since a restore may print an error long before its end.
        return True, self.project.redact((self.directory / COMPOSE_LOG).read_text(errors="replace"))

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
            timeout_s = labels.start_timeout_s(self.project, name)
            with_hook = self._copy.for_pre_start(document, name, hook, self.containers()[name][0].id)
            if why := self._compose(with_hook, "run", "--rm", "--no-deps", "-T", PRE_START, timeout_s=timeout_s):
                raise PreStartFailed("its pre_start hook has failed", hint=why)

    def _stop_with_hooks(self, services: Sequence[str]) -> None:
        """Stop those of the services that have ``pre_stop`` hooks, which only Compose runs."""
        hooked = [name for name in services if self.project.services[name].get("pre_stop")]
        if hooked and (why := self._compose(self._document(), "stop", *hooked, timeout_s=labels.START_S)):
            raise Deviation(f"a pre_stop hook of {listed(hooked)} has failed: {why.splitlines()[-1]}")

    def _up(self, document: Mapping[str, Any], services: Sequence[str], *flags: str) -> None:
        words = ["up", "--no-build", "--no-deps", "--no-recreate", *flags, *services]
        timeout_s = max(labels.start_timeout_s(self.project, name) for name in services)
        if why := self._compose(document, *words, timeout_s=timeout_s):
            raise Deviation(f"{listed(services)} did not start in the private copy", hint=why)

    def down(self, waves: Sequence[Sequence[str]]) -> None:
        containers = list(each_container(self.containers()))
        for wave in waves:
            self._stop_with_hooks(wave)
            self.stop_containers([container for container in containers if container.service in wave])
        self.remove_containers(containers)
        for volume in self.storage.anonymous_disks:
            engine.remove(self.api.remove_volume, f"{self.id}_{volume}", force=True)
            self.use_disk(volume, self.new_disk(volume))

    def start(self, container: Container) -> None:
        with engine_errors():
            self.api.start(container.id)

    def _stop_or_kill(self, containers: Sequence[Container]) -> list[Container]:
        with engine_errors():
            kills = engine.at_once(partial(single.stop_or_kill, self.api), [container.id for container in containers])
        return list(itertools.compress(containers, kills))

    def remove_containers(self, containers: Collection[Container]) -> None:
        for container in containers:
            engine.remove(self.api.remove_container, container.id, force=True, v=True)

    def _check_boot_mark(self) -> None:
        """Refuse a Compose that has told Docker to create a missing boot mark. Its versions differ in that."""
        for container, *_ in self.containers().values():
            settings = self._inspected[container.id]["HostConfig"]
            mounts = {mount.get("Source"): mount for mount in settings.get("Mounts") or ()}
            mark = mounts.get(boot_mark(self.id))
            if mark is None or mark.get("BindOptions", {}).get("CreateMountpoint"):
                raise InputError(
                    "with this version of Compose, the copy could return after a reboot without its firewall",
                    hint="Install a current version of Compose.",
                )

    def containers(self) -> dict[str, list[Container]]:
        by_service: dict[str, list[Container]] = {}
        ours = self.api.containers(all=True, filters={"label": [f"{PROJECT}={self.id}", f"{ONE_OFF}=False"]})
        for inspected in sorted(map(self.api.inspect_container, ours), key=itemgetter("Name")):
            container = container_of(inspected)
            self._inspected[container.id] = inspected
            by_service.setdefault(container.service, []).append(container)
        return by_service

    def has_containers(self, service: str) -> bool:
        wanted = [f"{PROJECT}={self.id}", f"{SERVICE}={service}", f"{ONE_OFF}=False"]
        return bool(self.api.containers(all=True, quiet=True, filters={"label": wanted}))

    def _health_of(self, container: Container) -> Trouble | None:
        pause_s = client_of(self.kind_by_image(container.service)).recheck_s
        on_demand = self._checks.setdefault(container.id, OnDemandCheck(self.api, pause_s))
        check = on_demand.result(self._inspected[container.id])
        return None if check is None else trouble_in(check)

    def execute(self, service: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        try:
            return begin_command(self.api, self.containers()[service][0].id, argv).result(timeout_s)
        except RuntimeFailed as error:
            return 1, str(error)

    def output(self, service: str, lines: int = LOG_LINES) -> str:
        output = self.api.logs(self.containers()[service][0].id, tail=lines).decode(errors="replace")
        return self.project.redact(output)

    def sync(self) -> None:
        for container in each_container(self.containers()):
            if not container.process:
                continue
            for path in set(self.storage.disks_of(container.service)).intersection(self.mount_points(container)):
                self.host.call("sync_volume", path=root_of(container) + path)

    def mount_points(self, container: Container) -> list[str]:
        # A path through a link, such as /var/run, would lead the agent to the host's directory instead.
        real = {mount.point for mount in mounts_of(container.process)}
        return [mount.path for mount in container.mounts if mount.path in real]

    def files(self, container: Container, path: str, since_wall_s: float) -> list[StoredFile]:
        root = root_of(container) + path
        try:
            found = self.host.call("written_files", root=root, wall_s=since_wall_s, files_max=LISTED_FILES_MAX)
        except HostError:
            if self.api.inspect_container(container.id)["State"]["Pid"] == container.process:
                raise
            return []  # it has ended meanwhile
        return [StoredFile(path + below, size, is_sqlite) for below, size, is_sqlite in found]

    def contents(self, service: str, path: str, since_wall_s: float) -> dict[str, Content]:
        source = self.storage.writable_sources_of(service)[path]
        device = self._disks[source].device if source in self._disks else ""
        root = str(self.directory / "disks") if device else source
        found = self.host.call("digests", root=root, device=device, wall_s=since_wall_s, timeout_s=COPY_S)
        return {path + below: Content(digest, is_sqlite) for below, digest, is_sqlite in found}

    def read_file(self, container: Container, path: str, length: int) -> bytes:
        return b64decode(self.host.call("read_file", path=f"{root_of(container)}/{path}", offset=0, length=length))

    def copy_out(self, container: Container, path: str, target: Path) -> Hashable | None:
        return single.copy_out(self.api, container.id, path, target)

    def sockets(self, container: Container) -> list[Socket]:
        return list(sockets.sockets_of(container.process))

    def protocol_at(self, container: Container, port: int) -> str:
        return sockets.protocol_at(container.address, port)

    def scheme_at(self, container: Container, port: int) -> str:
        return sockets.scheme_at(container.address, port)

    def count_requests(self) -> None:
        ports = set()
        for container in each_container(self.running()):
            ports.update(self.listening(container))
        subnets = []
        for network in self.api.networks(filters={"label": f"{PROJECT}={self.id}"}):
            for addresses in network["IPAM"]["Config"]:
                if "." in addresses["Subnet"]:  # the rules are for IPv4
                    subnets.append(addresses["Subnet"])
        self.host.call("nft", text=firewall.count_requests(self.id, subnets, ports, self._family))

    def requests_by_address(self) -> Counter[tuple[str, str]]:
        return firewall.parse_requests(self.host.call("run", argv=firewall.list_requests(self.id, self._family)))

    def memory_bytes(self) -> int:
        return sum(statistics["memory_stats"].get("usage", 0) for _, statistics in self._statistics())

    def processor_seconds(self) -> dict[str, float]:
        seconds: defaultdict[str, float] = defaultdict(float)
        for name, statistics in self._statistics():
            seconds[name] = max(seconds[name], statistics["cpu_stats"]["cpu_usage"]["total_usage"] / 1e9)
        return seconds

    def _statistics(self) -> list[tuple[str, dict[str, Any]]]:
        """The engine takes up to a second for each container."""

        def of(container: Container) -> tuple[str, dict[str, Any]]:
            return container.service, self.api.stats(container.id, stream=False, one_shot=True)

        return engine.at_once(of, each_container(self.running()))

    def limit_processor(self, container: Container, share: float) -> None:
        single.limit_processor(self.api, container.id, share)
