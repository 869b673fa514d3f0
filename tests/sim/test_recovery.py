"""All disks are gone, and the region comes back from its archive."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

import pytest

from cluster.core import archive
from cluster.core.archive import ChainOwner
from cluster.core.items import image_body
from cluster.core.paxos.messages import DATA, Entry
from cluster.core.remains import Lost
from cluster.core.side import TXN
from cluster.core.transactions import LEDGER, unpack_pending
from cluster.explore.recovering import (
    CONTROL,
    STORAGE,
    ArchiveDisk,
    RecoverableCluster,
    begin,
    finish,
    inventory,
    lose,
    of_role,
    progress,
    seed,
)
from cluster.gameday.plants import DIRECTORY, load_plant
from cluster.node.archive import holes
from cluster.node.archive.archiver import Archiver
from cluster.node.config import Limits
from cluster.node.inventory import FoundGroup
from cluster.node.metrics import NodeMetrics
from cluster.node.replicas import payload, term
from cluster.node.rpc import RpcError
from cluster.node.storage.restore import Restorer
from cluster.sim.deploy import peers
from cluster.sim.invariants import Invariants
from cluster.sim.objects import ROLE, SimObjects
from cluster.sim.simulation import NodeBug
from cluster.world import ObjectFailed
from tests.helpers.database import Install, SimDatabase
from tests.helpers.indexed import IndexedDatabase
from tests.sim.test_transactions import KEYS, Scene, add, put

pytestmark = pytest.mark.long

RATE = 12.0
ARCHIVED_S = 14.0
"""By then all is archived that was written before: a segment's span, and some."""


def used(number: int, kind: type[SimDatabase] = SimDatabase, **more: Any) -> Any:
    """A database with an archive that was used for a while, and rested until all of that was archived."""
    db = kind(number, nodes=peers(archive=True), **more)
    db.rate = RATE
    db.sim.run_for(14)
    rest(db)
    return db


def rest(db: SimDatabase) -> None:
    db.settle()
    db.sim.run_for(ARCHIVED_S)


def rows(db: SimDatabase) -> dict[bytes, bytes]:
    """Every item of the table, from the leaders."""
    found: dict[bytes, bytes] = {}
    for replica in db.leaders():
        found |= {key: row for key, row in db.sim.run(replica.rows_all()) if key >= b"\0" * 16 + b"\x81"}
    return found


def forget(db: RecoverableCluster, place: ChainOwner, first: int) -> None:
    """A segment is gone from the archive."""
    log = db.sim.nodes[ROLE].disk.memory.log
    for suffix in ("log", "manifest"):
        log.remove(archive.object_name(place, first, suffix))


@pytest.mark.parametrize("lost", [(STORAGE, CONTROL), (STORAGE,)])
def test_everything_that_was_archived_is_there_again_and_the_table_serves(lost: tuple[str, ...]) -> None:
    db = used(1)
    with db.sim:
        before = rows(db)
        assert before
        lose(db, *lost)
        found = inventory(db)
        assert not found.lost()
        assert {one.table for one in found.found} == {"load"}
        lose(db, CONTROL)
        begin(db, found, STORAGE, CONTROL)
        finish(db)
        assert rows(db) == before
        db.rate = RATE
        db.sim.run_for(8)
        assert all(check.result == "ok" for check in db.finish())


def test_the_last_writes_are_archived_although_the_clocks_were_set_back() -> None:
    db = SimDatabase(1, nodes=peers(archive=True))
    with db.sim:
        db.rate = RATE
        db.sim.run_for(2)
        for node in db.sim.nodes.values():
            node.clock.jump_wall(-3600)
        rest(db)
        assert {one.group: one.remains.last for one in inventory(db).found} == {
            leader.spec.group: leader.applied for leader in db.leaders()
        }


def test_a_lost_control_plane_finds_its_storage_again_and_leaves_it_alone() -> None:
    db = used(2)
    with db.sim:
        lose(db, CONTROL)
        db.rate = RATE
        db.sim.run_for(5)  # routers know their way, and writes go on
        begin(db, inventory(db), CONTROL)
        finish(db)
        db.sim.run_for(10)
        assert not db.sim.count("replica-destroyed")
        assert not db.sim.count("replacement-began")
        assert all(check.result == "ok" for check in db.finish())
        db.power_off(["storage-a1"])
        db.power_on(["storage-a1"], wipe=True)  # it goes on to replace what is lost
        db.until(lambda: db.sim.count("replacement-done") > 0 and db.whole(), 120)


def test_a_control_plane_without_a_single_disk_founds_no_second_one() -> None:
    db = SimDatabase(10, nodes=peers(archive=True))
    with db.sim:
        db.rate = RATE
        db.sim.run_for(ARCHIVED_S)
        founded = db.sim.count("system-group-founded")
        lose(db, CONTROL)
        db.power_on(of_role(db, CONTROL), wipe=True)
        db.sim.run_for(15)
        assert db.sim.count("system-group-founded") == founded
        assert db.sim.count("control-plane-lost") == 1
        assert db.sim.call(of_role(db, CONTROL)[0], "status")["awaits_recovery"]
        assert not db.sim.count("replica-destroyed")


def test_a_catalog_that_lacks_a_living_table_is_refused() -> None:
    db = used(3)
    with db.sim:
        found = inventory(db)
        older = [row for row in found.catalog_rows if not row[0].startswith((b"table/", b"group/"))]
        lose(db, CONTROL)
        with pytest.raises(RpcError, match="unknown-groups"):
            begin(db, found._replace(catalog_rows=older), CONTROL)
        seed(db, found, None)
        finish(db)
        assert not db.sim.count("replica-destroyed")


def test_disks_of_before_are_refused_when_they_come_back() -> None:
    db = used(4)
    with db.sim:
        lose(db, STORAGE, CONTROL)
        disk = db.sim.nodes["storage-a1"].disk
        old = disk.memory
        begin(db, inventory(db), STORAGE, CONTROL)
        finish(db)
        db.power_off(["storage-a1"])
        disk.memory = old
        db.sim.restart("storage-a1")
        with pytest.raises(NodeBug, match="belongs to node storage-a1 of cluster bs000004, not to"):
            db.sim.run_for(1)


@pytest.mark.slow
def test_indexes_are_what_their_table_says_although_they_were_archived_apart() -> None:
    db: IndexedDatabase = used(5, IndexedDatabase)
    with db.sim:
        db.rate = 40
        db.sim.run_for(6)  # the disks go in the middle of it
        lose(db, STORAGE, CONTROL)
        begin(db, inventory(db), STORAGE, CONTROL)
        db.rate = 0.0
        finish(db)
        names = {entry["IndexName"] for entry in db.described()["GlobalSecondaryIndexes"]}
        assert names == {"by-g", "by-h"}
        db.until(lambda: all((db.index(name) or {})["IndexStatus"] == "ACTIVE" for name in names), 60)
        db.rate = 40
        db.sim.run_for(3)
        judged = db.judge()
        assert (judged.result, judged.looked_at > 60) == ("ok", True), judged


# --- what is missing ---


def with_hole(number: int) -> tuple[SimDatabase, FoundGroup, dict[bytes, bytes]]:
    """A database whose disks are gone, and one of whose groups lacks a segment in the middle; what it held."""
    db: SimDatabase = used(number)
    db.rate = 1.0
    db.sim.run_for(4)
    rest(db)
    held = rows(db)
    lose(db, STORAGE, CONTROL)
    chain = inventory(db).found[0]
    assert len(chain.remains.steps) >= 3
    forget(db, chain.place, chain.remains.steps[1].first)
    return db, chain, held


def test_a_hole_is_named_and_nothing_behind_it_is_taken_unless_asked_for() -> None:
    db, chain, held = with_hole(6)
    with db.sim:
        steps, found = chain.remains.steps, inventory(db)
        assert [(table, group, gap[:2]) for table, group, gap in found.lost()] == [
            ("load", chain.group, (steps[1].first, steps[1].last))
        ]
        assert found.sources(past_gaps=False)[chain.group].upto == steps[0].last
        begin(db, found, STORAGE, CONTROL)
        finish(db)
        before_hole = rows(db)
        lose(db, STORAGE, CONTROL)
        # The old archive is as it was: whoever finds that too little can begin again from there.
        begin(db, found, STORAGE, CONTROL, past_gaps=True, generation=3)
        finish(db)
        beyond = rows(db)
        assert before_hole != beyond != held
        assert beyond.keys() >= {key for key in held if not chain.place.holds(key)}


def with_late_hole(number: int, install: Install | None = None) -> tuple[SimDatabase, FoundGroup, dict[bytes, bytes]]:
    """A segment goes after the archive was looked at, and before it is restored from."""
    db: SimDatabase = used(number, install=install)
    held = rows(db)
    lose(db, STORAGE, CONTROL)
    found = inventory(db)
    chain = found.found[0]
    forget(db, chain.place, chain.remains.steps[0].first)
    begin(db, found, STORAGE, CONTROL)
    db.sim.run_for(15)
    return db, chain, held


def silently_incomplete(db: SimDatabase, held: dict[bytes, bytes]) -> bool:
    """Whether a table serves that lacks what it held, and nobody says so."""
    told = progress(db)
    said = any(group["problem"] for group in told["groups"])
    return told["tables"]["load"] == "ACTIVE" and not said and rows(db) != held


def test_a_hole_of_which_nobody_was_told_stops_the_restore() -> None:
    db, chain, held = with_late_hole(7)
    with db.sim:
        assert not silently_incomplete(db, held)
        told = progress(db)
        (stopped,) = [group for group in told["groups"] if not group["done"]]
        assert f"the archive of {chain.group} lacks positions from position 1" in stopped["problem"]
        assert told["tables"]["load"] == "RESTORING"


def test_a_recovery_that_skips_a_hole_in_silence_is_caught() -> None:
    db, _, held = with_late_hole(7, load_plant("skip-hole", DIRECTORY).module.install)
    with db.sim:
        assert silently_incomplete(db, held)


# --- one disaster after the other ---


def test_a_recovery_that_loses_its_disks_again_begins_once_more() -> None:
    db = used(8)
    with db.sim:
        before = rows(db)
        lose(db, STORAGE, CONTROL)
        begin(db, inventory(db), STORAGE, CONTROL)
        finish(db)
        lose(db, STORAGE, CONTROL)  # before anything of the new generation is archived
        found = inventory(db)
        assert found.generation == 1
        begin(db, found, STORAGE, CONTROL, generation=3)
        finish(db)
        assert rows(db) == before
        db.succeeded.clear()
        db.rate = RATE
        db.sim.run_for(3)
        assert db.succeeded.total() > 3 * RATE  # MemDS and routers live on, and take this map for newer than the last
        rest(db)
        before = rows(db)
        lose(db, STORAGE, CONTROL)  # now it is archived
        found = inventory(db)
        assert found.generation == 3
        begin(db, found, STORAGE, CONTROL, generation=4)
        finish(db)
        assert rows(db) == before


@pytest.mark.parametrize("archived", [0, 2])
def test_disks_that_go_again_before_what_came_back_is_archived_cost_nothing(archived: int) -> None:
    """The catalog says that the table is whole, of whose second archive there is hardly anything."""
    db = used(11)
    with db.sim:
        before = rows(db)
        lose(db, STORAGE, CONTROL)
        begin(db, inventory(db), STORAGE, CONTROL)
        finish(db)
        db.sim.run_for(ARCHIVED_S)
        lose(db, STORAGE, CONTROL)
        whole = inventory(db)
        for chain in whole.found:
            assert chain.place.group.startswith("g2-")
            end_at(db, chain, archived)
        found = inventory(db)
        assert (found.generation, found.lost()) == (2, [])
        begin(db, found, STORAGE, CONTROL, generation=3)
        finish(db)
        assert rows(db) == before


def test_a_partition_of_which_nothing_is_archived_is_named() -> None:
    db = used(12)
    with db.sim:
        lose(db, STORAGE, CONTROL)
        chain = inventory(db).found[1]
        end_at(db, chain, 0)
        assert inventory(db).lost() == [("load", chain.group, Lost(1, 0, "nothing of it is archived", 0, 0))]


def test_leaders_that_die_while_they_restore_are_followed_by_others() -> None:
    db = used(9)
    with db.sim:
        before = rows(db)
        lose(db, STORAGE, CONTROL)
        begin(db, inventory(db), STORAGE, CONTROL)
        db.until(lambda: bool(db.leaders()), 20)
        db.power_off(db.zone("a"))
        db.sim.run_for(3)
        db.power_on(db.zone("a"))
        finish(db)
        assert rows(db) == before


# --- transactions ---


class Held(NamedTuple):
    """An item that a group held for a transaction."""

    chain: FoundGroup
    slot: int
    """Where it was prepared."""
    key: str
    value: int
    """What the item became."""


def transfers(number: int) -> tuple[Scene, Held]:
    """Transactions over several groups, then the disks are gone; an item that the last one changed."""
    scene = Scene(number, nodes=peers(archive=True))
    for value in range(1, 5):
        scene.write(*(put(key, value) for key in KEYS))
        scene.sim.run_for(0.3)
    scene.sim.run_for(ARCHIVED_S)
    lose(scene, STORAGE, CONTROL)
    # What the lost disks promised binds nobody any more, but what was decided still counts.
    decisions, scene.watch = scene.watch.decisions, Invariants(scene.sim)
    scene.watch.decisions = decisions
    found = []
    for one in inventory(scene).found:
        for entry in log_of(scene, one) if one.table == "accounts" else ():
            for key, row in payload.decode(entry.payload).writes if entry.kind == DATA else ():
                if key.startswith(TXN) and row is not None:
                    item = json.loads(image_body(unpack_pending(row).image or b""))
                    found.append(Held(one, entry.slot, item["pk"]["S"], int(item["v"]["N"])))
    return scene, max(found, key=lambda one: one.value)


def log_of(scene: RecoverableCluster, chain: FoundGroup) -> list[Entry]:
    stored = scene.sim.nodes[ROLE].disk.memory.log
    names = [archive.object_name(chain.place, step.first, "log") for step in chain.remains.steps]
    return [entry for name in names for entry in archive.decode(stored.read_small(name) or b"")]


def end_at(scene: RecoverableCluster, chain: FoundGroup, slot: int) -> None:
    """As if the archive had only come so far when the disks went."""
    entries = log_of(scene, chain)[:slot]
    for step in chain.remains.steps:
        forget(scene, chain.place, step.first)
    if not entries:
        return
    ended_ms = chain.remains.steps[-1].ended_ms
    manifest, data = archive.seal(chain.place, archive.ORIGIN, entries, ended_ms, ended_ms)
    stored = scene.sim.nodes[ROLE].disk.memory.log
    stored.write_small(archive.object_name(chain.place, 1, "log"), data)
    stored.write_small(archive.manifest_name(chain.place, 1), archive.encode_manifest(manifest))


def test_a_transaction_in_progress_is_finished_where_it_was_carried_out() -> None:
    scene, held = transfers(1)
    with scene.sim:
        end_at(scene, held.chain, held.slot)
        found = inventory(scene)
        (cut,) = [one for one in found.found if one.group == held.chain.group]
        assert len(cut.carried) == 1
        begin(scene, found, STORAGE, CONTROL)
        finish(scene)
        assert scene.get(held.key) == held.value
        assert not scene.held()


def test_a_transaction_of_which_a_part_is_lost_is_named() -> None:
    scene, held = transfers(2)
    with scene.sim:
        assert not inventory(scene).torn
        end_at(scene, held.chain, held.slot - 1)
        found = inventory(scene)
        (torn,) = found.torn
        assert [part.table for part in torn.missing] == ["accounts"]
        assert all(held.chain.place.holds(key) for part in torn.missing for key in part.keys)
        begin(scene, found, STORAGE, CONTROL)
        finish(scene)
        assert scene.get(held.key) == held.value - 1
        assert not scene.held()


def archive_an_image(db: SimDatabase) -> None:
    """Take unarchived log from all replicas of one group, so that its chain goes on with an image."""
    db.rate = RATE
    db.sim.run_for(3)
    db.settle()
    for replica in db.by_group()[db.leaders()[0].spec.group]:
        replica.group.trim(replica.applied - 1)
    db.sim.run_until(lambda: db.sim.count("archive-restarted") == 1)


def with_an_image_of_many_parts(monkeypatch: pytest.MonkeyPatch) -> SimDatabase:
    monkeypatch.setattr(archive, "IMAGE_PART_BYTES", 500)
    monkeypatch.setattr(holes, "IMAGE_ROWS", 2)
    db = SimDatabase(1, partitions=1, nodes=peers(archive=True))
    archive_an_image(db)
    rest(db)
    return db


def test_the_inventory_checks_each_part_of_an_image_before_it_fetches_the_next(monkeypatch: pytest.MonkeyPatch) -> None:
    db, get, checksum, steps = with_an_image_of_many_parts(monkeypatch), ArchiveDisk.get, archive.sha256_of, []
    monkeypatch.setattr("cluster.node.inventory.AT_ONCE", 1)
    monkeypatch.setattr(ArchiveDisk, "get", lambda disk, name: steps.append(name) or get(disk, name))
    monkeypatch.setattr(archive, "sha256_of", lambda data: steps.append("check") or checksum(data))
    with db.sim:
        (found,) = inventory(db).found
    (image,) = (step for step in found.remains.steps if step.kind == archive.IMAGE)
    first, second, *_ = (archive.object_name(found.place, image.first, part.suffix) for part in image.parts)
    assert (first, "check", second) in zip(steps, steps[1:], steps[2:], strict=False)


def test_an_image_is_restored_part_by_part(monkeypatch: pytest.MonkeyPatch) -> None:
    db = with_an_image_of_many_parts(monkeypatch)
    with db.sim:
        held, sizes, write = rows(db), [], Restorer._write
        monkeypatch.setattr(Restorer, "_write", lambda *given: sizes.append(len(given[2])) or write(*given))
        lose(db, STORAGE, CONTROL)
        begin(db, inventory(db), STORAGE, CONTROL)
        finish(db)
        assert rows(db) == held
        assert 0 < max(sizes) < len(held) / 2


def test_a_table_that_was_never_written_is_not_taken_for_lost() -> None:
    db = SimDatabase(1, nodes=peers(archive=True))
    db.sim.run_for(ARCHIVED_S)
    found = inventory(db)
    assert found.found
    assert found.lost() == []


def test_a_restore_does_not_outrun_the_archive(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archive, "SEGMENT_BYTES", 500)
    monkeypatch.setattr(term, "UNARCHIVED_BYTES_MAX", 2500)
    db, put, ahead = used(3, partitions=1, limits=Limits(tail_step_bytes=500)), Archiver._put, []

    async def slowly(archiver: Archiver, lane: Any, *given: Any) -> None:
        await archiver._world.sleep(0.2)
        if lane.replica.spec.table:
            ahead.append(lane.replica.log.retention.bytes_after(lane.tip.last))
        await put(archiver, lane, *given)

    with db.sim:
        held = rows(db)
        monkeypatch.setattr(Archiver, "_put", slowly)
        lose(db, STORAGE, CONTROL)
        begin(db, inventory(db), STORAGE, CONTROL)
        finish(db)
        assert rows(db) == held
        assert 2500 <= max(ahead) < 4000


def test_a_full_archive_does_not_stop_a_recovery_and_catches_up_later(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archive, "SEGMENT_BYTES", 500)
    monkeypatch.setattr(term, "UNARCHIVED_BYTES_MAX", 2500)
    db = used(3, partitions=1, limits=Limits(tail_step_bytes=500))

    async def refuse(store: SimObjects, name: str, data: bytes) -> None:
        raise ObjectFailed("no space left")

    def troubles() -> set[str]:
        return {db.sim.call(node, "status")["archive_trouble"] for node in of_role(db, STORAGE)} - {""}

    def metric() -> float:
        families = [family for node in of_role(db, STORAGE) for family in NodeMetrics(db.nodes[node]).families()]
        return max(family.samples[0].value for family in families if family.name == "blackstart_archive_in_trouble")

    def recover(generation: int) -> None:
        lose(db, STORAGE, CONTROL)
        begin(db, inventory(db), STORAGE, CONTROL, generation=generation)
        finish(db)

    with db.sim:
        held = rows(db)
        with monkeypatch.context() as full:
            full.setattr(SimObjects, "put", refuse)
            recover(2)
            assert (rows(db), troubles(), metric()) == (held, {"no space left"}, 1)
        rest(db)
        assert (troubles(), metric(), inventory(db).generation, inventory(db).lost()) == (set(), 0, 2, [])
        recover(3)
        assert rows(db) == held


@pytest.mark.parametrize(
    ("keys", "cut", "is_refused"),
    [
        (KEYS, (), False),
        (KEYS[:1], (), False),
        (KEYS, ("accounts", LEDGER), False),
        (KEYS, ("accounts",), True),
        (KEYS[:1], ("accounts",), True),
        (KEYS, (LEDGER,), True),
        (KEYS[:1], (LEDGER,), True),
    ],
)
def test_a_repeated_transaction_has_its_effect_once_or_is_refused(
    keys: list[str], cut: tuple[str, ...], is_refused: bool
) -> None:
    """The archives of the tables in ``cut`` end before the transaction."""
    scene = Scene(1, nodes=peers(archive=True))
    with scene.sim:
        scene.write(*(put(key, 0) for key in KEYS))
        scene.sim.run_for(1)
        before = {replica.spec.group: replica.applied for replica in scene.replicas() if replica.serving}
        request = {"TransactItems": [add(key, 1) for key in keys], "ClientRequestToken": "once"}
        scene.call("TransactWriteItems", request)
        scene.sim.run_for(ARCHIVED_S)
        lose(scene, STORAGE, CONTROL)
        scene.watch = Invariants(scene.sim)  # what the lost disks promised and decided binds nobody
        scene.watch.decisions.recorded = scene.watch.decisions.let_go = lambda *_: ""
        for one in inventory(scene).found:
            if one.table in cut:
                end_at(scene, one, before[one.group])
        begin(scene, inventory(scene), STORAGE, CONTROL)
        finish(scene)

        if is_refused:
            assert "send what is missing with a new" in str(scene.refused("TransactWriteItems", request))
        else:
            scene.call("TransactWriteItems", request)
        assert {scene.get(key) for key in keys} == {0 if cut == ("accounts",) else 1}
        scene.call("TransactWriteItems", request | {"ClientRequestToken": "anew"})
