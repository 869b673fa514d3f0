"""Whether the workers of a copy take jobs. That a worker's process exists says little: its loop may have died."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Collection, Sequence

from chaos.audit import sockets
from chaos.audit.copy.sandbox import Sandbox, each_container
from chaos.audit.data.store_discovery import connect, message_of
from chaos.audit.model import Layout, Link
from loadgen.clients.base import Consumer

COMMAND_S = 20.0
LOOK_S = 1.0
LOOKS_MAX = 6
"""Some workers sleep for five seconds when their queue is empty."""
POLLING_RATE = 0.5


class Workers:
    def __init__(self, sandbox: Sandbox, layout: Layout) -> None:
        self.unobservable: dict[str, str] = {}
        """Why the latest look at a queue has failed, by service."""
        self._sandbox = sandbox
        self._layout = layout

    def find(self) -> None:
        """Add the workers to the layout. The copy must be without load, or a web service might seem to be one."""
        layout = self._layout
        for name in filter(self._is_queue, layout.services):
            layout.consumers |= self._steady_consumers_of(name)
        consuming = {worker for worker, _ in layout.consumers}
        for (caller, name), rate in layout.idle.items():
            is_steady = min(rate, layout.links.get((caller, name), 0.0)) >= POLLING_RATE
            if is_steady and layout.store_of(name) and not layout.services[caller].port and caller not in consuming:
                layout.pollers.add((caller, name))

    def _is_queue(self, name: str) -> bool:
        store = self._layout.store_of(name)
        return store is not None and store.is_queue and store.settings is not None

    def _steady_consumers_of(self, queue: str) -> set[Link]:
        """Each must be seen twice: a dashboard, too, waits for an answer now and then."""
        sightings: Counter[Link] = Counter()
        for number in range(1, 2 * LOOKS_MAX + 1):
            sightings.update(self._consumers_of(queue))
            doubtful = [link for link, count in sightings.items() if count == 1]
            if not doubtful and (sightings or number == LOOKS_MAX):
                break
        return {link for link, count in sightings.items() if count > 1}

    def working(self, links: Collection[Link]) -> set[Link]:
        """Those of the workers, each with its queue, that are seen at work in a look of about a second."""
        began_s = time.monotonic()
        pollers = self._layout.pollers.intersection(links)
        before = self._sandbox.requests() if pollers else None
        seen = set()
        for queue in {name for _, name in self._layout.consumers.intersection(links)}:
            seen |= self._consumers_of(queue)
        self._sandbox.sleep(began_s + LOOK_S - time.monotonic())
        if before is not None:
            seen |= pollers.intersection(self._sandbox.requests() - before)
        return seen.intersection(links)

    def _consumers_of(self, queue: str) -> set[Link]:
        store = self._layout.store_of(queue)
        assert store is not None

        def execute(argv: Sequence[str]) -> str:
            code, output = self._sandbox.execute(queue, argv, COMMAND_S)
            if code:
                raise OSError(output.strip().partition("\n")[0])
            return output

        try:
            consumers = connect(self._sandbox, queue, store).consumers(execute)
        except Exception as error:  # each driver has its own
            self.unobservable[queue] = message_of(error, self._sandbox)
            return set()
        self.unobservable.pop(queue, None)
        return {(worker, queue) for worker in self._services_of(consumers) if worker != queue}

    def _services_of(self, consumers: Collection[Consumer]) -> set[str]:
        by_address = self._sandbox.services_by_address()
        # A queue may keep the connection of a worker that has long been reset, or has lost power.
        open_ports: set[tuple[str, int]] = set()
        for name, container in each_container(self._sandbox.running()):
            open_ports.update((name, found.port) for found in sockets.sockets_of(container["State"]["Pid"]))
        services = set()
        for address, port in consumers:
            name = by_address.get(address, "")
            if name in self._layout.services and (not port or (name, port) in open_ports):
                services.add(name)
        return services
