"""Many replicas, each below its own limits, stay within the node's budget together."""

import pytest

from cluster.core.partition.budget import CACHE_SHARE, LOG_SHARE
from cluster.node.config import Limits
from cluster.store.btree import OVERGROWN_BYTES
from tests.helpers.database import SimDatabase

SMALL = 16_000


@pytest.mark.parametrize(("memory", "within"), [(SMALL, True), (100 * SMALL, False)])
def test_caches_and_logs_share_one_budget(memory, within):
    db = SimDatabase(1, partitions=8, limits=Limits(memory_bytes=memory, checkpoint_s=1, checkpoint_log_bytes=1))
    db.rate = 40
    db.sim.run_for(4)
    assert {result.result for result in db.finish()} == {"ok"}
    replicas = db.replicas("storage-a1")
    cached = sum(replica.rows._cache_bytes for replica in replicas)
    logged = sum(len(entry.payload) for it in replicas for entry in it.group.decided(it.group.first_slot, it.applied))
    newest = sum(len(it.group.decided(it.applied, it.applied)[0].payload) for it in replicas if it.log.cached_bytes)
    assert (cached <= SMALL * CACHE_SHARE, logged - newest <= SMALL * LOG_SHARE) == (within, within)


def test_a_trickle_of_writes_does_not_fill_the_disk_with_old_pages():
    db = SimDatabase(1, partitions=1, limits=Limits(flush_after_s=0.01))
    db.rate = 60
    db.sim.run_for(12)
    assert db.leaders()[0].tree.checkpointed > 0
    assert db.leaders()[0].tree.wal_bytes < 1.1 * OVERGROWN_BYTES
