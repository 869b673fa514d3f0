"""A hold keeps the log for a member that makes progress, and for no other."""

import pytest

from cluster.core.partition.retention import STALLED_S, SnapshotHolds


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
