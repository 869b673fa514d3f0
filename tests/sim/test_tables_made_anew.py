"""Tables that come and go under one name, as a test suite makes them, and what routers remember of them."""

from __future__ import annotations

from cluster.node.router.node import Router
from cluster.sim.client import SimClient
from cluster.sim.deploy import ACCESS_KEY
from tests.helpers.accounts import OURS, Body, Scene, table


def test_a_table_made_anew_is_served_by_its_new_keys() -> None:
    scene = Scene()
    routers = [SimClient(scene.sim, "client-a", f"router-{az}") for az in "abc"]

    def put(router: SimClient, item: Body) -> Body:
        answer: Body = scene.sim.run(router.call("PutItem", {"TableName": "orders", "Item": item}))
        return answer

    for key in ("pk", "other", "pk"):
        scene.make(ACCESS_KEY, table("orders", key))
        assert [put(router, {key: {"S": "k"}}) for router in routers] == [{}] * 3
        scene.sim.run_for(1)  # nobody asks routers for anything, and so they ask MemDS for nothing
        scene.call(ACCESS_KEY, "DeleteTable", TableName="orders")
        while scene.names(ACCESS_KEY):
            scene.sim.run_for(0.01)


def test_a_router_that_missed_a_change_writes_nothing_by_old_keys() -> None:
    scene = Scene()
    scene.nodes["router-a"].rpc.register("map-changed", lambda sender, version, responder: responder.reply())
    scene.make(OURS, table("orders"))
    item = {"pk": {"S": "k"}, "sk": {"S": "s"}}
    for _ in range(2):  # after the first look-up the router asks once more
        scene.call(OURS, "PutItem", TableName="orders", Item=item)
        scene.sim.run_for(1)
    scene.drop(OURS)
    both = table("orders")
    both["AttributeDefinitions"].append({"AttributeName": "sk", "AttributeType": "S"})
    both["KeySchema"].append({"AttributeName": "sk", "KeyType": "RANGE"})
    scene.make(OURS, both)
    assert scene.refused(OURS, "PutItem", TableName="orders", Item=item).status == 503
    assert scene.call(OURS, "PutItem", TableName="orders", Item=item) == {}
    assert scene.call(OURS, "GetItem", TableName="orders", Key=item, ConsistentRead=True) == {"Item": item}


def test_an_active_table_that_memds_has_missed_is_unavailable_and_not_missing():
    scene = Scene()
    scene.make(OURS, table("first"))
    heal = scene.sim.network.cut([f"memds-{az}" for az in "abc"], [f"autoadmin-{az}" for az in "abc"])
    scene.make(OURS, table("orders"))
    key = {"pk": {"S": "k"}}
    assert scene.refused(OURS, "GetItem", TableName="orders", Key=key).status == 503
    heal()
    scene.sim.run_for(10)
    assert scene.call(OURS, "GetItem", TableName="orders", Key=key) == {}
    assert scene.refused(OURS, "GetItem", TableName="other", Key=key).kind == "ResourceNotFoundException"


def test_routers_are_told_again_of_a_table_that_memds_has_missed(monkeypatch):
    seen, deliver = set(), Router._map_changed

    def lose_the_first(router, sender, version, responder):
        if (router, version) in seen:
            deliver(router, sender, version, responder)
        seen.add((router, version))

    monkeypatch.setattr(Router, "_map_changed", lose_the_first)
    scene = Scene()
    scene.make(OURS, table("first"))
    scene.sim.network.cut([f"memds-{az}" for az in "abc"], [f"autoadmin-{az}" for az in "abc"])
    scene.make(OURS, table("orders"))
    assert scene.refused(OURS, "GetItem", TableName="orders", Key={"pk": {"S": "k"}}).status == 503
