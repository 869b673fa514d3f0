"""Records from Docker's events what the players of a drill do to its private copy."""

from __future__ import annotations

import math
import re
import signal
import threading
import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from itertools import takewhile
from typing import Any

import docker.errors
import msgspec

from blackstart._shared.masking.commands import masked_command
from blackstart._shared.masking.values import LENGTH_MIN
from chaos.audit.copy.project import Project, literal
from chaos.audit.docker.sandbox import DockerSandbox
from chaos.drills.lifecycle import Happening, Settings, settings_of, step_from
from chaos.machines.docker import commands, engine
from chaos.machines.docker.health import command_of
from chaos.machines.docker.replicas import ONE_OFF
from chaos.machines.docker.sharing import PROJECT, SERVICE
from reports.judges.drill.player_steps import PlayerStep
from reports.rundir.events import Emit

QUIET_S = 2.0
"""The events of one step follow each other sooner."""
ACTIONS = ("start", "stop", "restart", "destroy", "pause", "unpause", "update")
RELOADING = (signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH)
STEPS_MAX = 2000

Json = dict[str, Any]


@contextmanager
def witnessed(sandbox: DockerSandbox, emit: Emit) -> Iterator[CopyWitness]:
    with engine.connect() as api, engine.connect() as asking:
        events = api.events(decode=True, filters={"type": ["container", "volume"]})
        witness = CopyWitness(sandbox, asking, emit)
        thread = threading.Thread(target=witness.follow, args=(events,), name="witness", daemon=True)
        thread.start()
        try:
            yield witness
        finally:
            events.close()
            thread.join()
            witness.close()


class CopyWitness:
    """Turns Docker's events about a private copy into the players' steps.

    It leaves out health checks, restarts by a restart policy, and what this process does.
    """

    def __init__(self, sandbox: DockerSandbox, api: Any, emit: Emit) -> None:
        self._sandbox = sandbox
        self._api = api
        self._emit = emit
        self._values = values_in(sandbox.project)
        self._lock = threading.Lock()
        self._pending: defaultdict[str, list[Happening]] = defaultdict(list)
        self._signalled_wall: dict[str, float] = {}
        """When each container that still runs was first sent a signal, which is how a stop begins."""
        self._own_periods: list[tuple[float, float]] = []
        self._is_closed = False
        self._count = 0
        self._containers: defaultdict[str, set[str]] = defaultdict(set)
        self._settings: dict[str, Settings] = {}
        for listed in api.containers(all=True, filters={"label": [f"{PROJECT}={sandbox.id}", f"{ONE_OFF}=False"]}):
            self._containers[listed["Labels"][SERVICE]].add(listed["Id"])
            self._settings[listed["Labels"][SERVICE]] = settings_of(api.inspect_container(listed))

    def ignore(self, nodes: Collection[str]) -> None:
        """A fault may deploy other services than those of its targets, so nothing counts meanwhile."""
        with self._lock:
            if nodes:
                self._own_periods.append((time.time(), math.inf))
            elif self._own_periods:
                self._own_periods[-1] = self._own_periods[-1][0], time.time()

    def look(self, quiet_s: float = QUIET_S) -> None:
        with self._lock:
            for service, happenings in list(self._pending.items()):
                if time.time() - happenings[-1].wall >= quiet_s:
                    self._conclude(service, self._pending.pop(service))

    def close(self) -> None:
        self.look(0.0)
        self._is_closed = True

    def _conclude(self, service: str, happenings: list[Happening]) -> None:
        # A quick repair follows the fault without a pause, and is compared with what the fault has left.
        of_the_fault = list(takewhile(lambda happening: self._is_own(happening.wall), happenings))
        self._keep_track(service, of_the_fault)
        earlier, before = self._settings.get(service), len(self._containers[service])
        self._keep_track(service, happenings[len(of_the_fault) :])
        theirs = [happening for happening in happenings if not self._is_own(happening.wall)]
        if theirs:
            self._record(step_from(service, theirs, earlier, (before, len(self._containers[service]))))

    def _keep_track(self, service: str, happenings: list[Happening]) -> None:
        for happening in happenings:
            if happening.action == "destroy":
                self._containers[service].discard(happening.container)
            elif happening.settings is not None:
                self._containers[service].add(happening.container)
                self._settings[service] = happening.settings

    def _is_own(self, wall: float) -> bool:
        return any(since <= wall <= until for since, until in self._own_periods)

    def _record(self, step: PlayerStep | None) -> None:
        if step is not None and not self._is_closed and self._count < STEPS_MAX:
            self._count += 1
            self._emit("step", **msgspec.to_builtins(step))

    def follow(self, events: Iterable[Json]) -> None:
        for event in events:
            wall, actor = event["timeNano"] / 1e9, event["Actor"]
            if event["Type"] == "volume" and event["Action"] == "destroy":
                self._take_removal(actor["ID"], wall)
            elif event["Type"] == "container" and actor["Attributes"].get(PROJECT) == self._sandbox.id:
                with suppress(docker.errors.NotFound):  # it was removed at once
                    self._take(event["Action"].partition(":")[0], actor, wall)

    def _take_removal(self, name: str, wall: float) -> None:
        storage = self._sandbox.storage
        for volume in storage.disks:
            if name == f"{self._sandbox.id}_{volume}":
                service = storage.places_of(re.sub(r"\.\d+$", "", volume))[0].partition(":")[0]
                self._record(PlayerStep(kind="volume-removed", service=service, began_wall=wall, ended_wall=wall))

    def _take(self, action: str, actor: Json, wall: float) -> None:
        container, labels = actor["ID"], actor["Attributes"]
        service = labels.get(SERVICE, "")
        if action == "exec_start":
            self._take_command(service, self._executed(container, labels["execID"]), wall)
        elif labels.get(ONE_OFF) == "True":
            if action == "create":
                inspected = self._api.inspect_container(container)
                self._take_command(service, [inspected["Path"], *inspected["Args"]], wall)
        elif action == "kill":
            self._take_signal(service, container, int(labels.get("signal", signal.SIGKILL)), wall)
        elif action == "die" and container in self._signalled_wall:
            # 'docker kill' ends without a stop.
            self._add(service, Happening("stop", self._signalled_wall.pop(container), container))
            self._add(service, Happening("stop", wall, container))
        elif action == "start":
            self._take_start(service, container, wall)
        elif action in ACTIONS:
            self._add(service, Happening(action, wall, container))

    def _take_signal(self, service: str, container: str, number: int, wall: float) -> None:
        if number in RELOADING and not _stops(self._api.inspect_container(container), signal.Signals(number)):
            self._add(service, Happening("reload", wall, container))
        else:
            self._signalled_wall.setdefault(container, wall)

    def _take_start(self, service: str, container: str, wall: float) -> None:
        inspected = self._api.inspect_container(container)
        with self._lock:
            started = {happening.container for happening in self._pending.get(service, ())}
            is_first = container not in self._containers[service] | started
        if is_first:
            self._add(service, Happening("start", wall, container, settings_of(inspected)))
        elif not inspected["RestartCount"]:  # a start by hand resets it
            self._add(service, Happening("start", wall, container))

    def _add(self, service: str, happening: Happening) -> None:
        with self._lock:
            self._pending[service].append(happening)

    def _executed(self, container: str, execution: str) -> list[str]:
        """The words of a command that somebody else has started in a container; empty for others."""
        if commands.is_own(execution):
            return []
        process = self._api.exec_inspect(execution)["ProcessConfig"]
        words = [process["entrypoint"], *(process["arguments"] or ())]
        return [] if words == command_of(self._api.inspect_container(container)) else words

    def _take_command(self, service: str, words: list[str], wall: float) -> None:
        if words:
            command = masked_command(words, self._values)
            self._record(PlayerStep(kind="command", service=service, began_wall=wall, ended_wall=wall, command=command))


def _stops(inspected: Json, sent: signal.Signals) -> bool:
    """Whether a signal is the one with which Docker stops a container, as SIGWINCH is for Apache."""
    return str(inspected["Config"].get("StopSignal")).upper() in (sent.name, sent.name[3:], str(sent.value))


def values_in(project: Project) -> set[str]:
    """The values of a project's variables, and its other secrets. A service's name stays, or nothing could be read."""
    values = set(project.secrets)
    for service in project.services.values():
        values.update(literal(str(value)) for value in (service.get("environment") or {}).values() if value)
    # Short ones are masked only as whole words, and only if they are credentials: others would be 1, on and the like.
    return {value for value in values if len(value) >= LENGTH_MIN or value in project.secrets} - {"", *project.services}
