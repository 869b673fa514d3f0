"""An embedded cluster outlives the bugs of its nodes."""

from dataclasses import replace
from types import SimpleNamespace

from cluster.runtime import embedded
from cluster.serve.ad_hoc import FaultRequest
from cluster.serve.api import respond
from cluster.serve.service import Service
from cluster.sim.client import SimClient
from cluster.topology import load


def test_time_passes_for_the_others_while_a_node_crashes_at_each_start(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    starts = []

    def install(node):
        if node.config.name == "storage-c1":
            starts.append(node.world.now())
            if 1 < len(starts) < 4:
                raise KeyError("planted")

    record = embedded.create(replace(load("lean"), any_credentials=True))
    with Service(record, SimpleNamespace(module=SimpleNamespace(install=install))) as service:
        service.start()
        service.sim.loop.pace = None
        service.faults.inject(FaultRequest("power-off", ["node=storage-c1"], lasting="2s"))
        service.run(respond, lambda: len(starts) == 4 or service.sim.now > 60)
        client = SimClient(service.sim, "client-a", "router-a")
        assert service.sim.run(client.call("ListTables", {}))["TableNames"] == []
    assert starts[3] - starts[1] > 1
