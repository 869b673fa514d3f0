"""Only what a target file names becomes a node."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from blackstart._shared.documents.variables import Variables
from blackstart.errors import InputError
from blackstart.machine import MachineNode
from chaos.machines.claims import GAME_DAY, Use
from chaos.machines.record import TargetRecord
from chaos.playbook import parse
from chaos.systems import file
from chaos.systems.discovery import PROJECT, SERVICE, containers, kept_caches
from chaos.systems.locks import refuse_taken
from chaos.systems.resolve import unjudgeable


def container(name: str, labels: dict[str, str] | None = None, status: str = "running", **host: str) -> dict[str, Any]:
    project, service, _ = name.split("-")
    own = {PROJECT: project, SERVICE: service, **(labels or {})}
    return {
        "Id": name, "Image": service, "Names": [f"/{name}"], "Labels": own, "Config": {"Labels": own},
        "State": {"Status": status}, "HostConfig": {"NetworkMode": "default", "PidMode": "", **host},
        "NetworkSettings": {"Networks": {"default": {"IPAddress": "192.0.2.1"}}},
    }  # fmt: skip


THERE = [
    container("shop-web-1", {"blackstart.az": "A"}),
    container("shop-web-2", {"blackstart.az": "b"}),
    container("shop-db-1"),
    container("other-web-1", {"blackstart.az": "a", "team": "x"}),
    container("odd-net-1", NetworkMode="host"),
    container("odd-pid-1", PidMode="container:x"),
    container("odd-ours-1", {"blackstart.cluster": "bs000000"}),
    container("odd-off-1", status="exited"),
]


def found(text: str) -> list[tuple[str, ...]]:
    api = SimpleNamespace(containers=lambda all: THERE, inspect_container={it["Id"]: it for it in THERE}.get)
    members = containers(file.TargetFile.model_validate(yaml.safe_load(text)), api)
    return [(it.name, it.role, it.az, it.container) for it in members]


def test_without_a_list_the_containers_that_label_themselves_are_the_nodes() -> None:
    assert found("compose: shop") == [("web-1", "web", "a", "shop-web-1"), ("web-2", "web", "b", "shop-web-2")]
    assert found("labels: {team: x}") == [("web", "web", "a", "other-web-1")]


@pytest.mark.parametrize(
    ("other", "is_cache"),
    [
        (container("shop-kv-1") | {"Image": "registry:5000/library/valkey:8@sha256:0"}, True),
        (container("shop-pagecache-1"), True),
        (container("shop-kv-1", {"blackstart.cache": "true"}), True),
        (container("shop-redis-1", {"blackstart.cache": "false"}), False),
        (container("shop-metrics-1") | {"Image": "oliver006/redis_exporter"}, False),
        (container("other-redis-1"), False),
    ],
)
def test_a_cache_of_the_project_is_found_although_it_is_no_target(other: dict[str, Any], is_cache: bool) -> None:
    load = {"journey": ["notes.yaml"], "host": "http://localhost"}
    targets = file.TargetFile.model_validate({"compose": "shop", "load": load})
    db = MachineNode(name="db", role="db", az="a", container="shop-db-1")
    caches = kept_caches(targets, [db], SimpleNamespace(containers=lambda all: [*THERE, other]))
    assert [(cache.name, cache.nodes) for cache in caches] == [(other["Labels"][SERVICE], [])] * is_cache


def test_a_list_is_all_that_there_is() -> None:
    assert found("{compose: shop, nodes: {db: {}}}") == [("db", "db", "db", "shop-db-1")]
    assert found("nodes: {x: {container: shop-web-2, az: c}}") == [("x", "x", "c", "shop-web-2")]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("compose: shoq", "no container has the labels"),
        ("compose: odd", "is named as a target"),
        ("{compose: shop, nodes: {webb: {}}}", "did you mean 'web'"),
        ("{compose: shop, nodes: {x: {container: other-web-1}}}", "no such container"),
        ("{compose: shop, nodes: {db: {}, x: {service: db}}}", "the same container"),
        ("{compose: shop, roles: {wep: {}}}", "no node has this role"),
        ("{compose: odd, nodes: {net: {}}}", "shares the network of the host"),
        ("{compose: odd, nodes: {pid: {}}}", "shares the processes of another"),
        ("{compose: odd, nodes: {ours: {}}}", "blackstart.cluster"),
        ("{compose: odd, nodes: {'off': {}}}", "start it first"),
    ],
)
def test_what_is_not_there_or_would_take_others_along_is_refused(text: str, said: str) -> None:
    with pytest.raises(InputError, match=said):
        found(text)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("version: 1", "names nothing"),
        ("compose: x\nroles: {a: {data: /data/..}}", "line 2.*absolute path of a volume"),
        ("compose: x\nroles: {a: {health: {tcp: 1, command: x}}}", "exactly one of"),
        ("compose: x\nroles: {a: {helth: {}}}", "did you mean 'health'"),
        ("roles: {etcd: {}}\nnodes: {a: {role: etcd}, b: {role: ectd}}", "but 'roles' has 'etcd'"),
        ("compose: x\nroles: {a: {health: {http: 'http://{adress}:1/'}}}", "only {address} is filled in"),
        ("compose: x\nload: {client: x.py}", "FILE.py:CLASS"),
    ],
)
def test_mistakes_in_the_file_are_named(tmp_path: Path, text: str, said: str) -> None:
    (tmp_path / "t.yaml").write_text(text)
    with pytest.raises(InputError, match=said):
        file.load(tmp_path / "t.yaml")


@pytest.mark.parametrize(
    "text",
    [
        "{machine: acme.processes, nodes: {one: {settings: {directory: '${FORGOTTEN}'}}}}",
        "{labels: {stack: '${FORGOTTEN}'}}",
        "{kubernetes: {context: '${FORGOTTEN}', namespace: shop}, nodes: {web: {}}}",
        "{compose: shop, load: {urls: ['http://localhost/${FORGOTTEN}']}}",
        "{compose: shop, explore: {survives: [crash], log-lines: ['${FORGOTTEN}']}}",
        "{compose: shop, nodes: {db: {data-shared-with: ['${FORGOTTEN}']}}}",
        "{compose: shop, nodes: {db: {data-overlaps: ['${FORGOTTEN}']}}}",
    ],
)
def test_a_setting_with_a_variable_that_has_no_value_is_refused(tmp_path, text):
    (tmp_path / "t.yaml").write_text(text)
    with pytest.raises(InputError, match="FORGOTTEN has no value"):
        file.load(tmp_path / "t.yaml", Variables())


def test_promises_without_evidence_are_refused() -> None:
    playbook = parse(
        """
        title: t
        method: [{action: human, prompt: p}]
        steady-state-hypothesis: {probes: [{name: fast, query: latency, tolerance: p99 < 1s}]}
        expect: {quiet: [cfa-availability], recovery: {writes: 3s, whole: 9s}}
        """,
        "p",
    )
    assert [it.split(":")[0] for it in unjudgeable(playbook, file.load(file.EXAMPLE))] == ["expect.recovery.whole"]
    assert len(list(unjudgeable(playbook, file.TargetFile(compose="x")))) == 4


def test_alarms_on_the_load_are_refused() -> None:
    playbook = parse("{title: t, method: [{action: human, prompt: p}], canaries: {customers: true}}", "p")
    assert [it.split(":")[0] for it in unjudgeable(playbook, file.load(file.EXAMPLE))] == ["canaries.customers"]


def test_two_game_days_do_not_share_a_container(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    first, same, other = (
        TargetRecord(id=f"bs00000{n}", source="t", members=(MachineNode(name="x", role="x", az="a", container=it),))
        for n, it in enumerate("aab")
    )
    first.save()
    with Use(first.directory, GAME_DAY):
        refuse_taken(other)
        with pytest.raises(InputError, match="is working on x"):
            refuse_taken(same)
    refuse_taken(same)
