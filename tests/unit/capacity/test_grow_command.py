"""``blackstart cluster grow``: what it takes, where nodes go, and a cluster that keeps them."""

from __future__ import annotations

import boto3
import pytest

from blackstart.errors import InputError
from cluster.commands.cluster.grow import parse
from cluster.growth import plan_growth
from cluster.topology import load
from tests.helpers.blackstart import Blackstart
from tests.helpers.embedded import KEYED


def test_a_place_is_a_rack_a_zone_or_everywhere() -> None:
    assert [parse(text) for text in ("storage=1,az=b", "rack=b2, storage=3", "storage=2")] == [
        (1, "b"),
        (3, "b2"),
        (2, ""),
    ]


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("router=1", "only storage nodes"),
        ("archive=1", "disks.archive"),
        ("az=b", "not understood"),
        ("storage=1,az=", "not understood"),
        ("storage=1,az=a,az=b", "not understood"),
        ("storage=0", "1 to 16"),
        ("storage=many", "1 to 16"),
        ("storage=1,az=a,rack=b1", "not in that zone"),
    ],
)
def test_mistakes_are_named(text: str, why: str) -> None:
    with pytest.raises(InputError, match=why):
        parse(text)


def test_nodes_that_are_there_keep_their_names_and_addresses() -> None:
    small = load("small")
    planned = plan_growth(small.nodes(), ["b", "b", "a2"])
    assert [(it.name, it.rack) for it in planned] == [("storage-b3", "b1"), ("storage-b4", "b2"), ("storage-a3", "a2")]
    after = small.grown([it.rack for it in planned]).nodes()
    assert {it.name for it in after if it not in small.nodes()} == {it.name for it in planned}
    assert len({it.host for it in after}) == len(small.nodes()) + 3
    with pytest.raises(ValueError, match="'b1' is full"):
        plan_growth(after, ["b1"] * 12)
    with pytest.raises(ValueError, match="no zone or rack 'd'"):
        plan_growth(after, ["d"])


@pytest.mark.long
def test_added_nodes_take_over_and_outlive_the_process(tmp_path) -> None:
    blackstart = Blackstart(tmp_path, "embedded")

    def call(*words: str):
        code, told = blackstart.call("cluster", *words, "--json")
        assert code == 0, blackstart.said()
        return told

    def up():
        url = call("up", "--topology", "shared", "--data", str(tmp_path / "data"), "--accept-any-credentials")[
            "endpoints"
        ][0]
        return boto3.Session("any", "thing", region_name="here").resource("dynamodb", endpoint_url=url)

    try:
        table = up().create_table(TableName="kept", **KEYED)
        table.wait_until_exists(WaiterConfig={"Delay": 0.1, "MaxAttempts": 600})
        for number in range(16):
            table.put_item(Item={"pk": str(number)})
        added = call("grow", "--add", "storage=1")["added"]
        assert added == {f"storage-{az}2": {"rack": f"{az}2", "replicas": 2} for az in "abc"}
        call("down")
        assert up().Table("kept").scan(ConsistentRead=True)["Count"] == 16
        assert call("drain", "storage-b2")["can_stop"]
    finally:
        blackstart.call("cluster", "down", "--all")
