"""Log replicas in a whole cluster: every write is on three disks again while the zone is still dark."""

from __future__ import annotations

import msgspec
import pytest

from cluster.core.paxos.configuration import Configuration, Member
from cluster.core.paxos.messages import Snapshot
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.replicas.stand_ins import MAKE_TIMEOUTS_S
from tests.helpers.database import zone_of
from tests.sim.test_cluster import Scene


def groups(scene: Scene) -> dict[str, Configuration]:
    """The members of each group, as its leader knows them."""
    found = {}
    for node in scene.nodes.values():
        host = getattr(node.role, "host", None)
        if host is not None and not node.world.life.over:  # type: ignore[attr-defined]
            found.update({name: r.group.config for name, r in host.replicas.items() if r.serving})
    return found


def kinds(scene: Scene) -> set[tuple[int, int]]:
    """How many storage replicas and log replicas vote, over all groups; nothing while a group has no leader."""
    found = groups(scene).values()
    if len(found) < 5:
        return set()
    return {(sum(not m.log_only for m in c.voting()), sum(m.log_only for m in c.voting())) for c in found}


STOOD_IN, WHOLE = {(2, 2)}, {(3, 0)}


@pytest.fixture(scope="module")
def dark() -> Scene:
    """A cluster with load whose zone b has just lost its power, and in which others have taken its place."""
    scene = Scene(11)
    assert scene.load(1, 0) == 0
    began = scene.sim.now
    scene.power_off(zone_of(scene.configs, "b"))
    scene.load(1, 1000)
    scene.sim.run_until(lambda: kinds(scene) == STOOD_IN, limit_s=4)
    assert scene.sim.now - began < 3.0, "three durable copies within 3 s of the power cut"
    return scene


def test_any_one_more_may_fail_and_all_is_well_once_everybody_is_back(dark: Scene) -> None:
    scene = dark
    scene.power_off(["storage-a1"])
    scene.load(4, 2000)
    assert scene.load(2, 3000) == 0, "writes go on with a zone dark and a node of another one lost"
    scene.power_on([*zone_of(scene.configs, "b"), "storage-a1"])
    scene.sim.run_until(lambda: kinds(scene) == WHOLE, limit_s=15)
    assert scene.load(1, 4000) == 0
    assert scene.lost() == []
    scene.sim.run_for(5)
    left = {name: len(node.role.host.log_replicas) for name, node in scene.nodes.items() if name.startswith("storage")}  # type: ignore[attr-defined]
    assert set(left.values()) == {0}, "those that nobody needs any more are gone"


def test_a_node_that_answers_late_is_asked_again() -> None:
    """Without the log replica in its zone, a failure in the other one would stop every write."""
    scene = Scene(13)
    assert scene.load(1, 0) == 0
    asked: list[str] = []
    for name in ("storage-a1", "storage-a2"):
        answer_late(scene.nodes[name].role.host, asked)  # type: ignore[attr-defined]
    scene.power_off(zone_of(scene.configs, "b"))
    scene.sim.run_until(lambda: kinds(scene) == STOOD_IN, limit_s=4)
    assert asked


def answer_late(host: ReplicaHost, asked: list[str]) -> None:
    """The first request for each log replica is answered when nobody waits for it any more."""
    make = host.log_replicas._on_make

    async def late(sender: str, plan: tuple[str, str, int, Snapshot]) -> bool:
        first = plan[0] not in asked
        asked.append(plan[0])
        if first:
            await host.world.sleep(sum(MAKE_TIMEOUTS_S) + 0.1)
        return await make(sender, plan)

    host.rpc.register_async("stand-in", late, tuple[str, str, int, Snapshot])


def test_they_outlive_a_power_cut_of_the_whole_region() -> None:
    """Votes of a log replica are as durable as any."""
    scene = Scene(12)
    scene.load(1, 0)
    zone = zone_of(scene.configs, "b")
    scene.power_off(zone)
    scene.sim.run_until(lambda: kinds(scene) == STOOD_IN, limit_s=4)
    scene.load(1, 1000)
    rest = [c.name for c in scene.configs if c.role != "client" and c.name not in zone]
    scene.power_off(rest)
    scene.sim.run_for(1)
    scene.power_on(rest)
    scene.sim.run_until(lambda: len(groups(scene)) == 5, limit_s=10)
    assert scene.lost() == []
    scene.power_on(zone)
    scene.sim.run_until(lambda: kinds(scene) == WHOLE, limit_s=15)
    assert scene.lost() == []


def test_one_makes_way_for_a_storage_replica_that_is_to_vote_on_its_node() -> None:
    """The control plane does not know where log replicas are, and may choose that node for a successor."""
    scene = Scene(14)
    scene.load(1, 0)
    name, config = next((name, config) for name, config in sorted(groups(scene).items()) if name.endswith("-001"))
    leader = next(r for r in replicas_of(scene, name) if r.serving)
    lost, leaving = [member for member in config.voters if member.node != leader.host.name]
    # Alone, or the control plane would clear away a replica that it did not ask for.
    scene.power_off([lost.node, "autoadmin-a", "autoadmin-b", "autoadmin-c"])
    scene.sim.run_until(lambda: any(m.log_only for m in leader.group.config.voters), limit_s=6)
    standing = next(m for m in leader.group.config.voters if m.log_only)
    successor = Member(9, standing.node, standing.zone, standing.rack)
    host = scene.nodes[standing.node].role.host  # type: ignore[attr-defined]
    scene.sim.run(host.create(msgspec.structs.replace(leader.spec, replica=successor.replica, initial=None)))
    assert scene.sim.call(leader.host.name, "swap", (name, successor, leaving.replica), 10)
    voters = leader.group.config.voters
    assert {m.replica for m in voters if not m.log_only} == {leader.spec.replica, successor.replica}
    assert {m.stands_for for m in voters if m.log_only} == {lost.replica}


def replicas_of(scene: Scene, group: str) -> list[Replica]:
    hosts = [getattr(node.role, "host", None) for node in scene.nodes.values()]
    return [host.replicas[group] for host in hosts if host is not None and group in host.replicas]
