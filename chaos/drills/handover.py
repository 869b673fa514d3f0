"""Hands a private copy to the players of a drill, who work on it with Compose as they would on the original."""

from __future__ import annotations

import shlex
import socket
import threading
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from typing import Any, NamedTuple

from blackstart._shared.documents.problems import suggest
from blackstart._shared.web.network import connect_tcp
from blackstart.errors import InputError, PlatformError
from chaos.audit.docker.sandbox import DockerSandbox
from chaos.audit.load.browsing import origin_of
from chaos.audit.load.traffic import traffic_as_in
from chaos.audit.playing.runner import Runner
from chaos.drills.witness import witnessed
from chaos.engine.environment import Application, Handover
from chaos.faults.changes import bad_release
from chaos.faults.changes.rollout import Rollout, escaped
from chaos.machines.docker import engine
from chaos.machines.docker.compose import RELEASE, PlayersProject
from chaos.machines.docker.containers import networks_of
from chaos.machines.docker.replicas import ONE_OFF
from chaos.machines.docker.sharing import PROJECT, SERVICE
from chaos.machines.players_files import DEPLOY, FIRST_VERSION, HISTORY
from chaos.playbook import Playbook
from chaos.playbook.actions import FaultAction
from chaos.playbook.drill import ComposeStep, Distraction, RollBackStep
from chaos.systems.file import TargetFile
from loadgen.ports import host_and_port


class ForPlayers(NamedTuple):
    """What a private copy needs beforehand, so that players and faults can deploy on it."""

    distractions: Sequence[Distraction] = ()
    """All are checked, and the first is deployed."""
    release: str = ""
    """The git reference or Compose file that the fault ``bad-release`` deploys."""

    @classmethod
    def of(cls, playbooks: Sequence[Playbook]) -> ForPlayers | None:
        """None if no playbook needs it."""
        actions = [action for playbook in playbooks for action in playbook.possible_actions]
        faults = [action.fault for action in actions if isinstance(action, FaultAction)]
        if not (any(one.is_drill for one in playbooks) or any(isinstance(fault, Rollout) for fault in faults)):
            return None
        releases = (fault.options.from_ for fault in faults if isinstance(fault, bad_release.BadRelease))
        distractions = [one.drill_settings.distraction for one in playbooks if one.drill_settings.distraction]
        return cls(distractions, next(filter(None, releases), ""))


def prepare_for_players(sandbox: DockerSandbox, needs: ForPlayers) -> None:
    """Have a copy that has not been started keep a Compose file for its players. Raises :class:`InputError`."""
    distractions, release = needs
    for service in (one.service for one in distractions):
        if service not in sandbox.project.services:
            meant = suggest(service, list(sandbox.project.services))
            raise InputError(f"drill.distraction: the project has no service '{service}'{meant}")
    distraction = next(iter(distractions), None)
    project = PlayersProject(sandbox.id)

    def write_files() -> None:
        sandbox.added_variables = {}
        versions = [sandbox.document_for_players()]
        if distraction is not None:
            sandbox.added_variables = {distraction.service: {distraction.name: escaped(distraction.value)}}
            versions.append(sandbox.document_for_players())
        project.begin_history(*versions)
        if release and sandbox.older is not None:
            sandbox.use(sandbox.older)
            project.write(sandbox.document_for_players() | {bad_release.NAME: release}, RELEASE)
            sandbox.use(sandbox.newer)

    sandbox.on_reset = write_files


@contextmanager
def handed_over(runner: Runner, sandbox: DockerSandbox, targets: TargetFile) -> Iterator[Handover]:
    """Within the block, Compose works on the copy as on the original. It must not be started afresh meanwhile."""
    project = PlayersProject(sandbox.id)
    variables = f"COMPOSE_PROJECT_NAME={sandbox.id} COMPOSE_FILE={shlex.quote(str(project.file))}"
    handover = Handover(
        shell=f"cd {shlex.quote(str(project.directory))}; export {variables}",
        witness=partial(witnessed, sandbox),
        application=_application(sandbox, targets),
        take=partial(_take, sandbox, project),
        start_s=runner.start_s,
    )
    with engine.connect() as api, ThreadPoolExecutor(1) as disk_maker:
        wiper = DiskWiper(sandbox, disk_maker)
        events = api.events(decode=True, filters={"event": "destroy", "type": ["volume", "container"]})
        thread = threading.Thread(target=wiper.follow, args=(events,), name="wiper", daemon=True)
        thread.start()
        try:
            yield handover
        finally:
            wiper.is_closing = True
            events.close()
            thread.join()


def _application(sandbox: DockerSandbox, targets: TargetFile) -> Application | None:
    """The part of the copy that the load requests first."""
    if targets.load is None:
        return None
    traffic = traffic_as_in(targets, sandbox.project)
    url = targets.load.host or next(iter(traffic.urls), "")
    if not url or host_and_port(url)[1] not in traffic.ports:
        return None
    service, port = traffic.ports[host_and_port(url)[1]]

    def connect(_host: str, _port: int, timeout_s: float) -> socket.socket:
        labels = [f"{PROJECT}={sandbox.id}", f"{SERVICE}={service}", f"{ONE_OFF}=False"]
        for container in sandbox.api.containers(filters={"label": labels}):
            for address in networks_of(container).values():
                return connect_tcp(address, port, timeout_s)
        raise ConnectionRefusedError

    return Application(origin_of(url), connect)


def _take(sandbox: DockerSandbox, project: PlayersProject, step: ComposeStep | RollBackStep) -> None:
    if isinstance(step, RollBackStep):
        project.write(project.read(f"{HISTORY}/{FIRST_VERSION}"))
        words = list(DEPLOY)
    else:
        words = list(step.compose)
    if words[0] in ("exec", "run"):
        words.insert(1, "-T")  # there is no terminal
    try:
        project.compose(*words)
    except PlatformError as error:
        raise PlatformError(sandbox.project.redact(error.message)) from None


class DiskWiper:
    """Empties the disk of a removed volume, so that the private copy loses what the original would.

    The copy's volumes are disks, whose data Docker never deletes. Each volume has an empty disk in reserve, because
    ``up`` may follow ``down -v`` sooner than one can be made.
    """

    def __init__(self, sandbox: DockerSandbox, disk_maker: Executor) -> None:
        self._sandbox = sandbox
        self._disk_maker = disk_maker
        self.is_closing = False
        # The others stand for directories of the host, which outlast their containers.
        volumes = [volume for volume, source in sandbox.storage.disks.items() if not source]
        self._spares = {volume: disk_maker.submit(sandbox.new_disk, volume) for volume in volumes}

    def follow(self, events: Iterable[dict[str, Any]]) -> None:
        """An error ends the thread, and so the run: data that outlasts its removal would make a loss pass."""
        for event in events:
            self._wipe(self._lost_by(event["Type"], event["Actor"]))
        if not self.is_closing:
            raise PlatformError("Docker's events have ended, so a removed volume would keep its data")

    def _lost_by(self, kind: str, actor: dict[str, Any]) -> list[str]:
        sandbox = self._sandbox
        if kind == "volume":
            return [volume for volume in self._spares if actor["ID"] == f"{sandbox.id}_{volume}"]
        labels = actor["Attributes"]
        if labels.get(PROJECT) != sandbox.id or sandbox.has_containers(labels.get(SERVICE, "")):
            return []
        # A container that is recreated inherits its anonymous volumes. One that is made after a removal does not.
        mounts = sandbox.storage.mounts.get(labels.get(SERVICE, ""), ())
        return [mount["source"] for mount in mounts if mount.get("source") in sandbox.storage.anonymous_disks]

    def _wipe(self, volumes: list[str]) -> None:
        for volume in volumes:
            self._sandbox.use_disk(volume, self._spares[volume].result())
            self._spares[volume] = self._disk_maker.submit(self._sandbox.new_disk, volume)
