"""The agent's operations on volumes."""

from contextlib import nullcontext

import pytest

from chaos.kubernetes import worker
from chaos.machines.agent.hostops import OpFailed


@pytest.mark.parametrize(
    ("flags", "error", "replicas"),
    [("rw", "EIO", [0, 1]), ("rw", "EROFS", [0, 1]), ("ro", "EROFS", [1]), ("rw", "", [1])],
)
def test_a_deployment_gets_its_replica_back_even_if_its_volume_stays_mounted(monkeypatch, flags, error, replicas):
    mount, sent = {"path": "/pods/1/volumes/local/disk", "type": "ext4", "flags": flags, "number": "7:1"}, []
    monkeypatch.setattr(worker, "mounts", lambda _: [mount])
    monkeypatch.setattr(worker, "write_and_sync", lambda _: error)
    monkeypatch.setattr(worker, "wait_until", lambda condition, _: condition())
    monkeypatch.setattr(worker, "api_request", lambda method, path, body: sent.append(body))
    with pytest.raises(OpFailed, match="not unmounted") if 0 in replicas else nullcontext():
        worker.remount_by_scaling("local/disk", "scale", "pod", None)
    assert [it["spec"]["replicas"] for it in sent if it] == replicas
