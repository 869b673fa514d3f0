"""No fault reaches a container that the target file does not name."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from blackstart.errors import FaultRefused
from blackstart.machine import MachineNode
from chaos.faults.per_node import per_node
from chaos.faults.registry import faults
from chaos.machines.docker.bystanders import refuse_bystanders
from chaos.machines.docker.containers import Containers
from chaos.machines.docker.sharing import PROJECT, SERVICE
from chaos.machines.record import TargetRecord


def container(service, project="shop", network="default", pids="", mount="", writes=True):
    return {
        "Id": service.encode().hex() * 4,
        "Name": f"/{project}-{service}",
        "Config": {"Labels": {PROJECT: project, SERVICE: service}, "Env": ["FAKETIME_TIMESTAMP_FILE=/v/time/now"]},
        "HostConfig": {"NetworkMode": network, "PidMode": pids},
        "Mounts": [{"Source": mount, "Destination": "/v", "RW": writes}],
    }


DB, WEB = container("db", mount="/srv/db"), container("web")
IN_DB = f"container:{DB['Id']}"


def refusal(kind, *others, target="db", **settings):
    there = {it["Id"]: it for it in (DB, WEB, *others)}
    api = SimpleNamespace(containers=lambda quiet: there.values(), inspect_container=there.get)
    named = {"db": DB, "web": WEB}
    members = [MachineNode(name=n, role=n, az=n, container=it["Id"], settings=settings) for n, it in named.items()]
    fault = faults().get(kind) or per_node(type("PlugIn", (faults()["pause"].kind,), {"name": kind}))
    try:
        refuse_bystanders(
            Containers(TargetRecord(id="bs000001", source="", members=members), api), kind, [target], fault.resources()
        )
    except FaultRefused as error:
        return error.message
    return ""


@pytest.mark.parametrize(
    ("kind", "how", "shared"),
    [
        ("latency", {"network": IN_DB}, "network"),
        ("crash", {"network": "container:shop-db"}, "network"),
        ("acme.unknown", {"network": IN_DB[:16]}, "network"),
        ("pause", {"network": IN_DB}, ""),
        ("restart", {"pids": IN_DB}, "processes"),
        ("restart", {"pids": "host", "network": "host"}, ""),
        ("clock-skew", {"mount": "/srv/db/time", "writes": False}, "file /v/time/now"),
        ("clock-drift", {"mount": "/srv"}, "file /v/time/now"),
        ("clock-skew", {"mount": "/srv/db/logs"}, ""),
        ("clock-skew", {"mount": "/", "writes": False}, ""),
        ("latency", {"mount": "/srv/db"}, ""),
    ],
)
def test_a_fault_is_refused_where_it_would_reach_another_container(kind, how, shared):
    wanted = shared and f"{kind} would also hit shop-proxy, which shares the {shared} of db"
    assert refusal(kind, container("proxy", **how)) == wanted


def test_other_nodes_can_have_faults_but_no_cut():
    proxy = container("proxy", network=IN_DB)
    assert not refusal("crash", proxy, target="web")
    assert refusal("partition", proxy, target="web")


def test_only_the_sidecars_that_are_named_may_be_hit():
    proxy = container("proxy", network=IN_DB)
    assert not refusal("latency", proxy, sidecars=["proxy"])
    assert "bank-proxy" in refusal("latency", container("proxy", "bank", network=IN_DB), sidecars=["proxy"])
    assert "shop-tap" in refusal("latency", container("tap", network="container:shop-proxy"), proxy, sidecars=["proxy"])
