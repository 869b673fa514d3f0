"""Starts the services of a private copy in the order of their dependencies, and waits until they are ready.

Compose could do that only at the pace of the project's own health checks, which may run once in ten minutes.
"""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Mapping
from functools import partial

from blackstart.errors import Deviation
from chaos.audit.copy.project import dependencies
from chaos.audit.docker import sockets
from chaos.audit.docker.sandbox import ISOLATED, START_S, PreStartFailed, Sandbox, address_of, each_container
from chaos.audit.model import stores
from chaos.audit.model.layout import Layout
from chaos.machines.docker import engine
from chaos.machines.docker.sharing import Inspected
from loadgen.clients import SHIPPED

PATIENCE_S = 60.0
"""How long to wait for what may never come: a port that is only declared, or a route that is broken."""
STABLE_S = 2.0
POLL_S = 0.25
STARTS_MAX = 5
COMPLETED = "service_completed_successfully"
RECOVERY_S = 45.0
START_MARGIN = 1.5


def usual_recovery_s(start_s: float) -> float:
    """How long recovery may take unless the user says so. A project that is slow to start is not down meanwhile."""
    return float(max(RECOVERY_S, round(START_MARGIN * start_s)))


class DoesNotStart(Deviation):
    """Raised if a service does not start in the private copy."""

    def __init__(self, service: str, trouble: str, hint: str) -> None:
        super().__init__(f"{service} does not start in the private copy: {trouble}", hint=hint)
        self.service = service
        self.trouble = trouble


class Startup:
    """Starts a private copy, or some of its ``services``, once, and waits until they are ready.

    ``known`` says on which ports an earlier start has listened.
    """

    def __init__(self, sandbox: Sandbox, known: Layout | None = None, services: Collection[str] | None = None) -> None:
        self._services = [name for name in sandbox.project.services if services is None or name in services]
        self.waves: list[list[str]] = []
        """The services that were started together."""
        self.took_s = 0.0
        """From the start of the first container until all were ready."""
        self._sandbox = sandbox
        self._known = known
        self._up_at: dict[str, float] = {}
        self._starts: dict[str, list[float]] = {}
        """By container."""
        self._last_exit: dict[str, tuple[str, str]] = {}
        """How a service has last ended, and its last lines then. A new start would bury both."""
        self._answering: set[tuple[str, int]] = set()
        """The containers and processes of stores that have answered."""

    def run(self) -> None:
        """Start what has not been started, and wait until every container is healthy and listens, or has finished.

        Raises :class:`Deviation`.
        """
        unready_at = time.monotonic()
        while time.monotonic() < unready_at + STABLE_S:
            containers = {name: found for name, found in self._sandbox.containers().items() if name in self._up_at}
            unready = self._unready(containers)
            waiting = [name for name in self._services if name not in self._up_at]
            if startable := [name for name in waiting if self._may_start(name, containers, unready)]:
                wave = self._start_some(startable)
                self.waves.append(wave)
                self._up_at |= dict.fromkeys(wave, time.monotonic())
            if waiting or unready:
                unready_at = time.monotonic()
            self._sandbox.sleep(POLL_S)
        self.took_s = unready_at - min(self._up_at.values(), default=unready_at)
        self._sandbox.count_requests()

    def _start_some(self, startable: list[str]) -> list[str]:
        """Start a wave, and return it. Services with ``pre_start`` go last and alone: a hook may wait for others."""
        services = self._sandbox.project.services
        without_hooks = [name for name in startable if not services[name].get("pre_start")]
        wave = without_hooks or startable[:1]
        try:
            self._sandbox.up(wave)
        except PreStartFailed as error:
            self._last_exit[wave[0]] = error.message, error.hint or ""
            raise self._failure(wave[0], error.message) from None
        return wave

    def _may_start(self, name: str, containers: Mapping[str, list[Inspected]], unready: set[str]) -> bool:
        for other, condition in dependencies(self._sandbox.project.services[name]).items():
            if other not in self._services:
                continue  # it is left out
            if other not in containers:
                return False
            # A new store takes longer than in production, where it has its files. restart-all judges the order.
            must_be_ready = condition != "service_started" or self._sandbox.kind_by_image(other)
            if must_be_ready and other in unready:
                return False
            if condition == COMPLETED and containers[other][0]["State"]["Running"]:
                self._give_up_if_late(other, "it has not finished")
                self._sandbox.say(f"waiting for {other} to finish")
                return False
        return True

    def _unready(self, containers: Mapping[str, list[Inspected]]) -> set[str]:
        unready = set()
        for name, container in each_container(containers):
            if trouble := self._sandbox.trouble_of(name, container):
                self._help_to_start(name, container, trouble)
                unready.add(name)
            elif self._awaits_port(name, container):
                trouble = "it does not listen yet"
                unready.add(name)
            if trouble and time.monotonic() > self._up_at[name] + 2 * STABLE_S:
                self._say_why(name, trouble)
        return unready

    def _say_why(self, name: str, trouble: str) -> None:
        """With the last line of a service that has exited: it is given up only after several restarts."""
        _, log = self._last_exit.get(name, ("", ""))
        self._sandbox.say(f"waiting for {name}: {trouble}")
        if log:
            self._sandbox.say(log.splitlines()[-1])

    def _help_to_start(self, name: str, container: Inspected, trouble: str) -> None:
        """Start a container again that has exited, or give up on it."""
        starts = self._starts.setdefault(container["Id"], [self._up_at[name]])
        if container["State"]["Status"] in ("exited", "restarting"):
            self._last_exit[name] = trouble, self._sandbox.log_tail(name)
        self._give_up_if_late(name, trouble)
        if len(starts) + container["RestartCount"] // 2 > STARTS_MAX:
            raise self._failure(name, trouble)
        # It may have started before a service that it needs, but does not declare.
        backoff_s = 2 ** len(starts)
        if container["State"]["Status"] == "exited" and time.monotonic() > starts[-1] + backoff_s:
            starts.append(time.monotonic())
            self._sandbox.api.start(container["Id"])

    def _give_up_if_late(self, name: str, trouble: str) -> None:
        if time.monotonic() > self._up_at[name] + START_S:
            raise self._failure(name, trouble)

    def _failure(self, name: str, trouble: str) -> DoesNotStart:
        trouble, log = self._last_exit.get(name) or (trouble, self._sandbox.log_tail(name))
        hint = f"{log}\n{ISOLATED}\nTo go without it: --skip {name}"
        return DoesNotStart(name, trouble, hint.lstrip())

    def _awaits_port(self, name: str, container: Inspected) -> bool:
        """Whether a running container does not listen as expected, but still may."""
        waited_s = time.monotonic() - self._up_at[name]
        if not container["State"]["Running"] or waited_s > START_S:
            return False
        ports = sockets.listening(container["State"]["Pid"])
        kind = self._sandbox.kind_by_image(name)
        if kind in SHIPPED and not stores.client_of(kind).is_in_memory and self._known is None:
            # A store that recovers its data may open other ports long before its own.
            return not self._answers_as(kind, container, ports)
        if self._known is not None:
            port = self._known.services[name].port if name in self._known.services else 0
            return bool(port) and port not in ports
        declared = declared_ports(self._sandbox, name, container)
        if not declared or not declared.isdisjoint(ports):
            return False
        return waited_s < PATIENCE_S and not self._seems_a_worker(name, container, declared)

    def _answers_as(self, kind: str, container: Inspected, ports: list[int]) -> bool:
        process = container["Id"], container["State"]["Pid"]
        if process not in self._answering and kind in protocols(container, ports):
            self._answering.add(process)
        return process in self._answering

    def _seems_a_worker(self, name: str, container: Inspected, declared: set[int]) -> bool:
        """Whether it runs another command in the image of a web service, which has opened the image's port by now."""
        services = self._sandbox.project.services
        if services[name].get("ports") or services[name].get("expose"):
            return False
        for other, (sibling, *_) in self._sandbox.running().items():
            has_same_image = all(services[other].get(key) == services[name].get(key) for key in ("build", "image"))
            has_other_command = (sibling["Path"], sibling["Args"]) != (container["Path"], container["Args"])
            if has_same_image and has_other_command and declared & set(sockets.listening(sibling["State"]["Pid"])):
                return True
        return False


def declared_ports(sandbox: Sandbox, name: str, container: Inspected) -> set[int]:
    """The ports that the image exposes or the project publishes."""
    exposed = " ".join(container["Config"].get("ExposedPorts") or ())
    declared = set(map(int, re.findall(r"(\d+)/tcp", exposed)))
    for port in sandbox.project.ports():
        if port.service == name:
            declared.add(port.target)
    return declared


def protocols(container: Inspected, ports: list[int]) -> list[str]:
    return engine.at_once(partial(sockets.protocol_at, address_of(container)), ports)
