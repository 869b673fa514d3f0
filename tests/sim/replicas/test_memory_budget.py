"""Many replicas, each below its own limits, stay within the node's budget together."""

import pytest

from cluster.core.partition.budget import CACHE_SHARE, LOG_SHARE, UNCHECKPOINTED_SHARE
from cluster.node.config import Limits
from cluster.node.replicas.retained_log import OBJECT_BYTES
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


@pytest.mark.parametrize("checkpoint_log_bytes", [1, Limits().checkpoint_log_bytes])
def test_small_entries_count_with_the_memory_that_they_take(checkpoint_log_bytes):
    memory = 10 * SMALL
    limits = Limits(memory_bytes=memory, checkpoint_s=0.2, checkpoint_log_bytes=checkpoint_log_bytes)
    db = SimDatabase(1, partitions=1, limits=limits)
    db.finish()
    (leader,) = db.leaders()
    kept = []
    for _ in range(200):
        leader.barrier()
        db.sim.run_for(0.05)
        kept.append(leader.applied - leader.group.first_slot + 1)
    assert leader.applied > 200
    assert max(kept) * OBJECT_BYTES <= memory * (LOG_SHARE + UNCHECKPOINTED_SHARE)


def test_a_trickle_of_writes_does_not_fill_the_disk_with_old_pages():
    db = SimDatabase(1, partitions=1, limits=Limits(flush_after_s=0.01))
    db.rate = 60
    db.sim.run_for(12)
    assert db.leaders()[0].tree.checkpointed > 0
    assert db.leaders()[0].tree.wal_bytes < 1.1 * OVERGROWN_BYTES
