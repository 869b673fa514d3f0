"""A storage node with a budget watches its throughput and size, and tells the control plane [P22 §4]."""

from __future__ import annotations

from collections import deque
from contextlib import suppress

from cluster.core.capacity.balance import usage_of
from cluster.core.capacity.limits import CapacityBudget
from cluster.core.formats import CAPACITY
from cluster.node import calls
from cluster.node.pace import until_next_turn
from cluster.node.replicas.host import ReplicaHost
from cluster.node.reports import REPORT_INTERVAL_S
from cluster.node.storage.capacity.admission import Admission
from cluster.store.page_vfs import ImageDamaged

SAMPLES = 4
"""A replica's throughput is the mean of so many intervals."""


class UsageWatch:
    """Reports a node's throughput and size to the control plane. With no budget, only answers size queries."""

    def __init__(self, host: ReplicaHost, admission: Admission) -> None:
        self._host = host
        self._admission = admission
        self._budget = host.config.capacity.of_node(host.name)
        self._lately: deque[dict[str, CapacityBudget]] = deque(maxlen=SAMPLES)
        self._weighed: dict[str, tuple[int, int]] = {}
        """By group: the position of its B-tree, and the bytes that it had there."""
        host.on_gone.append(lambda group: self._weighed.pop(group, None))
        self.share: float | None = None
        """Of its budget, as last told."""
        host.rpc.register_async(calls.SIZES, self._tell_sizes)

    def start(self) -> None:
        if any(self._budget):
            self._host.world.spawn(self._watch_forever(), "usage")

    async def _watch_forever(self) -> None:
        host = self._host
        while True:
            await until_next_turn(host.world, REPORT_INTERVAL_S)
            self._lately.append(self._sample())
            usage = usage_of(await self._replicas(), self._budget, host.config.capacity.threshold)
            self.share = usage.total.share_of(self._budget)
            for admin in host.config.of_role("autoadmin") if host.format >= CAPACITY else ():
                host.rpc.notify(admin.name, calls.USAGE, usage)

    def _sample(self) -> dict[str, CapacityBudget]:
        followed = self._admission.peers.followed
        found = {group: CapacityBudget(heat.reads, heat.writes) for group, heat in self._admission.heats.items()}
        for group, units in followed.items():
            found[group] = found.get(group, CapacityBudget()).plus(CapacityBudget(writes=units / REPORT_INTERVAL_S))
        followed.clear()
        return found

    async def _replicas(self) -> dict[str, CapacityBudget]:
        found = await self._sizes() if self._budget.bytes else {}
        for sample in self._lately:
            for group, used in sample.items():
                if group in self._host.replicas:
                    found[group] = found.get(group, CapacityBudget()).plus(used.times(1 / SAMPLES))
        return found

    async def _tell_sizes(self, sender: str, params: object) -> dict[str, int]:
        sizes = await self._sizes()
        return {group: sizes.get(group, CapacityBudget()).bytes for group in self._host.replicas}

    async def _sizes(self) -> dict[str, CapacityBudget]:
        for group, replica in list(self._host.replicas.items()):
            position = replica.tree_position
            if position != self._weighed.get(group, (0, 0))[0]:
                async with replica.tree_lock:
                    with suppress(ImageDamaged):  # whoever reads it next has it rebuilt
                        if not replica.closed and not replica.damaged:
                            self._weighed[group] = position, await self._host.world.offload(replica.tree.bytes_on_disk)
        return {group: CapacityBudget(bytes=size) for group, (_, size) in self._weighed.items()}
