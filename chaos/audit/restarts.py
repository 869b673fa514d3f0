"""Restarts services of a private copy outside any fault: to empty their memory, or to put their volumes back."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from itertools import chain

import docker.errors

from chaos.audit.copy.startup import POLL_S
from chaos.audit.data.store_discovery import connect, message_of
from chaos.audit.docker.sandbox import Sandbox, address_of, each_container
from chaos.audit.load.requesting import await_load
from chaos.audit.model.layout import Layout, Place
from chaos.machines.agent.host import HostError
from chaos.machines.docker.sharing import Inspected
from loadgen.journey.verification import NotRestarted


class Restarts:
    """Restarts services of a private copy, empties its caches, and saves and restores its volumes.

    A service has ``patience_s`` to come back. The methods that restart one raise :class:`NotRestarted`.
    """

    def __init__(self, sandbox: Sandbox, layout: Layout, patience_s: float) -> None:
        self._sandbox = sandbox
        self._layout = layout
        self._patience_s = patience_s

    def restart_callers(self) -> None:
        """Restart the callers and caches, and empty the caches."""
        waves = self._layout.callers_and_caches
        for name in chain.from_iterable(waves):
            self._empty(name)
        self.restart(waves)

    def empty_caches(self) -> None:
        for name, service in self._layout.services.items():
            if service.store is not None and service.store.cache:
                self._empty(name)

    def restart_recovered_callers(self) -> None:
        """The same after a fault. A service that has not come back would hardly do so now."""
        if trouble := self._trouble(list(chain.from_iterable(self._layout.callers_and_caches))):
            raise NotRestarted(trouble)
        self.restart_callers()

    def restart(self, waves: Sequence[Sequence[str]]) -> None:
        """Stop some services, and start them wave by wave."""
        with self._stopped(waves):
            pass
        if not self._trouble(self._layout.services):
            await_load(self._sandbox, self._layout.traffic)

    def save(self, places: Sequence[Place]) -> None:
        """Keep the state of some volumes. Their services are stopped meanwhile, so that they write everything out."""
        self._with_disks(places, self._sandbox.save_disk)

    def restore(self, places: Sequence[Place]) -> None:
        """Put the volumes back to that state. As in a power cut, the other services keep running."""
        self._with_disks(places, self._sandbox.restore_disk)

    def _with_disks(self, places: Sequence[Place], work: Callable[[str], None]) -> None:
        storage = self._sandbox.storage
        users = {name for name, _ in places}
        volumes = set()
        for place in places:
            users.update(use.service for use in storage.sharers(*place))
            volumes.update(storage.disks_at(*place))
        with self._stopped([sorted(users & self._layout.services.keys())]):
            for volume in volumes:
                work(volume)

    def _empty(self, name: str) -> None:
        store = self._layout.store_of(name)
        if store is None or store.settings is None:
            return
        try:
            connect(self._sandbox, name, store).empty()
        except Exception as error:  # each driver has its own; the positive control shows whether it matters
            self._sandbox.say(f"{name} could not be emptied: {message_of(error, self._sandbox)}")

    @contextmanager
    def _stopped(self, waves: Sequence[Sequence[str]]) -> Iterator[None]:
        api = self._sandbox.api
        containers = [self._containers(wave) for wave in waves]
        try:
            for wave in reversed(containers):
                self._sandbox.stop_containers(wave)
            yield
            for services, wave in zip(waves, containers, strict=True):
                for _, container in wave:
                    api.start(container["Id"])
                self._await(services)
        except (docker.errors.APIError, HostError) as error:
            raise NotRestarted(message_of(error, self._sandbox)) from None

    def _containers(self, services: Collection[str]) -> list[tuple[str, Inspected]]:
        """The engine gives out the lowest free address, so in this order each is likely to get its own back."""
        containers = [entry for entry in each_container(self._sandbox.containers()) if entry[0] in services]
        return sorted(containers, key=lambda entry: [part.zfill(3) for part in address_of(entry[1]).split(".")])

    def _await(self, services: Collection[str]) -> None:
        deadline = time.monotonic() + self._patience_s
        while trouble := self._trouble(services):
            if time.monotonic() > deadline:
                raise NotRestarted(f"after a restart, {trouble}")
            self._sandbox.sleep(POLL_S)

    def _trouble(self, services: Collection[str]) -> str:
        for name, container in self._containers(services):
            if why := self._sandbox.why_not_serving(name, container, self._layout.services[name].port):
                return f"{name} is down: {why}"
        return ""
