"""``blackstart cluster replace-disk`` on embedded clusters."""

import boto3
import pytest

from chaos.cli import run
from cluster.commands import ownership
from cluster.commands.cluster.disks import replace
from tests.helpers.blackstart import Blackstart
from tests.helpers.embedded import KEYED, client_of, serving


@pytest.mark.slow
def test_it_needs_both_names_and_force_to_break_a_group(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr(ownership.ClusterFacts, "objections", lambda *_, **__: [])  # pytest owns the cluster

    def command(*words):
        code = run(["cluster", "replace-disk", *words])
        return code, " ".join("".join(capsys.readouterr()).split())

    def refusal(*words):
        code, said = command(*words)
        assert code == 2, said
        return said

    with serving(tmp_path) as made:
        client_of(made).create_table(TableName="kept", **KEYED)
        client_of(made).get_waiter("table_exists").wait(TableName="kept", WaiterConfig={"Delay": 0.1})
        assert "which cluster?" in refusal("storage-a1")
        for node in ("archive", "router-a", "az=a"):
            assert f"has no node '{node}' with a disk for replicas" in refusal(node, made.id)
        made.ask("POST", "/faults", {"action": "power-off", "select": ["node=storage-b1"], "for": "5m"})
        said = refusal("storage-a1", made.id)
        assert f"the disk of storage-a1 in cluster {made.id} is not replaced" in said
        assert "their write quorum" in said
        assert "budget" not in said
        code, said = command("storage-a1", made.id, "--force")
        assert (code, f"storage-a1 of cluster {made.id} runs on a new, empty disk" in said) == (0, True)
        assert [fault["action"] for fault in made.ask("GET", "/faults")] == ["power-off"]
        assert made.process("storage-a1") is not None


@pytest.mark.long
def test_losses_in_quick_succession_each_wait_for_the_repair_of_the_last(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with serving(tmp_path) as made:
        client = client_of(made)
        client.create_table(TableName="kept", **KEYED)
        client.get_waiter("table_exists").wait(TableName="kept", WaiterConfig={"Delay": 0.1})
        client.put_item(TableName="kept", Item={"pk": {"S": "one"}})
        for node in ("storage-a1", "storage-b1", "storage-c1"):
            replace(made, node, force=False)
        assert client.scan(TableName="kept", ConsistentRead=True)["Count"] == 1


@pytest.mark.slow
def test_the_new_disks_outlive_the_process_and_the_old_ones_do_not(tmp_path):
    blackstart, data = Blackstart(tmp_path, "embedded"), tmp_path / "data"

    def call(*words):
        code, told = blackstart.call("cluster", *words, "--json")
        assert code == 0, blackstart.said()
        return told

    def up():
        told = call("up", "--topology", "lean", "--data", str(data), "--accept-any-credentials")
        session = boto3.Session("any", "thing", region_name="here")
        return told["cluster"], session.resource("dynamodb", endpoint_url=told["endpoints"][0])

    try:
        cluster, database = up()
        table = database.create_table(TableName="kept", **KEYED)
        table.wait_until_exists(WaiterConfig={"Delay": 0.1, "MaxAttempts": 600})
        table.put_item(Item={"pk": "before"})
        (mark := data / "disks" / "storage-a1" / "pages" / "mark").touch()
        for node in ("storage-a1", "storage-b1", "storage-c1"):
            assert call("replace-disk", node, cluster)["replaced"] == node
        table.put_item(Item={"pk": "after"})
        call("down")
        assert not mark.exists()
        assert up()[1].Table("kept").scan(ConsistentRead=True)["Count"] == 2
    finally:
        blackstart.call("cluster", "down", "--all")
