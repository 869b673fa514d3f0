"""A hold keeps the log for a member that makes progress, and for no other."""

from math import inf

import pytest

from cluster.core.partition.budget import fair_limit, tail_limits
from cluster.core.partition.memtable import BacklogBudget, Rows
from cluster.core.partition.retention import STALLED_S, Hold, LogRetention, SnapshotHolds


@pytest.mark.parametrize(
    ("trimmed", "wanted", "acked", "now", "limit", "held"),
    [
        pytest.param(5, 8, 2, 1, 8, True, id="the usual tail still covers the snapshot"),
        pytest.param(5, 50, 2, 1, 10, True, id="copying"),
        pytest.param(5, 50, 20, STALLED_S + 1, 20, True, id="replaying the log"),
        pytest.param(5, 50, 50, 1, 50, False, id="caught up"),
        pytest.param(5, 50, 2, STALLED_S + 1, 50, False, id="stalled"),
        pytest.param(11, 50, 2, 1, 50, False, id="overrun"),
    ],
)
def test_a_hold_at_slot_10(trimmed, wanted, acked, now, limit, held):
    holds = SnapshotHolds()
    holds.renew(1, 10, 0.0)
    assert (holds.limit(trimmed, wanted, lambda _: acked, now), bool(holds)) == (limit, held)


@pytest.mark.parametrize(
    ("checkpoint", "holds", "allowed", "trimmable"),
    [
        pytest.param(100, [], 1000, 70, id="the tail"),
        pytest.param(45, [], 1000, 40, id="the checkpoint"),
        pytest.param(100, [Hold(55, 100), Hold(25, 100)], 1000, 20, id="the lowest hold"),
        pytest.param(100, [Hold(55, 100), Hold(5, 30)], 1000, 40, id="a hold beyond its size"),
        pytest.param(100, [], 10, 90, id="a node short of memory"),
        pytest.param(100, [Hold(55, 100)], 10, 50, id="which shortens no hold"),
    ],
)
def test_what_is_kept_of_100_entries(checkpoint, holds, allowed, trimmable):
    log = LogRetention(10, 2)
    for slot in range(1, 101):
        log.applied(slot, 1)
    log.limit_tail(allowed)
    assert log.trimmable(checkpoint, holds) == trimmable
    log.trimmed(trimmable)
    assert log.bytes == 100 - trimmable


@pytest.mark.parametrize(("sizes", "limit"), [([], inf), ([10, 90], inf), ([10, 50, 500], 45), ([200] * 4, 25)])
def test_only_the_largest_replicas_give_up_memory(sizes, limit):
    assert fair_limit(sizes, 100) == limit


def test_many_idle_logs_leave_a_busy_one_half_of_the_budget():
    busy, *idle = tail_limits([100] * 50, [7] + [0] * 49, 100)
    assert (busy, set(idle)) == (51, {1})


def sealed(budget, *sizes):
    rows = Rows(0, backlogs=budget)
    for position, size in enumerate(sizes, 1):
        rows.apply(position, b"key", bytes(size))
        rows.seal()
    return rows


@pytest.mark.parametrize(
    "relieve", [lambda it: it.written(it.oldest_sealed()), lambda it: it.covered(1), lambda it: it.clear(9), Rows.close]
)
def test_the_largest_backlogs_are_congested_while_the_sum_exceeds_the_budget(relieve):
    budget = BacklogBudget(20_000)
    small, medium = sealed(budget, 500, 500), sealed(budget, 6000, 6000)
    assert not medium.congested
    large = sealed(budget, 30_000, 100, 100)
    assert [it.congested for it in (small, medium, large)] == [False, True, True]
    relieve(large)
    assert [it.congested for it in (small, medium, large)] == [False, False, False]


def test_one_memtable_congests_nothing():
    assert not sealed(BacklogBudget(10), 1000).congested
