"""A region of real nodes whose disks are gone comes back from its archive, and refuses an old disk."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest

from cluster import runtime
from cluster.gameday.evidence.scrub import reader_of
from cluster.runtime import Cluster, NodeFailed
from cluster.runtime.control import Control
from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.programs import lacks

REGION = """
name: least
zones:
  a: {a1: {storage: 1, router: 1, memds: 1, identity: 1, autoadmin: 1, gac: 1}}
  b: {b1: {storage: 1, router: 1, memds: 1, identity: 1, autoadmin: 1, gac: 1}}
  c: {c1: {storage: 1, router: 1, memds: 1, identity: 1, autoadmin: 1, gac: 1}}
regional: {archive: 1}
disks: {storage: 64M, autoadmin: 64M, archive: 64M}
"""
LOST = ("storage", "autoadmin")
ITEMS = {str(number): number for number in range(30)}

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


@pytest.fixture(
    params=[pytest.param("local", marks=pytest.mark.root), pytest.param("docker", marks=pytest.mark.docker)]
)
def shell(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Blackstart:
    """The command line, on one of the runtimes, with a state directory that this process shares."""
    if (missing := runtime.runtime_of_kind(request.param).missing()) is not None:
        lacks(f"{request.param}: {missing}")
    made = Blackstart(tmp_path, request.param)
    monkeypatch.setenv("XDG_STATE_HOME", made.env["XDG_STATE_HOME"])
    (tmp_path / "least.yaml").write_text(REGION)
    return made


@pytest.fixture
def region(shell: Blackstart) -> Iterator[Cluster]:
    topology = str(shell.home / "least.yaml")
    code, told = shell.call("cluster", "up", "--topology", topology, "--runtime", shell.runtime, "--json")
    assert code == 0, shell.said()
    yield runtime.attach(told["cluster"])
    runtime.remove(told["cluster"])


def table_of(region: Cluster) -> Any:
    keys = {"aws_access_key_id": region.access_key, "aws_secret_access_key": region.secret_key}
    url = next(iter(region.endpoints.values()))
    return boto3.resource("dynamodb", endpoint_url=url, region_name=region.region, **keys).Table("kept")


def items(region: Cluster) -> dict[str, int]:
    return {item["pk"]: int(item["n"]) for item in table_of(region).scan(ConsistentRead=True)["Items"]}


def fill(region: Cluster) -> None:
    """A table with items, all of it archived."""
    table = table_of(region)
    table.meta.client.create_table(
        TableName="kept",
        BillingMode="PAY_PER_REQUEST",
        KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "S"}],
    )
    table.meta.client.get_waiter("table_exists").wait(TableName="kept", WaiterConfig={"Delay": 1})
    for key, number in ITEMS.items():
        table.put_item(Item={"pk": key, "n": number})
    wait_archived(region)


def wait_archived(region: Cluster) -> None:
    with Control(region.peers, region.key, region.id) as control:

        def archived() -> bool:
            said = [control.call(node.name, "status") for node in region.nodes.values() if node.role in LOST]
            return all(
                one["archived"].get(replica["group"]) == replica["commit"]
                for one in said
                for replica in one["replicas"]
            )

        wait_until(archived, 60, every_s=0.5)


def lose_disks(region: Cluster, *, but: str) -> None:
    """The nodes end, and their disks but one hold nothing that can be mounted."""
    names = [node.name for node in region.nodes.values() if node.role in LOST]
    region.kill(names)
    ruin(region, [name for name in names if name != but])


def ruin(region: Cluster, names: list[str]) -> None:
    region.kill(names)
    disks = [disk for name in names if (disk := region.nodes[name].disk) is not None]
    region.host.call("wait_unmounted", devices=[disk.device for disk in disks])
    for disk in disks:
        with Path(disk.device).open("r+b") as device:
            device.write(bytes(1 << 20))


def test_a_region_without_its_disks_is_recovered_and_refuses_an_old_one(shell: Blackstart, region: Cluster) -> None:
    fill(region)
    assert shell.call("cluster", "recover", region.id)[0] == 2
    assert "is not lost: its control plane has a majority, and so have all" in shell.said()

    old = region.nodes["storage-a1"].disk
    lose_disks(region, but="storage-a1")
    code, told = shell.call("cluster", "recover", region.id, "--json")
    assert code == 0, shell.said()
    assert told["renewed"] == ["storage", "autoadmin"]
    assert {row["table"] for row in told["partitions"]} == {"kept"}
    assert all(row["upto"] for row in told["partitions"])
    assert not told["lost"] + told["doubts"]
    assert items(region) == ITEMS
    table_of(region).put_item(Item={"pk": "new", "n": 1})

    again = runtime.attach(region.id)
    assert again.nodes["storage-a1"].disk != old
    if again.kind == "local":
        again.kill(["storage-a1"])
        node = again.nodes["storage-a1"]
        object.__setattr__(node, "disk", old)
        with pytest.raises(NodeFailed, match=f"belongs to node storage-a1 of cluster {region.id}, not to"):
            again.boot(["storage-a1"])


def test_a_damaged_catalog_of_the_second_generation_is_refused_until_its_gap_is_accepted(
    shell: Blackstart, region: Cluster
) -> None:
    fill(region)
    assert shell.call("cluster", "recover", region.id, "--despite-living", "--json")[0] == 0, shell.said()
    region = runtime.attach(region.id)
    table_of(region).put_item(Item={"pk": "new", "n": 1})
    wait_archived(region)
    lose_disks(region, but="")

    store = reader_of(region)
    first = store.list_now(f"{region.id}/-/g2-system")[0]
    data = bytearray(store.get_now(first))
    data[len(data) // 2] ^= 1
    asyncio.run(store.put(first, bytes(data)))
    assert shell.call("cluster", "recover", region.id, "--json")[0] == 2
    assert "the catalog g2-system from position 1 on" in shell.said()

    code, told = shell.call("cluster", "recover", region.id, "--gaps", "stop", "--json")
    assert code == 0, shell.said()
    assert (told["catalog"]["generation"], [lost["group"] for lost in told["lost"]]) == (1, ["g2-system"])
    assert items(region) == ITEMS


def test_status_reports_a_full_archive_and_recover_refuses_to_lose_what_it_lacks(
    shell: Blackstart, region: Cluster
) -> None:
    def status() -> tuple[int, str]:
        process = shell.start("cluster", "status", region.id)
        out, _ = process.communicate(timeout=60)
        return process.returncode, out

    fill(region)
    code, out = status()
    assert (code, "the archive has only" in out) == (0, False)

    full = ("disk-full", "--cluster", region.id, "--select", "node=archive", "--for", "5m", "--json")
    assert shell.call("fault", "inject", *full)[0] == 0, shell.said()
    assert "the archive has only 0 of" in status()[1]
    table_of(region).put_item(Item={"pk": "large", "n": 1, "padding": os.urandom(300_000)})
    wait_until(lambda: status()[0] == 1, 60, every_s=0.5)
    assert "cannot write to the archive" in status()[1]
    wait_until(
        lambda: shell.call("cluster", "recover", region.id, "--despite-living", "--dry-run", "--json")[0] == 2,
        30,
        every_s=0.5,
    )
    assert "cannot write to the archive" in shell.said()
    assert "the archive has holes" in shell.said()

    assert shell.call("fault", "heal", "--cluster", region.id, "--json")[0] == 0, shell.said()
    wait_until(lambda: status()[0] == 0, 60, every_s=0.5)


def test_every_disk_of_a_group_is_replaced_in_turn(shell: Blackstart, region: Cluster) -> None:
    def disk_of(node: str) -> str:
        with Control(region.peers, region.key, region.id) as control:
            return str(control.call(node, "status")["disk"])

    def replace(node: str) -> int:
        return shell.call("cluster", "replace-disk", node, region.id, "--json")[0]

    fill(region)
    before = {node: disk_of(node) for node in ("storage-a1", "storage-b1", "storage-c1", "autoadmin-a")}
    ruin(region, ["storage-a1"])
    assert replace("storage-b1") == 2
    assert "would lose their write quorum" in " ".join(shell.said().split())
    assert disk_of("storage-b1") == before["storage-b1"]
    for node, old in before.items():
        wait_until(lambda: replace(node) == 0, 60, shell.said)  # noqa: B023 (refused until the last loss is repaired)
        assert disk_of(node) != old
    assert items(region) == ITEMS
