"""Admission at a storage node: every request of a client is measured, and throttled where the topology sets limits.

:mod:`cluster.core.capacity.buckets` has the rules. A partition that nobody uses has no state here, and a node that
nobody uses sets no timer.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence

from cluster.core.capacity.buckets import PARTITION, NodeBucket, PartitionBuckets
from cluster.core.capacity.heat import Heat
from cluster.core.probes import probe
from cluster.core.transactions import LEDGER
from cluster.node import calls
from cluster.node.pace import next_turn
from cluster.node.replicas.partitions import Partition, Partitions
from cluster.node.reports import REPORT_INTERVAL_S
from cluster.node.rpc import Responder
from cluster.node.storage.capacity.peers import PeerBuckets

Allocations = dict[str, tuple[float, float]]
"""By table: the reads and writes a second that each of its partitions is allocated."""


class Admission:
    """Meters and throttles requests on one storage node. Pairs are (reads, writes), indexed by ``write``."""

    def __init__(self, partitions: Partitions) -> None:
        self._partitions = partitions
        self._world = partitions.world
        self._capacity = capacity = partitions.config.capacity
        self._admins = [peer.name for peer in partitions.config.of_role("autoadmin")]
        budget, now = capacity.of_node(partitions.config.name), partitions.world.now()
        self.node_buckets = NodeBucket(budget.reads, now), NodeBucket(budget.writes, now)
        self.peers = PeerBuckets(partitions, self.node_buckets[True])
        self._allocations: tuple[int, Allocations] = (0, {})
        self._buckets: dict[str, tuple[PartitionBuckets, PartitionBuckets]] = {}
        self._served: dict[str, list[float]] = {}
        """By group: the units of this interval."""
        self._admitted: defaultdict[str, list[float]] = defaultdict(lambda: [0.0, 0.0])
        """The part of them that was known when the requests were admitted."""
        self._refused: dict[tuple[str, str, str], list[float]] = {}
        """The least that throttled requests would have cost, by group, table and whose limit was in the way."""
        self._since: float | None = None
        """When this interval began; None while the node is idle."""
        self.heats: dict[str, Heat] = {}
        """By group of which anything was asked in the last interval."""
        self.throttled: Counter[str] = Counter()
        """Requests of this life, by whose limit was in the way."""
        self.on_heat: list[Callable[[dict[str, Heat]], None]] = []
        """Called with :attr:`heats` after each interval; the last time with none."""
        self.watchers: dict[str, Callable[[bytes, bool], None]] = {}
        """By group: is told each key that is asked for, admitted or not, and whether it is to be written."""
        partitions.on_gone.append(lambda group: self._buckets.pop(group, None))
        partitions.rpc.register(calls.ALLOCATIONS, self._on_allocations, tuple[int, Allocations])

    def admit(self, partition: Partition, keys: Sequence[bytes], write: bool, units: float) -> bool | None:
        """Charge a request's minimum cost. Return whether it uses burst capacity, or None if it is throttled."""
        spec, bursting = partition.spec, False
        if self.watchers and (watcher := self.watchers.get(spec.group)) is not None:
            for key in keys:
                watcher(key, write)
        if self._capacity.enforced and self._limits(partition):
            buckets = self._buckets_of(partition)[write]
            if limit := self._refusal(partition, buckets, write):
                self.throttled[limit] += 1
                self._refused.setdefault((spec.group, spec.table, limit), [0.0, 0.0])[write] += units
                self.charge(partition, write, 0.0)  # so that it is reported, and the peers are asked again
                return None
            bursting = buckets.bursting
            self._admitted[spec.group][write] += units
        self.charge(partition, write, units, bursting)
        return bursting

    def charge(self, partition: Partition, write: bool, units: float, bursting: bool = False) -> None:
        """Charge capacity units for completed or upcoming work to a partition and its nodes."""
        served = self._served.get(partition.spec.group)
        if served is None:
            served = self._served[partition.spec.group] = [0.0, 0.0]
            if self._since is None:
                self._begin_interval()
        served[write] += units
        if self._capacity.enforced and self._limits(partition):
            now = self._world.now()
            self._buckets_of(partition)[write].spend(units, bursting=bursting)
            self.node_buckets[write].spend(units, now)
            if write and self._capacity.node.writes:
                self.peers.spend(partition, units, now)

    def _limits(self, partition: Partition) -> bool:
        # Transactions pay for their ledger by costing double, and must be able to finish.
        return partition.spec.table != LEDGER and not partition.closed

    @probe("request-admit")
    def _refusal(self, partition: Partition, buckets: PartitionBuckets, write: bool) -> str:
        return buckets.refusal(self.node_buckets[write], self.peers.of(partition) if write else (), self._world.now())

    def _buckets_of(self, partition: Partition) -> tuple[PartitionBuckets, PartitionBuckets]:
        group = partition.spec.group
        if group not in self._buckets:
            cap, burst_s, now = self._capacity.partition, self._capacity.burst_s, self._world.now()
            self._buckets[group] = PartitionBuckets(cap.reads, burst_s, now), PartitionBuckets(cap.writes, burst_s, now)
            self._allocate(partition)
        return self._buckets[group]

    def _allocate(self, partition: Partition) -> None:
        rates = self._allocations[1].get(partition.spec.table, (0.0, 0.0))
        for buckets, rate in zip(self._buckets[partition.spec.group], rates, strict=True):
            buckets.allocate(rate, self._world.now())

    def _on_allocations(self, sender: str, told: tuple[int, Allocations], responder: Responder) -> None:
        if told[0] > self._allocations[0]:
            self._allocations = told
            for group in self._buckets:
                if group in self._partitions:
                    self._allocate(self._partitions.of(group))

    def _begin_interval(self) -> None:
        self._since = self._world.now()
        self._world.call_at(next_turn(self._world, REPORT_INTERVAL_S), self._end_interval)

    def _estimate(self, group: str, least: list[float]) -> list[float]:
        """The units of throttled requests. Their sizes are never known, so they count like those that were served."""
        return [
            units * served / admitted if admitted else units
            for units, served, admitted in zip(least, self._served[group], self._admitted[group], strict=True)
        ]

    def _end_interval(self) -> None:
        assert self._since is not None
        seconds = max(self._world.now() - self._since, REPORT_INTERVAL_S)
        refused = {key: self._estimate(key[0], least) for key, least in self._refused.items()}
        served, self._served, self._refused, self._since = self._served, {}, {}, None
        self._admitted.clear()
        capped = {group: units for (group, _, limit), units in refused.items() if limit == PARTITION}
        self.heats = {
            group: Heat(*(each / seconds for each in (*units, *capped.get(group, ()))))
            for group, units in served.items()
        }
        for (group, table, limit), (reads, writes) in refused.items():
            self._world.event("partition-throttled", group=group, table=table, reads=reads, writes=writes, limit=limit)
            if limit != PARTITION:
                heat = self.heats[group]
                self.heats[group] = heat._replace(shed=heat.shed + (reads + writes) / seconds)
        if served:
            self._begin_interval()
        for admin in self._admins:
            self._partitions.rpc.notify(admin, calls.HEAT, self.heats)
        for listener in self.on_heat:
            listener(self.heats)
