"""A simulated cluster with a background scrub, and ways to keep its replicas from answering it."""

from __future__ import annotations

from typing import Any

from cluster.node.config import ScrubConfig
from cluster.node.replicas.replica import Replica
from cluster.node.storage.scrub_service import ScrubService
from tests.helpers.database import SimDatabase

EVERY_S = 5.0


class ScrubbedDatabase(SimDatabase):
    """One partition with some items, at rest, and not yet compared."""

    def __init__(self) -> None:
        super().__init__(9, partitions=1, scrub=ScrubConfig(bytes_per_s=1 << 20, every_s=EVERY_S))
        self.rate = 20.0
        self.sim.run_for(0.5)
        self.settle()
        self.members: dict[str, Replica] = {
            node: replica for node in self.sim.running() for replica in self.replicas(node) if replica.spec.table
        }
        self.leader = next(node for node, replica in self.members.items() if replica.serving)
        self.follower = next(node for node in self.members if node != self.leader)
        self.scrubber: ScrubService = self.nodes[self.leader].role.scrubber
        self.compared_before = self.scrubber.compared

    def slow_digests(self, node: str, seconds: float) -> None:
        """Every digest of this node takes so much longer, as that of a large partition does."""
        host = self.nodes[node].role.host
        digest = host.trees._digest

        async def slowly(*args: Any) -> None:
            await host.world.sleep(seconds)
            await digest(*args)

        host.trees._digest = slowly

    def add_stray_row(self, node: str) -> None:
        replica = self.members[node]
        self.sim.run(replica.rows_all())
        key, value = replica.tree.scan()[-1]
        replica.tree.apply(replica.tree.position, [(key + b"stray", value)])

    def write_some(self) -> None:
        """A partition is compared only if it was written to since its last comparison."""
        self.rate = 20.0
        self.sim.run_for(0.5)
        self.rate = 0.0

    def events(self, name: str) -> list[dict[str, Any]]:
        return [event for event in self.sim.events if event["event"] == name]

    def await_event(self, name: str, limit_s: float) -> dict[str, Any]:
        self.sim.run_until(lambda: self.sim.count(name) > 0, limit_s)
        return self.events(name)[0]
