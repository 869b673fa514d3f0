"""The archive and the scrub under simulation: segments as every replica has them, outages, holes, heals."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec
import pytest

from cluster.core import archive
from cluster.core.archive import ChainOwner, Manifest
from cluster.gameday.checks import archive_agrees
from cluster.gameday.evidence.scrub import ARCHIVED_WAIT_S, PlacedGroup, ScrubTarget, scrub_one
from cluster.gameday.simulated.scrub import SimCalls, SimReader
from cluster.node.archive.reader import read_manifests
from cluster.node.archive.reference import Reference
from cluster.node.config import Limits, ScrubConfig
from cluster.node.replicas.codec import ReplicaSpec
from cluster.sim.deploy import ARCHIVE, peers
from cluster.sim.objects import SimObjects
from cluster.world import ObjectFailed
from reports.rundir import Scrub
from tests.helpers.database import SimDatabase

RATE = 12.0


def archived(seed: int, **more: Any) -> SimDatabase:
    return SimDatabase(seed, nodes=peers(archive=True), **more)


def objects(db: SimDatabase) -> dict[str, bytes]:
    contents = db.sim.nodes["archive"].disk.memory.log.contents
    return {name: bytes(contents[name].data) for name in sorted(contents)}


def place_of(db: SimDatabase, group: str) -> ChainOwner:
    for name in db.sim.running():
        for replica in db.replicas(name):
            if replica.spec.group == group:
                spec = replica.spec
                return ChainOwner(db.configs[0].cluster, spec.table, group, spec.start, spec.end)
    raise LookupError(group)


def manifests(db: SimDatabase, group: str) -> list[Manifest]:
    prefix = place_of(db, group).prefix + "/"
    found = [(n, d) for n, d in objects(db).items() if n.startswith(prefix) and n.endswith(".manifest")]
    read, damaged = read_manifests(found)  # type: ignore[arg-type]
    assert not damaged
    return read


def reference(db: SimDatabase, group: str, slot: int) -> Reference:
    place, stored = place_of(db, group), objects(db)
    made = Reference(place)
    for wanted in made.wanted(archive.plan_rebuild(place, manifests(db, group), slot)):
        made.take(wanted, stored.get(wanted.name))
    return made


def agree(db: SimDatabase, limit_s: float = 40.0) -> dict[str, Reference]:
    """A barrier in each group; once it is archived, the reference must be what every replica holds."""
    for _ in range(3):
        digests = db.digests()
        slots = {group: said[0]["slot"] for group, said in digests.items()}
        assert slots
        until(db, lambda: all(any(m.last >= s for m in manifests(db, g)) for g, s in slots.items()), limit_s)  # noqa: B023
        if all(any(m.last == s for m in manifests(db, g)) for g, s in slots.items()):
            break  # else an archive began anew beyond the barrier: another one
    made = {}
    for group, slot in slots.items():
        copy = made[group] = reference(db, group, slot)
        assert copy.problems == []
        assert {said["digest"] for said in digests[group]} == {copy.digest().digest}
    return made


def until(db: SimDatabase, condition: Callable[[], bool], limit_s: float) -> None:
    """Look twice a second: what is looked for takes longer to see than a step of the simulation."""
    for _ in range(int(2 * limit_s)):
        if condition():
            return
        db.sim.run_for(0.5)
    raise AssertionError(f"not within {limit_s} s")


def events(db: SimDatabase, name: str) -> list[dict[str, Any]]:
    return [event for event in db.sim.events if event["event"] == name]


def run_some(db: SimDatabase, seconds: float) -> None:
    db.rate = RATE
    db.sim.run_for(seconds)
    db.settle()


def leader_of(db: SimDatabase, group: str) -> str:
    return next(n for n in db.sim.running() for r in db.replicas(n) if r.spec.group == group and r.serving)


SMALL = Limits(tail_step_bytes=2000, tail_steps=2, checkpoint_s=0.7, checkpoint_log_bytes=3000)
"""Limits that seconds of light load reach."""


def test_a_copy_from_the_archive_is_what_replicas_hold() -> None:
    db = archived(1)
    with db.sim:
        run_some(db, 14)
        copies = agree(db)
        assert all(list(copy.rows) and copy.segments >= 2 for copy in copies.values())
        assert not events(db, "archive-refused")
        assert not events(db, "archive-disagrees")
        # The leader's replica uploads, and the others find that they would have said the same.
        for group in copies:
            uploaded = [e["node"] for e in events(db, "archived") if e["group"] == group]
            assert uploaded.count(leader_of(db, group)) >= len(uploaded) - 1
            tips = {db.nodes[n].role.status()["archived"].get(group) for n in members_of(db, group)}  # type: ignore[attr-defined]
            db.sim.run_for(3)
            assert tips == {manifests(db, group)[-1].last}


def members_of(db: SimDatabase, group: str) -> list[str]:
    return [n for n in db.sim.running() for r in db.replicas(n) if r.spec.group == group]


def test_the_cluster_goes_on_without_the_archive_and_catches_up() -> None:
    db = archived(2)
    with db.sim:
        run_some(db, 5)
        heal = db.sim.partition(["archive"])
        before = db.acknowledged()
        run_some(db, 16)
        assert db.acknowledged() - before > 16 * RATE * 3 * 0.3  # as many as ever: nobody waits for the archive
        assert events(db, "archive-away")
        heal()
        agree(db)
        # Whoever has stored a segment just before notices when its next one is whole, a span later.
        away = [event["seconds"] for event in events(db, "archive-back")]
        assert max(away) > 10
        assert min(away) > 16 - ARCHIVE.span_ms / 1000
        assert all(check.result == "ok" for check in db.finish())


def fail_for(group: str, operation: str, after_s: float, patch: pytest.MonkeyPatch) -> None:
    """Have one operation of the store fail for the objects of one group."""
    working = getattr(SimObjects, operation)

    async def failing(store: SimObjects, name: str, *data: bytes) -> Any:
        if f"/{group}" not in name:
            return await working(store, name, *data)
        await store._world.sleep(after_s)
        raise ObjectFailed(f"{operation} is denied")

    patch.setattr(SimObjects, operation, failing)


@pytest.mark.long
def test_a_scrub_does_not_wait_for_a_full_archive_and_says_why(monkeypatch: pytest.MonkeyPatch) -> None:
    db = archived(5, partitions=1)
    with db.sim:
        place = place_of(db, db.leaders()[0].spec.group)
        fail_for(place.group, "put", 0, monkeypatch)
        run_some(db, 30)
        roles, began_s = {config.name: config.role for config in db.configs}, db.sim.now
        target = ScrubTarget(place.cluster, roles, {}, SimReader(db.sim))
        part = PlacedGroup(place.group, place.table, 0, place.start, place.end)
        group = db.sim.run(scrub_one(SimCalls(db.sim), target, part))
        assert db.sim.now - began_s < ARCHIVED_WAIT_S / 4
    result = archive_agrees.check(Scrub(groups=[group], archived=True), expected=True)
    assert (result.result, "the archive cannot be written: put is denied" in result.why) == ("unknown", True)


def failing_groups(db: SimDatabase) -> set[str]:
    statuses = [db.sim.call(name, "status") for name in db.sim.running() if name.startswith("storage")]
    assert all(bool(status["archive_trouble"]) == bool(status["archive_failing"]) for status in statuses)
    return {group for status in statuses for group in status["archive_failing"]}


@pytest.mark.long
@pytest.mark.parametrize(("operation", "after_s"), [("get", 0), ("put", 0), ("list", 0), ("get", 8), ("put", 8)])
def test_a_store_that_fails_for_one_group_holds_up_no_other(
    operation: str, after_s: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    db = archived(5, partitions=4)
    with db.sim:
        bad, *others = sorted(leader.spec.group for leader in db.leaders())
        fail_for(bad, operation, after_s, monkeypatch)
        restarted = members_of(db, bad)  # a node lists a group's objects when it starts
        db.power_off(restarted)
        db.power_on(restarted)
        run_some(db, 35)  # each replica of the group holds up its node once, until its first timeout
        db.sim.run_for(14)
        ends = {leader.spec.group: leader.applied for leader in db.leaders()}
        assert [manifests(db, group)[-1].last for group in others] == [ends[group] for group in others]
        last_uploads = {event["group"]: event["lag_s"] for event in events(db, "archived")}
        assert max(last_uploads[group] for group in others) < ARCHIVE.span_ms / 1000 + 2.5
        assert failing_groups(db) == {bad}
        monkeypatch.undo()
        until(db, lambda: not failing_groups(db), 15)
        agree(db)


@pytest.mark.long
def test_an_image_that_the_store_keeps_refusing_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    db = archived(1, partitions=1)
    with db.sim:
        run_some(db, 3)
        (leader,) = db.leaders()
        fail_for(leader.spec.group, "put", 0, monkeypatch)
        for replica in db.by_group()[leader.spec.group]:
            replica.group.trim(replica.applied - 1)
        until(db, lambda: failing_groups(db) == {leader.spec.group}, 20)


@pytest.mark.slow
def test_whoever_has_the_log_after_all_goes_on_from_the_image_that_a_leader_began_with() -> None:
    db = archived(8)
    with db.sim:
        run_some(db, 14)
        groups = sorted({r.spec.group for n in db.sim.running() for r in db.replicas(n) if r.spec.table})
        for group in groups:
            node = db.nodes[leader_of(db, group)]
            archiver = node.role.archiver  # type: ignore[attr-defined]
            lane = archiver._lanes[group]
            begun = node.world.spawn(archiver.holes.restart(lane, lane.tip), "restart")
            db.sim.run_until(begun.done, 5)
        assert len(events(db, "archive-restarted")) == len(groups)
        run_some(db, 14)  # the others compare what follows
        gone = leader_of(db, groups[0])
        db.power_off([gone])
        db.rate = RATE
        db.sim.run_for(20)  # and upload it
        db.power_on([gone])
        db.settle()
        agree(db)
        assert not events(db, "archive-disagrees")
        assert {event["node"] for event in events(db, "archived") if event["group"] == groups[0]} > {gone}


@pytest.mark.slow
def test_segments_survive_leaders_that_die_and_an_archive_without_power() -> None:
    db = archived(3)
    with db.sim:
        db.rate = RATE
        for zone in "abc":
            db.sim.run_for(6)
            db.power_off(db.zone(zone))
            if zone == "b":
                db.sim.crash("archive")
            db.sim.run_for(4)
            db.power_on(db.zone(zone))
            if zone == "b":
                db.sim.restart("archive")
        db.sim.run_for(8)
        db.settle()
        agree(db)
        assert not events(db, "archive-disagrees")


@pytest.mark.slow
def test_log_is_kept_until_it_is_archived() -> None:
    db = archived(4, limits=SMALL)
    with db.sim:
        db.sim.partition(["archive"])
        run_some(db, 20)
        first = {r.log.first_slot for n in db.sim.running() for r in db.replicas(n) if r.spec.table}
        assert first == {1}
        db.sim.heal_network()
        agree(db)
        run_some(db, 10)
        firsts = [r.log.first_slot for n in db.sim.running() for r in db.replicas(n) if r.spec.table]
        assert min(firsts) > 1
        agree(db)


def test_followers_archive_what_their_leader_lacks_without_a_wait_for_each_segment() -> None:
    db = archived(6)
    with db.sim:
        heal = db.sim.partition(["archive"])
        run_some(db, 30)
        group = sorted(r.spec.group for n in db.sim.running() for r in db.replicas(n) if r.spec.table)[0]
        node = db.nodes[leader_of(db, group)]
        (replica,) = [r for r in db.replicas(node.config.name) if r.spec.group == group]
        replica.group.trim(replica.applied - 1)  # as one that was made of a snapshot
        assert replica.group.first_slot > 1
        heal()
        began = db.sim.now
        until(db, lambda: sum(1 for e in events(db, "archived") if e["group"] == group) >= 2, 20)
        uploaded = [e for e in events(db, "archived") if e["group"] == group]
        assert node.config.name not in {e["node"] for e in uploaded}
        assert db.sim.now - began < 9  # one wait, not two
        agree(db)
        assert not events(db, "archive-disagrees")


def test_beyond_the_limit_the_log_goes_and_the_hole_is_told() -> None:
    db = archived(5, limits=SMALL, archive=msgspec.structs.replace(ARCHIVE, hold_bytes=20_000))
    with db.sim:
        heal = db.sim.partition(["archive"])
        run_some(db, 40)
        assert events(db, "archive-limit")
        heal()
        db.sim.run_for(40)
        run_some(db, 5)
        copies = agree(db)
        told = [(event["group"], tuple(event["hole"])) for event in events(db, "archive-restarted")]
        assert {group for group, _ in told} == set(copies)
        for group, copy in copies.items():
            assert copy.bridged == [hole for of, hole in told if of == group]
            assert copy.bridged[0][0] == 1


def test_a_replica_made_of_a_snapshot_does_not_break_the_chain() -> None:
    db = archived(6, limits=SMALL)
    with db.sim:
        run_some(db, 20)
        victim = next(n for n in db.sim.running() if any(r.spec.table for r in db.replicas(n)))
        db.power_off([victim])
        db.power_on([victim], wipe=True)
        until(db, lambda: db.sim.count("replacement-done") >= 1 and db.whole(), 120)
        run_some(db, 15)
        for group in [r.spec.group for r in db.replicas(victim) if r.spec.table]:
            replica = next(r for r in db.replicas(victim) if r.spec.group == group)
            replica.campaign()
        run_some(db, 15)
        agree(db)
        assert not events(db, "archive-restarted")


def test_a_damaged_segment_is_found_by_the_second_agent_and_stored_again() -> None:
    db = archived(7)
    with db.sim:
        log = db.sim.nodes["archive"].disk.memory.log
        write = log.write_small
        spoilt: list[str] = []

        def spoil(name: str, data: bytes) -> None:
            if name.endswith(".log") and not spoilt:
                spoilt.append(name)
                data = data[:-1] + bytes([data[-1] ^ 1])
            write(name, data)

        log.write_small = spoil  # type: ignore[method-assign]
        run_some(db, 15)
        agree(db)
        assert [event["object"] for event in events(db, "archive-damage")] == spoilt
        assert [event["object"] for event in events(db, "archive-repaired")] == spoilt


def test_a_segment_that_vanished_is_stored_again_on_demand() -> None:
    db = archived(8)
    with db.sim:
        run_some(db, 15)
        group = next(iter(agree(db)))
        contents = db.sim.nodes["archive"].disk.memory.log.contents
        gone = archive.object_name(place_of(db, group), manifests(db, group)[0].first, "log")
        del contents[gone]
        slot = manifests(db, group)[-1].last
        assert reference(db, group, slot).damaged == [gone]
        assert db.sim.call(leader_of(db, group), "archive-mend", (group, 1)) == "rewritten"
        assert reference(db, group, slot).problems == []


def test_the_background_scrub_finds_locates_and_heals_a_replica() -> None:
    db = archived(9, scrub=ScrubConfig(bytes_per_s=1 << 20, every_s=5.0))
    with db.sim:
        run_some(db, 10)
        group = sorted(place_names(db))[0]
        victim = next(n for n in members_of(db, group) if n != leader_of(db, group))
        replica = next(r for r in db.replicas(victim) if r.spec.group == group)
        db.sim.run(replica.rows_all())
        key, value = replica.tree.scan()[-1]
        extra = key + b"extra"  # one that the load never writes
        replica.tree.apply(replica.tree.position, [(extra, value)])
        db.rate = RATE
        until(db, lambda: bool(events(db, "healed")), 40)
        db.settle()
        (damage,) = events(db, "replica-damage")
        assert (damage["node_damaged"], damage["group"], damage["key"]) == (victim, group, extra.hex())
        assert damage["detail"] == "extra"
        assert events(db, "healed")[0]["node_healed"] == victim
        agree(db)


def place_names(db: SimDatabase) -> list[str]:
    return sorted({r.spec.group for n in db.sim.running() for r in db.replicas(n) if r.spec.table})


def test_the_control_planes_group_is_archived_although_it_rests() -> None:
    db = archived(7)
    with db.sim:
        db.sim.run_for(16)
        leader = next(r for n in db.sim.running() for r in db.replicas(n) if r.spec.group == "system" and r.leading)
        place = ChainOwner(db.configs[0].cluster, "", "system", b"", b"")
        stored = objects(db)
        names = [name for name in stored if name.startswith(place.prefix + "/") and name.endswith(".manifest")]
        made, damaged = read_manifests([(name, stored[name]) for name in names])
        assert not damaged
        last = max(manifest.last for manifest in made)
        assert last == leader.applied  # although nothing came behind it
        copy = Reference(place)
        for wanted in copy.wanted(archive.plan_rebuild(place, made, last)):
            copy.take(wanted, stored.get(wanted.name))
        assert copy.problems == []
        assert dict(copy.rows) == dict(db.sim.run(leader.rows_all()))
        before = leader.applied
        db.sim.run_for(25)
        assert leader.applied == before  # and one entry is enough to say so


def test_the_image_of_a_split_group_is_at_its_split():
    """Its B-tree may be further, by a new leader's empty entry."""
    db = archived(5)
    parent = db.leaders()[0]
    db.sim.run_for(3)
    db.sim.crash("archive")
    admin = next(name for name in db.nodes if name.startswith("autoadmin") and db.sim.call(name, "status")["acting"])
    db.sim.call(admin, "split", {"group": parent.spec.group}, 10)
    db.sim.run_until(lambda: parent.split is not None, 10)
    parent.relinquish()
    replicas = db.by_group()[parent.spec.group]
    db.sim.run_until(lambda: all(replica.applied > parent.split.slot for replica in replicas), 10)
    for replica in replicas:
        db.sim.call(replica.host.name, "snapshot-open", parent.spec.group)
        replica.group.trim(parent.split.slot)
    db.sim.restart("archive")
    db.sim.run_until(lambda: db.sim.count("archive-restarted"), 40)
    assert db.sim.count("archive-restarted", hole=[1, parent.split.slot]) == 1


def test_idle_replicas_take_no_share_of_the_log_that_is_held_for_the_archive() -> None:
    db = archived(5, limits=SMALL, archive=msgspec.structs.replace(ARCHIVE, hold_bytes=20_000), partitions=1)
    with db.sim:
        host = db.leaders()[0].host
        db.sim.partition(["archive", "autoadmin-a", "autoadmin-b", "autoadmin-c"])  # which would remove the strays
        for number in range(20):
            host.world.spawn(host.create(ReplicaSpec(f"idle-{number}", "idle", b"", b"", 9, None)), "create")
        db.rate = 60
        db.sim.run_until(lambda: db.sim.count("archive-limit", node=host.name) > 0, 40)
        assert len(host.replicas) > 20
        assert {event["bytes"] for event in events(db, "archive-limit")} == {20_000}
