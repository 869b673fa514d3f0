"""Checks whether the workers of a private copy take jobs.

That a worker's process exists says little: its loop may have died.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from functools import partial
from itertools import product

from chaos.audit.copy.container import each_container
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.data.store_discovery import connect, message_of, output_of
from chaos.audit.model.headcount import Headcount
from chaos.audit.model.layout import Layout, Link
from chaos.audit.model.stores import client_of
from loadgen.clients.base import Consumer
from reports.rundir.clock import boot_s

LOOK_S = 1.0
LOOKS_MAX = 6
"""Some workers sleep for five seconds when their queue is empty."""
ASKS_WITHIN_S = 15.0
"""A worker that is well asks for a job within so long, if its queue answers."""
POLLING_RATE = 0.5

Look = dict[Link, set[Consumer]]
"""The connections on which each worker has taken jobs, or waited for them, within about a second."""


class Workers:
    """Finds the services of a private copy that take jobs from a queue, and checks that they still do."""

    def __init__(self, sandbox: Sandbox, layout: Layout) -> None:
        self.unobservable: dict[str, str] = {}
        """Why the latest look at a queue has failed, by service."""
        self._sandbox = sandbox
        self._layout = layout
        self._latest: Look = {}
        """The latest look at each worker."""
        self._seen: Look = {}
        """All looks since each worker was last complete."""
        self._counted: dict[Link, Headcount] = {}

    def find(self) -> None:
        """Add the workers to the layout. The copy must be without load, or a web service might seem to be one."""
        layout = self._layout
        for name in filter(self._is_queue, layout.services):
            layout.consumers |= self._steady_workers(partial(self._consumers_of, name))
        consuming = {worker for worker, _ in layout.consumers}
        for (caller, name), rate in layout.idle.items():
            is_steady = min(rate, layout.links.get((caller, name), 0.0)) >= POLLING_RATE
            if is_steady and layout.store_of(name) and not layout.services[caller].port and caller not in consuming:
                layout.pollers.add((caller, name))
        if scaled := [link for link in layout.pollers if self._replicas_of(link) > 1]:
            self._steady_workers(partial(self._look, scaled))

    def _is_queue(self, name: str) -> bool:
        store = self._layout.store_of(name)
        return store is not None and store.is_queue and store.settings is not None

    def _steady_workers(self, look_once: Callable[[], Look]) -> set[Link]:
        """Find workers, and count their parts. Each must be seen twice: a dashboard, too, waits now and then."""
        looks = []
        sightings: Counter[Link] = Counter()
        headcounts: dict[Link, Headcount] = {}
        for number in range(1, 2 * LOOKS_MAX + 1):
            looks.append(look_once())
            sightings.update(looks[-1].keys())
            headcounts = {link: self._usual_headcount(link, looks) for link, count in sightings.items() if count > 1}
            complete = [link for link, count in headcounts.items() if count.replicas >= self._replicas_of(link)]
            if len(complete) == len(sightings) and (sightings or number == LOOKS_MAX):
                break
        self._layout.headcounts |= headcounts
        return set(headcounts)

    def _replicas_of(self, link: Link) -> int:
        return self._layout.services[link[0]].replicas

    def _usual_headcount(self, link: Link, looks: Sequence[Look]) -> Headcount:
        worker, queue = link
        store = self._layout.store_of(queue)
        assert store is not None
        headcount = Headcount.usual([look.get(link, ()) for look in looks])
        if self._layout.services[worker].port and client_of(store.kind).is_queue:
            # Each process of a web service may subscribe to its replies, but only once a request has reached it.
            return headcount._replace(consumers=0)
        return headcount

    def working(self, links: Collection[Link]) -> set[Link]:
        """Look for about a second. Returns those of the workers, each with its queue, of which all parts have been
        seen at work since they were last returned. A part that is busy with a job shows only in a later look."""
        look = self._look(links)
        self._latest |= {link: look.get(link, set()) for link in links}
        open_ports = self._open_ports()
        complete = set()
        for link in look.keys() & links:
            self._seen.setdefault(link, set()).update(look[link])
            self._counted[link] = Headcount.of(self._seen[link], open_ports)
            if not self.shortfall(link):
                complete.add(link)
                del self._seen[link], self._counted[link]
        return complete

    def idle_after(self, patience_s: float) -> set[Link]:
        """Wait until all workers have been seen at work. Returns those that have not."""
        idle = self._layout.consumers | self._layout.pollers
        for _ in self._sandbox.attempts(patience_s, 0.0):
            if not idle:
                break
            idle -= self.working(idle)
        return idle

    def shortfall(self, link: Link) -> str:
        """The parts that are missing of a worker whose other parts are at work; else empty."""
        if link not in self._counted:
            return ""
        return self._counted[link].shortfall(self._layout.headcounts.get(link, Headcount()))

    def is_too_busy_to_count(self, link: Link) -> bool:
        """For a worker with a :meth:`shortfall`. Threads that never have to wait for a job may share a connection."""
        has_all_replicas = self._counted[link].replicas >= self._layout.headcounts[link].replicas
        is_waiting = any(consumer.waiting for consumer in self._latest.get(link, ()))
        return has_all_replicas and not is_waiting

    def _look(self, links: Collection[Link]) -> Look:
        began_s = boot_s()
        pollers = self._layout.pollers.intersection(links)
        before = self._sandbox.requests_by_address() if pollers else None
        look: Look = {}
        for queue in {name for _, name in self._layout.consumers.intersection(links)}:
            look |= self._consumers_of(queue)
        self._sandbox.sleep(began_s + LOOK_S - boot_s())
        if before is None:
            return look
        services = self._sandbox.services_by_address()
        for sender, receiver in self._sandbox.requests_by_address() - before:
            link = services.get(sender, ""), services.get(receiver, "")
            if link in pollers:
                look.setdefault(link, set()).add(Consumer(sender))
        return look

    def _consumers_of(self, queue: str) -> Look:
        store = self._layout.store_of(queue)
        assert store is not None
        try:
            consumers = connect(self._sandbox, queue, store).consumers(partial(output_of, self._sandbox, queue))
        except Exception as error:  # each driver has its own
            self.unobservable[queue] = message_of(error, self._sandbox)
            return {}
        self.unobservable.pop(queue, None)
        services = self._sandbox.services_by_address()
        open_ports = self._open_ports()
        look: Look = {}
        for consumer in consumers:
            # A queue may keep the connection of a worker that has long been reset, or has lost power.
            if consumer.waiting and (consumer.address, consumer.port) not in open_ports:
                continue
            worker = services.get(consumer.address, "")
            if worker in self._layout.services and worker != queue:
                look.setdefault((worker, queue), set()).add(consumer)
        return look

    def _open_ports(self) -> set[tuple[str, int]]:
        """The address and port of each socket that a container of the copy has."""
        open_ports: set[tuple[str, int]] = set()
        for container in each_container(self._sandbox.containers()):
            ports = [socket.port for socket in self._sandbox.sockets(container)]
            open_ports.update(product(container.addresses, ports))
        return open_ports
