"""A replica that lost its log before it was in: explored clusters in which that is brought about, not waited for."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from cluster.core.paxos.configuration import AddLearner, Configuration, Member
from cluster.core.shape import SHAPE
from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults
from cluster.explore.play import ScenarioOutcome, play
from cluster.explore.scenario import Action, Scenario
from cluster.node.control.catalog import SYSTEM_GROUP, GroupRecord, Placed
from cluster.node.control.repair import Repair
from cluster.node.control.tables import TableWork
from cluster.node.process import Node
from cluster.node.replicas.codec import Parcel, ReplicaSpec
from cluster.node.replicas.groups import GroupServices
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.payload import encode
from cluster.node.replicas.replica import Replica
from cluster.node.replicas.stand_ins import StandIns
from cluster.node.rpc import Responder, RpcError
from cluster.node.storage.node import StorageNode
from cluster.store.content import Content
from tests.helpers.database import SimDatabase

VICTIM = "storage-c1"
FIRST_SUCCESSOR = 4


def rot(at: float) -> Action:
    options = {"place": "log", "mode": "bit-flip", "count": 1, "then": "restart", "seed": 7}
    return Action("bit-rot", at, 0.2, [VICTIM], options)


def played(*method: Action, safety_s: float) -> tuple[ScenarioOutcome, list[dict[str, Any]]]:
    """A cluster in which the victim is alone in its zone, so that successors of its replica live there too."""
    events: list[dict[str, Any]] = []

    def ended(cluster: ExploredCluster, faults: ExploredFaults) -> None:
        events.extend(cluster.sim.events)

    scenario = Scenario(seed=3, storage=4, clients=2, rate=40.0, keys=12, safety_s=safety_s, method=list(method))
    return play(scenario, on_end=ended), events


def named(events: list[dict[str, Any]], name: str) -> list[dict[str, Any]]:
    return [event for event in events if event["event"] == name]


def test_a_successor_that_lost_its_log_before_it_was_in_is_not_made_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """Seed 1252: it was created a second time under its id, and voted without a memory of what it had promised."""
    caught_up = GroupServices._caught_up

    def patient(self: GroupServices, replica: Replica, learner: int) -> bool:
        return learner > FIRST_SUCCESSOR and caught_up(self, replica, learner)

    monkeypatch.setattr(GroupServices, "_caught_up", patient)
    outcome, events = played(rot(1.0), rot(9.0), safety_s=11.0)
    assert outcome.finding is None, outcome.finding
    assert [e["replica"] for e in named(events, "replica-quarantined")] == [3, FIRST_SUCCESSOR]
    assert [e["voter"] for e in named(events, "replacement-given-up")] == [False]
    assert [e["replica"] for e in named(events, "replica-created") if e["learner"]] == [FIRST_SUCCESSOR, 5]


def test_a_successor_that_votes_already_when_it_is_given_up_is_replaced(monkeypatch: pytest.MonkeyPatch) -> None:
    """The change went through, and the control plane did not hear of it: there is no learner to drop any more."""
    swap = GroupServices._swap

    async def unheard(self: GroupServices, sender: str, params: tuple[str, Member, int]) -> bool:
        done = await swap(self, sender, params)
        if params[1].replica == FIRST_SUCCESSOR:
            raise RpcError("not-yet", "the answer was lost")
        return done

    monkeypatch.setattr(GroupServices, "_swap", unheard)
    outcome, events = played(rot(1.0), rot(9.0), safety_s=11.0)
    assert outcome.finding is None, outcome.finding
    assert [e["voter"] for e in named(events, "replacement-given-up")] == [True]
    assert [e["replica"] for e in named(events, "replacement-done")] == [5]
    assert [e["replica"] for e in named(events, "replica-created") if e["learner"]] == [FIRST_SUCCESSOR, 5]


def test_a_node_does_not_make_a_replica_again_whose_votes_it_lost() -> None:
    refused: list[str] = []

    def restarted(cluster: ExploredCluster, faults: ExploredFaults) -> None:
        host = next(host for host in cluster.hosts() if host.name == VICTIM)
        (group,) = host._lost_votes
        current = host.replicas.pop(group)  # as if it were not replaced yet
        for replica in (3, 2):
            with pytest.raises(RpcError) as refusal:
                host.create(ReplicaSpec(group, "t", b"", b"", replica, None)).send(None)
            refused.append(refusal.value.code)
        with pytest.raises(RpcError) as refusal:
            host.create(ReplicaSpec(group, "t", b"", b"", 9, current.group.config)).send(None)
        refused.append(refusal.value.code)
        host.replicas[group] = current

    play(Scenario(seed=3, storage=4, clients=1, rate=10.0, safety_s=3.0, method=[rot(1.0)]), on_end=restarted)
    assert refused == ["lost-votes"] * 3


def test_a_table_of_which_a_replica_is_lost_while_it_is_made_is_placed_again(monkeypatch: pytest.MonkeyPatch) -> None:
    elect = TableWork._elect
    hosts: dict[str, ReplicaHost] = {}
    lost: list[str] = []

    def noted(node: Node) -> None:
        if isinstance(node.role, StorageNode):
            hosts[node.config.name] = node.role.host

    async def lose_one_first(self: TableWork, group: GroupRecord) -> bool:
        if "." in group.group:
            return await elect(self, group)
        if not lost:
            replica = group.members[0]
            lost.append(group.group)
            await hosts[replica.node].destroy(group.group, replica.replica)
            hosts[replica.node]._lost_votes[group.group] = replica.replica
        return False

    monkeypatch.setattr(TableWork, "_elect", lose_one_first)
    database = SimDatabase(3, noted, partitions=1)  # its table is ACTIVE
    assert database.sim.count("create-refused") >= 1
    assert database.sim.count("table-placed-again") == 1


def test_a_learner_that_misses_the_beginning_is_told_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """Seed 1287: its node, on a new disk, knew nobody, answered no heartbeat, and was taken for dead for ever."""
    on_parcels = ReplicaHost._on_parcels
    deaf_until: list[float] = []

    def deaf(self: ReplicaHost, sender: str, parcels: list[Parcel], responder: Responder) -> None:
        replica = self.replicas.get(SYSTEM_GROUP)
        if replica is not None and replica.spec.replica == FIRST_SUCCESSOR:
            if not deaf_until:
                deaf_until.append(self.world.now() + 3.0)  # two leases
            if self.world.now() < deaf_until[0]:
                return
        on_parcels(self, sender, parcels, responder)

    monkeypatch.setattr(ReplicaHost, "_on_parcels", deaf)
    lost = Action("power-off", 1.0, 0.1, ["autoadmin-c"], {"wipe": True})
    outcome = play(Scenario(seed=3, admins=3, clients=1, rate=10.0, safety_s=3.0, method=[lost]))
    assert outcome.finding is None, outcome.finding
    assert outcome.seen["events"]["replacement-done"] == 1


def test_a_learner_left_behind_does_not_keep_the_next_successor_out(monkeypatch: pytest.MonkeyPatch) -> None:
    """A call to swap can outlive the decision to give up, and bring its learner in again."""
    caught_up, drop = GroupServices._caught_up, GroupServices._drop_learner

    def patient(self: GroupServices, replica: Replica, learner: int) -> bool:
        return learner > FIRST_SUCCESSOR and caught_up(self, replica, learner)

    async def outlived(self: GroupServices, sender: str, params: tuple[str, int]) -> bool:
        replica = self._leading(params[0])
        member = replica.group.config.find(params[1])
        out = await drop(self, sender, params)
        assert member is not None
        self._propose(replica, AddLearner(member))
        return out

    monkeypatch.setattr(GroupServices, "_caught_up", patient)
    monkeypatch.setattr(GroupServices, "_drop_learner", outlived)
    outcome, events = played(rot(1.0), rot(9.0), safety_s=11.0)
    assert outcome.finding is None, outcome.finding
    assert [e["replica"] for e in named(events, "replacement-done")] == [5]


def test_the_system_group_is_founded_without_a_node_that_lost_its_votes_in_it(monkeypatch: pytest.MonkeyPatch) -> None:
    start = ReplicaHost.start

    async def started(self: ReplicaHost) -> None:
        await start(self)
        if self.name == "autoadmin-b":
            self._lost_votes[SYSTEM_GROUP] = 2

    monkeypatch.setattr(ReplicaHost, "start", started)
    outcome = play(Scenario(seed=3, admins=3, clients=1, rate=10.0, safety_s=1.0))
    assert outcome.finding is None, outcome.finding
    assert outcome.seen["events"]["replacement-done"] == 1


def test_lost_votes_are_not_forgotten_with_the_damaged_log(monkeypatch: pytest.MonkeyPatch) -> None:
    """The node starts once more when its log does not tell of the damage any more."""
    lost: list[list[int]] = []

    def ended(cluster: ExploredCluster, faults: ExploredFaults) -> None:
        lost.extend(list(host._lost_votes.values()) for host in cluster.hosts() if host.name == VICTIM)

    method = [rot(1.0), Action("power-off", 12.0, 0.2, [VICTIM], {"unsynced": "lose"})]
    scenario = Scenario(seed=3, storage=4, clients=1, rate=10.0, safety_s=13.0, method=method)
    play(scenario, on_end=ended)
    monkeypatch.setattr("cluster.store.lost_votes.remember", lambda directory, found: found)
    play(scenario, on_end=ended)
    assert lost == [[3], []]


def test_a_log_replica_may_move_to_the_node_of_a_learner_that_is_lost() -> None:
    """On four nodes there is no other, and where it stands it may be in the way of a replacement."""
    members = [Member(n, f"storage-{rack}", rack[0], rack) for n, rack in enumerate(("a1", "b1", "c1", "a2"), 1)]
    host = Mock(**{"world.now.return_value": 0.0})
    host.config.of_role.return_value = [SimpleNamespace(name=m.node, az=m.zone, rack=m.rack) for m in members]
    replica = Mock(missing=[], **{"group.config": Configuration(tuple(members[:3]), learners=(members[3],))})
    assert StandIns(host)._free(replica, {1, 2}) == {}
    replica.missing = [members[3]]
    assert [peer.name for peer in StandIns(host)._free(replica, {1, 2})["a"]] == ["storage-a2"]


def test_a_leader_that_learns_of_its_indexes_from_a_snapshot_says_so_at_once() -> None:
    """Else the sender of index changes would begin after its first writes."""
    told: list[Replica] = []

    def ended(cluster: ExploredCluster, faults: ExploredFaults) -> None:
        leader = next(r for host in cluster.hosts() for r in host.replicas.values() if r.leading and r.shape)
        row, leader.shape = encode(leader.shape), None
        leader.host.on_change[:] = [told.append]
        for _ in range(2):
            leader.learned(leader.applied + 1, {SHAPE: row})

    play(Scenario(seed=3, indexed=True, clients=1, rate=10.0, safety_s=1.0), on_end=ended)
    assert len(told) == 1


def test_a_leader_that_is_taken_for_lost_hands_over_before_its_node_replaces_it(monkeypatch) -> None:
    accused: list[str] = []

    def mistaken(self: Repair, group: GroupRecord, member: Placed) -> bool:
        table = self._state.acting().tables.get(group.table)
        if accused or not table or table.status != "ACTIVE" or self._state.fleet.leader_of(group.group) != member.node:
            return False
        accused.append(member.node)
        return True

    monkeypatch.setattr(Repair, "_given_up", mistaken)
    monkeypatch.setattr(Repair, "_is_whole", lambda self, catalog: False)
    outcome = play(Scenario(seed=3, storage=3, clients=1, rate=10.0, safety_s=4.0))
    assert outcome.finding is None, outcome.finding
    assert outcome.seen["events"]["replacement-done"] == 1


def test_a_node_whose_clock_was_set_back_is_taken_back_after_it_lost_its_disk() -> None:
    """A new disk counts the node's lives from the wall clock, here from below what its peers remember."""
    back = Action("clock-skew", 0.5, 0.0, ["storage-a1"], {"stays": True, "by": 600, "direction": "back"})
    lost = Action("power-off", 1.0, 0.1, ["storage-a1"], {"wipe": True})
    ended: list[bool] = []

    def supported(cluster, faults) -> None:
        host = cluster.host("storage-a1")
        ended.extend(host.liveness.granted(peer, host.world.now()) is not None for peer in ("storage-b1", "storage-c1"))

    outcome = play(Scenario(seed=3, clients=1, rate=10.0, safety_s=3.0, method=[back, lost]), on_end=supported)
    assert outcome.finding is None, outcome.finding
    assert ended == [True, True]


def test_a_replica_of_which_the_log_has_lost_every_record_is_not_created_again():
    db = SimDatabase(3, partitions=1)
    leader = db.leaders()[0]
    name = leader.host.name
    db.sim.run_for(3)  # until the end of the log is marked
    db.sim.crash(name)
    for file, content in db.sim.nodes[name].disk.memory.log.contents.items():
        if file.endswith(".log"):
            content.replace(b"")
    db.sim.restart(name)
    db.sim.run_for(0.5)
    with pytest.raises(RpcError, match="lost-votes"):
        db.sim.run(db.host(name).create(leader.spec))


def test_the_voters_of_a_group_count_for_a_spare_zone_while_its_nodes_are_down():
    with ExploredCluster(Scenario(seed=3, storage=6, admins=3, clients=1, partitions=1)) as cluster:
        cluster.deploy()
        assert cluster.can_spare("b")
        for name in ("storage-a1", "storage-a2"):
            cluster.sim.crash(name)
        cluster.sim.run_until(lambda: not cluster.can_spare("b"), 10)
        for name in [name for name in cluster.sim.running() if name.startswith("storage")]:
            cluster.sim.crash(name)
        assert not cluster.can_spare("b")


@pytest.mark.parametrize("crashes", [False, True])
def test_the_founder_joins_a_system_group_that_began_without_it_unless_it_has_forgotten(crashes):
    def lose_the_last_answer():
        sim = cluster.sim
        sim.run_until(lambda: sim.count("ready", node="autoadmin-c") and cluster.host("autoadmin-c").replicas, 5)
        sim.partition(["autoadmin-a"], ["autoadmin-b", "autoadmin-c"])
        sim.run_until(lambda: sim.count("leader-elected"), 5)
        assert not cluster.host("autoadmin-a").replicas
        assert cluster.can_spare("b"), "only a crash excuses the missing replica"
        if crashes:
            sim.crash("autoadmin-a")
            sim.restart("autoadmin-a")
        sim.heal_network()

    with ExploredCluster(Scenario(seed=3, storage=3, admins=3, clients=1, partitions=1)) as cluster:
        cluster.deploy(lose_the_last_answer)
        cluster.sim.run_for(1)
        assert bool(cluster.host("autoadmin-a").replicas) == cluster.can_spare("b") == (not crashes)
        cluster.sim.run_until(lambda: cluster.can_spare("b"), 20, every_s=0.1)


def test_a_synced_batch_stays_durable_for_the_invariants_when_its_file_rots():
    content = Content()
    content.write(0, b"batch")
    content.sync(1)
    content.replace(b"ba")
    assert content.synced_end == 5


def test_a_leader_is_elected_although_a_round_trip_outlasts_the_first_pre_vote():
    off = Action("power-off", 0.5, 0.1, ["leader"])
    outcome = play(Scenario(seed=3, clients=1, rate=4.0, delay_s=0.1, safety_s=1.0, method=[off]))
    assert outcome.finding is None, outcome.finding
