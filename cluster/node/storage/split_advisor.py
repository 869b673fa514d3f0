"""Tells the control plane which partitions should be split, and where (:mod:`cluster.core.splits.choice`).

Keys are sampled only while a replica is near its partition's cap, by followers too, since they serve eventual reads.
A partition is weighed only once its B-tree is as large as the limit, and again after it has taken more writes.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cluster.core import formats
from cluster.core.side import END
from cluster.core.splits import choice
from cluster.core.splits.choice import Advice, Weights
from cluster.core.splits.lineage import Range
from cluster.node import calls
from cluster.node.replicas.answers import replica_of
from cluster.node.replicas.splits.copy import PAGE_PAUSE_S
from cluster.node.rpc import RpcError
from cluster.store.page_vfs import ImageDamaged

if TYPE_CHECKING:
    from cluster.core.capacity.heat import Heat
    from cluster.node.replicas.host import ReplicaHost
    from cluster.node.replicas.replica import Replica
    from cluster.node.storage.capacity.admission import Admission

WARM, HOT = 0.5, 0.8
"""Shares of a partition's cap: from which on keys are sampled, and from which on it is hot."""
HOT_INTERVALS = 3
"""For so many reports it must have been hot without cooling down in between: a spike splits nothing."""
WEIGHINGS = 16
"""A partition is weighed again after writes of this fraction of the limit."""
REPEAT_S = 2.0
SAMPLE_ROWS = 32


@dataclass(slots=True)
class _Sample:
    """The keys most recently read and written on a heavily loaded replica, sampled to choose a split point."""

    keys: tuple[deque[bytes], deque[bytes]] = field(
        default_factory=lambda: (deque(maxlen=choice.SAMPLE_MAX), deque(maxlen=choice.SAMPLE_MAX))
    )
    hot: int = 0

    def saw(self, key: bytes, write: bool) -> None:
        self.keys[write].append(key)


class SplitAdvisor:
    """Advises the control plane to split partitions on this node that are too hot or too large."""

    def __init__(self, host: ReplicaHost, admission: Admission) -> None:
        self._host = host
        self._admission = admission
        self._cap = host.config.capacity.partition
        self._admins = [peer.name for peer in host.config.of_role("autoadmin")]
        self._samples: dict[str, _Sample] = {}
        self._weighed: dict[str, int] = {}
        """By group: the bytes of log that it had applied when its size was last looked at."""
        self._weighing: dict[str, None] = {}
        if host.config.capacity.enforced:
            admission.on_heat.append(self._on_heat)
        host.trees.on_written = self._on_written
        host.on_change.append(self._changed)
        host.on_gone.append(lambda group: self._weighed.pop(group, None))
        host.rpc.register_async(calls.SPLIT_KEY, self._key, str)

    def _advise(self, group: str, advice: Advice) -> None:
        for admin in self._admins if self._host.format >= formats.SPLITS else ():
            self._host.rpc.notify(admin, calls.SPLIT_ADVICE, (group, advice))

    # --- consumption ---

    def _on_heat(self, heats: dict[str, Heat]) -> None:
        before, self._samples = self._samples, {}
        self._admission.watchers.clear()
        for group, heat in heats.items():
            reads = (heat.reads + heat.throttled_reads) / self._cap.reads
            writes = (heat.writes + heat.throttled_writes) / self._cap.writes
            replica = self._host.replicas.get(group)
            if replica is None or replica.inactive or max(reads, writes) < WARM:
                continue
            sample = self._samples[group] = before.get(group) or _Sample()
            self._admission.watchers[group] = sample.saw
            hot, keys = max(reads, writes) >= HOT, sample.keys[writes > reads]
            sample.hot = sample.hot + 1 if hot else max(0, min(sample.hot, HOT_INTERVALS) - 1)
            if sample.hot >= HOT_INTERVALS and len(keys) >= choice.SAMPLE_MIN:
                self._advise(group, choice.for_consumption(_range(replica), list(keys), collections=_whole(replica)))

    # --- size ---

    def _changed(self, replica: Replica) -> None:
        if replica.tree_position:  # a new leader, which may never see a write
            self._on_written(replica)

    def _on_written(self, replica: Replica) -> None:
        group = replica.spec.group
        if not replica.leading or replica.inactive or group in self._weighing:
            return
        last = self._weighed.get(group)
        if last is None or replica.log_bytes - last >= self._cap.bytes // WEIGHINGS:
            self._weighed[group], self._weighing[group] = replica.log_bytes, None
            self._host.world.spawn(self._watch_size(replica), "split-weigh")

    async def _watch_size(self, replica: Replica) -> None:
        """Advise a split for as long as a group is led here, and too large as far as is known."""
        group, world = replica.spec.group, self._host.world
        try:
            if await world.offload(replica.tree.bytes_on_disk) < self._cap.bytes:
                return
            weights = await self._weigh(replica)
            if weights.total < self._cap.bytes:
                return
            key, _ = choice.halve(_range(replica), weights.marks, collections=_whole(replica))
            if not key:
                self._advise(group, Advice(choice.ONE_COLLECTION))
                return
            while replica.leading and replica.split is None:
                self._advise(group, Advice(choice.SIZE, key))
                await world.sleep(REPEAT_S)
            self._weighed.pop(group, None)
        except (ImageDamaged, RpcError):  # whoever reads it next has it rebuilt
            self._weighed.pop(group, None)
        finally:
            del self._weighing[group]

    async def _weigh(self, replica: Replica) -> Weights:
        weights, after = Weights(), END
        replica.seal()
        await self._host.flush(replica)
        while sample := await self._host.trees.sample(replica, after, weights.stride, SAMPLE_ROWS):
            weights.add(sample)
            after = sample[-1][0]
            await self._host.world.sleep(PAGE_PAUSE_S)
        if sample is None:
            raise RpcError("not-serving", replica.spec.group)
        return weights

    async def _key(self, sender: str, group: str) -> bytes:
        """The key that halves a group's bytes, or its range where it has too few items for that."""
        replica = replica_of(self._host, group)
        key, _ = choice.halve(_range(replica), (await self._weigh(replica)).marks, collections=_whole(replica))
        return key or choice.middle(_range(replica))


def _range(replica: Replica) -> Range:
    return Range(replica.spec.group, replica.spec.start, replica.spec.end)


def _whole(replica: Replica) -> bool:
    """Whether a split must keep item collections together, because the table has local secondary indexes."""
    return replica.shape is not None and bool(replica.shape.locals)
