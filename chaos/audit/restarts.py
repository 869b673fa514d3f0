"""Restarts services of a private copy outside any fault: to empty their memory, or to put their volumes back."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import chain

from chaos.audit.copy.container import Container
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.copy.startup import POLL_S
from chaos.audit.data.store_discovery import connect, message_of
from chaos.audit.load.requesting import await_load
from chaos.audit.model.layout import Layout, VolumeRef
from chaos.machines.agent.host import HostError
from chaos.machines.errors import RuntimeFailed
from chaos.systems.troubles import Cause, Trouble
from loadgen.journey.verification import NotRestarted

CHECK_S = 10.0
"""For a health check that is run on demand, because Docker's latest result may be minutes old."""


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
        if troubles := self.troubles(list(chain.from_iterable(self._layout.callers_and_caches)), CHECK_S):
            raise NotRestarted(_in_words(troubles))
        # One that the fault has left hanging says nothing about how it usually stops.
        stops = dict(self._sandbox.stops)
        try:
            self.restart_callers()
        finally:
            self._sandbox.stops = stops

    def restart(self, waves: Sequence[Sequence[str]]) -> None:
        """Stop some services, and start them wave by wave."""
        with self._stopped(waves):
            pass
        if not self.troubles(self._layout.services, CHECK_S):
            await_load(self._sandbox, self._layout.traffic)

    def save(self, places: Sequence[VolumeRef]) -> None:
        """Keep the state of some volumes. Their services are stopped meanwhile, so that they write everything out."""
        self._with_disks(places, self._sandbox.save_disk)

    def restore(self, places: Sequence[VolumeRef]) -> None:
        """Put the volumes back to that state. As in a power cut, the other services keep running."""
        self._with_disks(places, self._sandbox.restore_disk)

    def _with_disks(self, places: Sequence[VolumeRef], work: Callable[[str], None]) -> None:
        storage = self._sandbox.storage
        users = {name for name, _ in places}
        volumes = set()
        for place in places:
            users.update(use.service for use in storage.sharers(*place))
            volumes.update(storage.disks_at(*place))
        users |= {owner for sidecar, owner in self._sandbox.project.sidecars().items() if sidecar in users}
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
        containers = [self._containers(wave) for wave in waves]
        try:
            for wave in reversed(containers):
                self._sandbox.stop_containers(wave)
            yield
            for services, wave in zip(waves, containers, strict=True):
                for container in wave:
                    self._sandbox.start(container)
                if troubles := self.troubles(services, self._patience_s, awaits_starts=True):
                    raise NotRestarted(f"after a restart, {_in_words(troubles)}")
        except (RuntimeFailed, HostError) as error:
            raise NotRestarted(message_of(error, self._sandbox)) from None

    def _containers(self, services: Collection[str]) -> list[Container]:
        """The engine gives out the lowest free address, so in this order each is likely to get its own back."""
        containers = self._sandbox.containers_of(services)
        containers.sort(key=lambda container: [part.zfill(3) for part in container.address.split(".")])
        return containers + self._sandbox.sidecars_of(containers)

    def troubles(
        self, services: Collection[str], patience_s: float, *, awaits_starts: bool = False
    ) -> dict[str, Trouble]:
        """Wait until some services serve, and return why they do not. Unless it ``awaits_starts``, it does not wait
        for one that is not running.

        A health check that only takes too long is left to the requests that follow.
        """
        troubles: dict[str, Trouble] = {}
        for _ in self._sandbox.attempts(patience_s, POLL_S):
            troubles = troubles_of(self._sandbox, self._layout, services)
            troubles = {
                name: trouble for name, trouble in troubles.items() if trouble.cause is not Cause.CHECK_TIMES_OUT
            }
            has_ended = any(trouble.cause is Cause.NOT_RUNNING for trouble in troubles.values())
            if not troubles or (has_ended and not awaits_starts):
                break
        return troubles


def troubles_of(sandbox: Sandbox, layout: Layout, services: Collection[str]) -> dict[str, Trouble]:
    """Why some services do not serve, as far as their latest health checks show it."""
    troubles = {}
    for container in sandbox.containers_of(services):
        if trouble := sandbox.why_not_serving(container, layout.services[container.service].port):
            troubles[container.service] = trouble
    return troubles


def _in_words(troubles: Mapping[str, Trouble]) -> str:
    name, trouble = next(iter(troubles.items()))
    return f"{name} is down: {trouble.text}"
