"""The scrub of a storage node: what it answers to whoever scrubs, and its own, in the background, at a bounded rate.

Two things go round for ever. The disk: every page and every batch of the log is read past the caches
(:mod:`cluster.node.replicas.scrub_disk`). And the rows: of each group that is led here the replicas are compared at a
barrier, and one that differs is healed from those that agree, and looked at again. The archive and other regions follow
(:mod:`.verification`).

A comparison counts only if every replica gave its digest. Any other is reported as ``scrub-incomplete`` and repeated
after the usual interval, with twice the time if a replica was still working on its digest.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.core.probes import probe
from cluster.node import calls
from cluster.node.replicas.answers import replica_of
from cluster.node.rpc import Method, RpcError
from cluster.node.storage.scrub_group import DIGEST_S, ReplicaDifference, Scrubbed, scrub_group
from cluster.node.storage.verification import Verification

if TYPE_CHECKING:
    from cluster.node.replicas.host import ReplicaHost
    from cluster.node.replicas.replica import Replica
    from cluster.node.replicas.scrub_disk import DiskScrub

REST_S = 1.0
"""Between two rounds over the disk."""
DIGEST_MAX_S = 1200.0
"""The limit of the doubling: a node compares one group at a time, and the others wait."""


class ScrubService:
    """Runs a node's background scrub and scrub RPCs. Implements :class:`.scrub_group.ScrubCalls`."""

    def __init__(self, host: ReplicaHost, disk: DiskScrub, verification: Verification) -> None:
        self._verification = verification
        self._host = host
        self._disk = disk
        self._config = host.config.scrub
        self._compared: dict[str, tuple[float, float, int]] = {}
        """By group: when its last comparison ended, the interval until the next, and the slot at that time."""
        self._retries: dict[str, float] = {}
        """By group whose last comparison was incomplete: the seconds for each digest of the next one."""
        self.rounds = 0
        self.bytes_read = 0
        self.compared = 0
        self.found = 0
        self.incomplete = 0
        """For the node's metrics. It is not in :meth:`status`, which is sent to nodes of other releases."""
        host.on_gone.append(lambda group: self._compared.pop(group, None))
        host.on_gone.append(lambda group: self._retries.pop(group, None))
        host.on_gone.append(verification.forget)
        rpc = host.rpc
        rpc.register_async(calls.SCRUB_LEAVES, self._on_leaves, dict[str, Any])
        rpc.register_async(calls.SCRUB_WATCH, self._on_watch, dict[str, Any])
        rpc.register_async(calls.SCRUB_ROWS, self._on_rows, dict[str, Any])
        rpc.register_async(calls.REBUILD_REPLICA, self._on_rebuild, dict[str, Any])

    def start(self) -> None:
        if self._config.bytes_per_s:
            self._host.world.spawn(self._read_forever(), "scrub-disk")
            self._host.world.spawn(self._compare_forever(), "scrub-rows")

    def status(self) -> dict[str, int]:
        return {
            "rounds": self.rounds,
            "bytes_read": self.bytes_read,
            "compared": self.compared,
            "found": self.found,
        }

    # --- answering ---

    def _replica(self, params: dict[str, Any]) -> Replica:
        return replica_of(self._host, str(params["group"]))

    async def _on_leaves(self, sender: str, params: dict[str, Any]) -> list[tuple[int, bytes]]:
        """The digests of ranges of keys at a barrier, by the number of the range."""
        digest = self._replica(params).digests.get(int(params["slot"]))
        if digest is None:
            raise RpcError("forgotten", params["slot"])
        return list(digest.leaves.items())

    async def _on_watch(self, sender: str, params: dict[str, Any]) -> bool:
        """Make a replica keep per-row digests of one key range at the next scrub barriers."""
        self._replica(params).watched_leaf = int(params["leaf"])
        return True

    async def _on_rows(self, sender: str, params: dict[str, Any]) -> list[tuple[bytes, bytes]]:
        """Keys, and digests of values, of the range that was asked for, at a barrier."""
        replica = self._replica(params)
        digest = replica.digests.get(int(params["slot"]))
        if digest is None:
            raise RpcError("forgotten", params["slot"])
        replica.watched_leaf = None
        return digest.rows

    async def _on_rebuild(self, sender: str, params: dict[str, Any]) -> bool:
        """Replace this replica's B-tree by that of one of ``sources``."""
        self._host.transfer.rebuild(self._replica(params), str(params["why"]), list(params["sources"]))
        return True

    # --- as the scrubbing procedure calls others ---

    async def call(self, node: str, method: Method[Any, Any], params: Any, timeout_s: float) -> Any:
        return await self._host.rpc.call(node, method, params, timeout_s)

    async def sleep(self, seconds: float) -> None:
        await self._host.world.sleep(seconds)

    def now(self) -> float:
        return self._host.world.now()

    # --- in the background ---

    async def _read_forever(self) -> None:
        while True:
            read = await self._disk.once(self._config.bytes_per_s)
            self.rounds += 1
            self.bytes_read += read["bytes"]
            await self._host.world.sleep(REST_S)

    async def _compare_forever(self) -> None:
        world = self._host.world
        # Nodes begin at different moments, or all groups would be digested at once.
        await world.sleep(world.rng.uniform(0.2, 1.0) * self._config.every_s)
        while True:
            for name, replica in sorted(self._host.replicas.items()):
                if self._host.replicas.get(name) is replica and self._due(replica):
                    world.probe("scrub-began", replica)
                    await self._compare(replica)
                    world.probe("scrub-ended", replica)
            await world.sleep(min(REST_S, self._config.every_s))

    def _due(self, replica: Replica) -> bool:
        """Whether a group is led here and its interval has passed. A large group has a longer one, so that the rate
        holds."""
        group = replica.spec.group
        if group in self._compared:
            ended, wait_s, slot = self._compared[group]
            idle = replica.applied <= slot and group not in self._retries
            if self.now() < ended + (self._verification.interval_s(group) if idle else wait_s):
                return False
        return replica.serving and bool(replica.spec.table) and not replica.group.config.joint

    @probe("replicas-compare")
    async def _compare(self, replica: Replica) -> None:
        group = replica.spec.group
        members = [member.node for member in replica.group.config.voting()]
        digest_s = self._retries.pop(group, DIGEST_S)
        result = await scrub_group(
            self, group, self._host.name, members, heal=True, found=lambda d: self._tell(group, d), digest_s=digest_s
        )
        if replica.closed:
            self._conclude(result)
            return
        size = replica.digests[max(replica.digests)].bytes if replica.digests else 0
        wait_s = max(self._config.every_s, size / self._config.bytes_per_s)
        self._compared[group] = (self._host.world.now(), wait_s, max(result.slot, replica.applied))
        if result.error is None and not result.missing:
            self.compared += 1
            if not result.unsettled and all(it.healed_s is not None for it in result.differences):
                digest = None if result.differences else replica.digests.get(result.slot)
                self._verification.replicas_agree(group, digest)
        else:
            self.incomplete += 1
            busy = any(answer.busy for answer in result.answers)
            self._retries[group] = min(2 * digest_s, DIGEST_MAX_S) if busy else digest_s
            detail = result.error or f"no digest from {', '.join(result.missing)}"
            self._host.world.event(
                "scrub-incomplete", group=group, slot=result.slot, detail=detail, missing=result.missing
            )
        self._conclude(result)

    def _tell(self, group: str, difference: ReplicaDifference) -> None:
        self.found += 1
        self._host.world.event("replica-damage", by="scrub", **as_event(group, difference))

    def _conclude(self, result: Scrubbed) -> None:
        event = self._host.world.event
        if result.unsettled:
            said = {answer.node: answer.digest or answer.error for answer in result.answers}
            event("scrub-unsettled", group=result.group, slot=result.slot, said=said)
        for difference in result.differences:
            if difference.healed_s is not None:
                event("healed", group=result.group, node_healed=difference.node, seconds=round(difference.healed_s, 3))
            else:
                event("heal-failed", group=result.group, node_damaged=difference.node, detail=difference.what)


def as_event(group: str, difference: ReplicaDifference) -> dict[str, Any]:
    """Convert a replica difference found by a scrub to event fields for the timeline and node logs; keys in hex."""
    return {
        "group": group,
        "node_damaged": difference.node,
        "slot": difference.slot,
        "start": difference.start.hex(),
        "end": difference.end.hex(),
        "key": difference.key.hex() if difference.key is not None else None,
        "detail": difference.what,
    }
