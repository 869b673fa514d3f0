"""The playbook ``heal-under-load`` passes, and only because the log is held behind a snapshot."""

import pytest

from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from cluster.core.partition.retention import SnapshotHolds
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.simulated.day import SimulatedDay


@pytest.mark.slow
@pytest.mark.parametrize(("held", "verdict"), [(True, "passed"), (False, "failed")])
def test_the_replica_heals_in_time_if_the_log_is_held(tmp_path, monkeypatch, held, verdict):
    if not held:
        monkeypatch.setattr(SnapshotHolds, "renew", lambda *_: None)
    day = SimulatedDay(prepare("heal-under-load"), RunOptions("simulated", tmp_path), StopRequest(), lambda event: None)
    assert day.play().verdict == verdict
