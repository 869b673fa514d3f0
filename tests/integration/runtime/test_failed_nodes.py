"""A cluster that was started by hand gets new nodes for failed ones."""

import pytest

from cluster import runtime
from cluster.supervisor.process import LOG, directory_of, keeper_of
from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.places import ROOT


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind",
    [pytest.param("local", marks=pytest.mark.root), pytest.param("docker", marks=pytest.mark.docker)],
    indirect=True,
)
@pytest.mark.timeout(300)
def test_a_dead_node_is_replaced_and_a_fault_is_left_alone(kind, tmp_path, monkeypatch):
    blackstart = Blackstart(tmp_path, kind)
    monkeypatch.setenv("XDG_STATE_HOME", blackstart.env["XDG_STATE_HOME"])
    topology = tmp_path / "impatient.yaml"
    topology.write_text((ROOT / "playbooks/topologies/lean.yaml").read_text() + "failed: {after: 2s}\n")
    try:
        code, up = blackstart.call("cluster", "up", "--runtime", kind, "--topology", str(topology), "--json")
        assert code == 0, blackstart.said()
        cluster, keeper, log = (
            runtime.attach(up["cluster"]),
            keeper_of(up["cluster"]),
            directory_of(up["cluster"]) / LOG,
        )
        dark = ("power-off", "--cluster", cluster.id, "--select", "node=router-b", "--for", "16s", "--json")
        assert blackstart.call("fault", "inject", *dark)[0] == 0, blackstart.said()
        assert log.read_text() == ""
        cluster.kill(["router-c", "storage-a1"])
        wait_until(lambda: log.read_text().count("and was replaced") == 2, 120, log.read_text)
        assert blackstart.call("cluster", "status", cluster.id, "--json")[0] == 0
    finally:
        for it in blackstart.clusters():
            blackstart.call("cluster", "down", "--json", it)
    assert not keeper.running()
