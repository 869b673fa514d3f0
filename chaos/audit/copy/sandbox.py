"""The interface of a private copy. :mod:`chaos.audit.docker` implements it, and the tests have one in memory."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from blackstart._shared import timekeeping
from blackstart.errors import Deviation, Interrupted
from chaos.audit.copy.container import EXITED, RUNNING, Container, Content, Socket, StoredFile, each_container
from chaos.audit.copy.project import Project
from chaos.audit.copy.release import Release
from chaos.audit.copy.storage import Storage
from chaos.audit.model.layout import Link
from chaos.audit.model.stores import kind_by_image
from chaos.engine.stop import StopRequest
from chaos.systems.access import Access
from chaos.systems.troubles import Cause, Trouble
from loadgen.journey.transport import Transport
from reports.rundir.clock import boot_s

LOG_LINES = 2000
CHANGE_IT = "Or change the setting in a second Compose file, and name both."


class PreStartFailed(Deviation):
    """A ``pre_start`` hook has failed. The hint has the end of its output."""


class Template(NamedTuple):
    """The data of a private copy at one moment, with which that copy or another of its project can start again."""

    disks: Mapping[str, Any]
    """By volume."""
    files: Mapping[str, Any]
    """By their paths on the host, the mounted files that were copied."""
    reset_wall_s: float


class Sandbox(ABC):
    """A private copy of a Compose project: its containers, their files, and the network between them.

    Its methods raise :class:`~chaos.machines.errors.RuntimeFailed` or :class:`~chaos.machines.agent.host.HostError`
    if what runs the containers fails. Time is that of :mod:`blackstart._shared.timekeeping`.
    """

    transport: Transport
    """How requests reach it."""
    access: Access
    """How a game day reaches it, and injects faults."""
    newer: Release
    """That of the working tree."""

    def __init__(self, copy_id: str, project: Project, say: Callable[[str], None], stop: StopRequest) -> None:
        self.id = copy_id
        self.project = project
        """That of the present release."""
        self.storage: Storage
        self.say = say
        self.stop = stop
        self.options: Sequence[str] = ()
        """Those with which ``blackstart run`` makes such a copy."""
        self.servers: dict[str, str] = {}
        """The services that are a Prometheus or an Alertmanager, each with which."""
        self.older: Release | None = None
        self.stops: dict[str, bool] = {}
        """By service that was told to stop, whether it ever had to be killed."""
        self.is_set_up = False
        """Whether the commands of the journeys' setup have been run on its data."""
        self.reset_wall_s = 0.0
        """When its data was last made anew. A file that is older has come from an image or from the project."""

    def sleep(self, seconds: float) -> None:
        """Raises :class:`Interrupted` as soon as the copy is told to stop."""
        if self.stop.wait(seconds):
            raise Interrupted(self.stop.reason)

    def attempts(self, patience_s: float, pause_s: float) -> Iterator[None]:
        """Yield at once, and again after each pause, for the last time when ``patience_s`` has passed."""
        deadline_s = boot_s() + patience_s
        yield
        while boot_s() < deadline_s:
            self.sleep(pause_s)
            yield

    # Starting and stopping.

    def use(self, release: Release) -> None:
        """From now on, containers are made of this release. Those that exist stay, and so does their data."""
        self.project, self.storage = release.project, release.storage

    def reset(
        self, commands: Mapping[str, Sequence[str]], *, keeps_backup: bool = False, template: Template | None = None
    ) -> None:
        """Remove the containers, and make new data or clone a template's. From now on, some services have other
        ``commands``."""
        self._make_anew(commands, template, keeps_backup=keeps_backup)
        self.reset_wall_s = timekeeping.wall_s() if template is None else template.reset_wall_s
        self.is_set_up = template is not None

    @abstractmethod
    def _make_anew(
        self, commands: Mapping[str, Sequence[str]], template: Template | None, *, keeps_backup: bool
    ) -> None: ...

    @abstractmethod
    def keep_template(self) -> Template:
        """Keep all data, once the containers with volumes have stopped. It lasts as long as this copy."""

    @abstractmethod
    def up(self, services: Sequence[str]) -> None:
        """Create and start the missing containers of some services, without waiting. Raises :class:`Deviation`."""

    @abstractmethod
    def down(self, waves: Sequence[Sequence[str]]) -> None:
        """Stop services wave by wave, and remove all that ``compose down`` and ``up`` would not bring back."""

    @abstractmethod
    def start(self, container: Container) -> None:
        """Start a container that has stopped."""

    def stop_containers(self, containers: Collection[Container]) -> set[str]:
        """Stop containers and their sidecars as Docker does. Returns the services that had to be killed."""
        running = [container for container in containers if container.is_running] + self.sidecars_of(containers)
        killed = {container.service for container in self._stop_or_kill(running)}
        for name in {container.service for container in running}:
            self.stops[name] = self.stops.get(name, False) or name in killed
        return killed

    @abstractmethod
    def _stop_or_kill(self, containers: Sequence[Container]) -> list[Container]:
        """Stop running containers at once. Returns those that had to be killed."""

    @abstractmethod
    def remove_containers(self, containers: Collection[Container]) -> None: ...

    def sidecars_of(self, containers: Collection[Container]) -> list[Container]:
        """The other running containers whose network would end with these."""
        services = {container.service for container in containers}
        sidecars = set(self.project.sidecars_of(services)) - services
        return [one for one in self.containers_of(sidecars) if one.is_running] if sidecars else []

    # Containers and their health.

    @abstractmethod
    def containers(self) -> dict[str, list[Container]]:
        """The containers of each service that has any."""

    def running(self) -> dict[str, list[Container]]:
        """The containers of each service whose first one runs. Sidecars count as parts of their services."""
        sidecars = self.project.sidecars()
        return {
            name: found for name, found in self.containers().items() if found[0].is_running and name not in sidecars
        }

    def containers_of(self, services: Collection[str]) -> list[Container]:
        return [container for container in each_container(self.containers()) if container.service in services]

    def kind_by_image(self, service: str) -> str:
        return kind_by_image(self.project.services[service].get("image", ""))

    @abstractmethod
    def _health_of(self, container: Container) -> Trouble | None:
        """The latest result of a running container's health check. If that is in doubt, another check is begun."""

    def trouble_of(self, container: Container) -> Trouble | None:
        """Why a container is not ready; None if it is, or if it is a job that has succeeded. It does not wait."""
        if container.status == EXITED and not container.exit_code:
            return None
        if container.status != RUNNING:
            return Trouble(Cause.NOT_RUNNING, f"its container is {container.status} (exit code {container.exit_code})")
        return self._health_of(container)

    def why_not_serving(self, container: Container, port: int) -> Trouble | None:
        """Like :meth:`trouble_of`, for a service that keeps running, and listens on ``port`` unless that is 0."""
        if container.status == EXITED and not container.exit_code:
            return Trouble(Cause.NOT_RUNNING, "it has exited")
        trouble = self.trouble_of(container)
        may_serve = trouble is None or trouble.cause is Cause.CHECK_TIMES_OUT
        if may_serve and port and port not in self.listening(container):
            return Trouble(Cause.NOT_LISTENING, "it does not listen")
        return trouble

    # Commands and logs.

    @abstractmethod
    def execute(self, service: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        """Run a command in a service's first container. Returns its exit code and output; raises ``TimeoutError``."""

    @abstractmethod
    def run_shell(self, service: str, command: str, user: str | None, timeout_s: float) -> tuple[bool, str]:
        """Run a command in a service's container, or in a new one. Returns whether it has succeeded, and its
        output; of a failure, only the end."""

    @abstractmethod
    def output(self, service: str, lines: int = LOG_LINES) -> str:
        """The end of what a service has printed, without the project's secrets."""

    def log_tail(self, service: str, lines: int = 5) -> str:
        """The last lines of a service's output, for a message."""
        # Of a line that each restart prints again, the last counts, or an error would stand above its traceback.
        newest_first = dict.fromkeys(reversed(self.output(service, lines).splitlines()))
        return "\n".join(f"{service} | {line[:300]}" for line in reversed(newest_first))

    # Volumes and files.

    @abstractmethod
    def save_disk(self, volume: str) -> None:
        """Keep the present state of a volume whose containers are stopped."""

    @abstractmethod
    def restore_disk(self, volume: str) -> None:
        """Put a volume whose containers are stopped back to the state of :meth:`save_disk`."""

    @abstractmethod
    def sync(self) -> None:
        """Write the volumes to disk. A power cut would else hit files that in production are months old."""

    @abstractmethod
    def backup_bytes(self) -> int:
        """The size of what is in /backup."""

    @abstractmethod
    def mount_points(self, container: Container) -> list[str]:
        """The paths of those of a running container's mounts whose files can be listed."""

    @abstractmethod
    def files(self, container: Container, path: str, since_wall_s: float) -> list[StoredFile]:
        """The files at or below a path of a running container that were written since a time, on that file system."""

    @abstractmethod
    def contents(self, service: str, path: str, since_wall_s: float) -> dict[str, Content]:
        """By path, all files of a mount that were written since a time. No container needs to run."""

    @abstractmethod
    def read_file(self, container: Container, path: str, length: int) -> bytes:
        """The beginning of a file of a running container."""

    @abstractmethod
    def copy_out(self, container: Container, path: str, target: Path) -> Hashable | None:
        """Copy a file of a container, running or not. Returns a value that changes with it; None if there is none."""

    # The network.

    @abstractmethod
    def sockets(self, container: Container) -> list[Socket]:
        """A container's TCP sockets, except those on loopback."""

    def listening(self, container: Container) -> list[int]:
        return sorted({socket.port for socket in self.sockets(container) if socket.listening})

    @abstractmethod
    def protocol_at(self, container: Container, port: int) -> str:
        """The kind of data store that answers at a port, or ``http``; empty for anything else."""

    @abstractmethod
    def scheme_at(self, container: Container, port: int) -> str:
        """``https`` or ``http`` if a port speaks that; else empty."""

    def services_by_address(self) -> dict[str, str]:
        services: dict[str, str] = {}
        for container in each_container(self.containers()):
            services |= dict.fromkeys(container.addresses, container.service)
        return services

    @abstractmethod
    def count_requests(self) -> None:
        """Begin to count the packets with data that go to the ports on which services listen now."""

    @abstractmethod
    def requests_by_address(self) -> Counter[tuple[str, str]]:
        """The packets with data that each address has sent to each other since :meth:`count_requests`."""

    def requests(self) -> Counter[Link]:
        """The same by service."""
        counted = self.requests_by_address()
        services = self.services_by_address()
        by_link: Counter[Link] = Counter()
        for (sender, receiver), packets in counted.items():
            if sender in services and receiver in services and services[sender] != services[receiver]:
                by_link[services[sender], services[receiver]] += packets
        return by_link

    # Resources.

    @abstractmethod
    def memory_bytes(self) -> int:
        """What the running containers use together."""

    @abstractmethod
    def processor_seconds(self) -> dict[str, float]:
        """By service, the most that one of its containers has used."""

    @abstractmethod
    def limit_processor(self, container: Container, share: float) -> None:
        """Give a container at most so much of one processor."""
