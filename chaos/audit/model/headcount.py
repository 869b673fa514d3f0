"""Counts the replicas and consumers of a worker, since one of several can die while the others go on. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from typing import NamedTuple

from loadgen.clients.base import Consumer


class Headcount(NamedTuple):
    """The numbers of a worker service's replicas and queue consumers that take jobs.

    Which ones does not matter: a standby may take over.
    """

    replicas: int = 1
    consumers: int = 0
    """In all replicas together; 0 if they cannot be counted, as when they poll."""

    @classmethod
    def usual(cls, looks: Sequence[Collection[Consumer]]) -> Headcount:
        """What several looks at a sound worker have shown for certain."""
        sightings: Counter[str] = Counter()
        waiting = []
        for look in looks:
            sightings.update({consumer.address for consumer in look})
            waiting.append(sum(consumer.waiting for consumer in look))
        replicas = sum(count > 1 for count in sightings.values())
        return cls(max(1, replicas), min(waiting))

    @classmethod
    def of(cls, consumers: Collection[Consumer], open_ports: Collection[tuple[str, int]]) -> Headcount:
        """Of the consumers from any number of looks. One that has connected again counts once."""
        by_connection: Counter[tuple[str, int]] = Counter()
        for address, port, waiting in consumers:
            if (address, port) in open_ports:
                by_connection[address, port] = max(by_connection[address, port], waiting, 1)
        return cls(len({consumer.address for consumer in consumers}), by_connection.total())

    def shortfall(self, usual: Headcount) -> str:
        """Such as ``1 of its 3 replicas``, for those that are missing; empty if none is."""
        if self.replicas < usual.replicas:
            return f"{usual.replicas - self.replicas} of its {usual.replicas} replicas"
        # With one consumer in each replica, the replicas have shown all.
        if usual.replicas < usual.consumers and self.consumers < usual.consumers:
            return f"{usual.consumers - self.consumers} of its {usual.consumers} consumers"
        return ""
