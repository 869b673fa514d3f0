"""A recovery never guesses: it brings back the latest state, or refuses and names the gap."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from blackstart.errors import InputError
from cluster.admin import recovery
from cluster.admin.recovery import CONTROL, REFUSE, STORAGE
from cluster.core import archive
from cluster.explore import recovering
from cluster.explore.recovering import (
    ArchiveDisk,
    Inspection,
    begin,
    finish,
    generation_of,
    inspect,
    inventory,
    lose,
)
from cluster.node.archive import holes
from cluster.node.inventory import NothingArchived
from tests.helpers.backups import ArchivedScene
from tests.helpers.database import SimDatabase
from tests.sim.test_recovery import ARCHIVED_S, RATE, archive_an_image, rest, rows, used

pytestmark = pytest.mark.long


def recover(db: SimDatabase) -> None:
    """Lose all disks and recover, up to the first gap if there is one."""
    lose(db, STORAGE, CONTROL)
    begin(db, inspect(db).found, STORAGE, CONTROL, generation=generation_of(db) + 1)
    finish(db)


def write(db: SimDatabase, seconds: float = 14) -> None:
    db.rate = RATE
    db.sim.run_for(seconds)
    rest(db)


def recovered_and_used(seed: int) -> tuple[SimDatabase, dict[bytes, bytes], dict[bytes, bytes]]:
    """A database in its second generation, with the items that it was restored with and those that it has now."""
    db = used(seed, partitions=2)
    restored = rows(db)
    recover(db)
    write(db)
    latest = rows(db)
    assert latest != restored
    return db, restored, latest


def objects(db: Any, part: str = "") -> list[str]:
    return sorted(name for name in ArchiveDisk(db).log.list() if part in name)


def remove(db: Any, names: list[str]) -> None:
    assert names
    for name in names:
        recovering.damage(db, name, "remove")


@contextmanager
def damaged(db: SimDatabase, name: str, how: str) -> Iterator[None]:
    log = ArchiveDisk(db).log
    intact = log.read_small(name)
    assert intact
    recovering.damage(db, name, how)
    yield
    log.write_small(name, intact)


def refusal(seen: Inspection) -> str:
    try:
        recovery.check("bs000001", seen.standing, seen.found, gaps=REFUSE)
    except InputError as error:
        return str(error)
    return ""


def plan(seen: Inspection) -> tuple[Any, ...]:
    """All that a recovery is told."""
    return seen.found.catalog_rows, seen.found.sources(past_gaps=False)


@pytest.mark.parametrize("image_is_last", [False, True])
def test_each_object_in_turn_is_damaged_or_missing(image_is_last: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archive, "IMAGE_PART_BYTES", 1000)
    monkeypatch.setattr(holes, "IMAGE_ROWS", 2)
    db, _, _ = recovered_and_used(1)
    with db.sim:
        recover(db)
        write(db)
        archive_an_image(db)
        write(db, 0 if image_is_last else 22)
        latest = rows(db)
        lose(db, STORAGE, CONTROL)
        intact = inspect(db)
        assert not refusal(intact)
        needed = set(objects(db, "/g3-system/"))
        for one in intact.found.found:
            for step in one.remains.steps:
                needed.update(objects(db, archive.object_name(one.place, step.first, "")))
        assert len(objects(db, ".image-")) > 1

        for name in objects(db):
            for how in ("flip", "truncate", "remove"):
                with damaged(db, name, how):
                    seen = inspect(db)
                if name in needed:
                    assert name.split("/")[-2] in refusal(seen), (how, name)
                else:
                    assert (refusal(seen), plan(seen)) == ("", plan(intact)), (how, name)

        recover(db)
        assert rows(db) == latest


@pytest.mark.parametrize("gone", ["/g2-system/", "/g2-"])
def test_a_whole_generation_that_is_missing_is_a_gap(gone: str) -> None:
    db, restored, _ = recovered_and_used(2)
    with db.sim:
        lose(db, STORAGE, CONTROL)
        remove(db, objects(db, gone))
        assert "the catalog g2-system from position 1 on: it is not in the archive" in refusal(inspect(db))
        # Without the controller's record, only the tables' chains show that there was such a generation.
        assert bool(inventory(db).lost()) == (gone == "/g2-system/")
        recover(db)
        assert rows(db) == restored
        db.sim.run_for(ARCHIVED_S)
        lose(db, STORAGE, CONTROL)
        assert not refusal(inspect(db))  # a gap that was accepted is not reported again


def test_a_catalog_that_ends_while_a_table_is_restored_does_not_hide_its_later_writes(monkeypatch) -> None:
    db = used(3, partitions=2)
    with db.sim:
        monkeypatch.setattr(archive, "SEGMENT_SLOTS", 1)
        recover(db)
        db.sim.run_for(3)
        monkeypatch.undo()
        write(db)
        latest = rows(db)
        lose(db, STORAGE, CONTROL)
        while not any(b'"RESTORING"' in row for _, row in inventory(db).catalog_rows):
            remove(db, objects(db, "/g2-system/")[-2:])
        assert not refusal(inspect(db))
        recover(db)
        assert rows(db) == latest


def test_a_partition_with_a_gap_in_its_restore_comes_back_as_it_was_restored() -> None:
    db, restored, latest = recovered_and_used(4)
    with db.sim:
        lose(db, STORAGE, CONTROL)
        place = inventory(db).found[0].place
        recovering.damage(db, archive.object_name(place, 1, "log"), "flip")
        assert f"load {place.group} from position 1 on" in refusal(inspect(db))
        recover(db)
        old = {key: row for key, row in restored.items() if place.holds(key)}
        assert old
        assert rows(db) == old | {key: row for key, row in latest.items() if not place.holds(key)}


@pytest.mark.parametrize(("chain", "witness"), [("/load/", STORAGE), ("/g2-system/", CONTROL)])
def test_a_last_segment_that_left_no_trace_is_missed_by_a_node_that_survives(chain: str, witness: str) -> None:
    db, _, _ = recovered_and_used(5)
    with db.sim:
        *_, log, manifest = objects(db, chain)
        remove(db, [log, manifest])
        group = log.split("/")[-2]
        holders = db.by_group().get(group)
        survivor = holders[0].host.name if witness == STORAGE else recovering.of_role(db, CONTROL)[0]
        db.power_off([name for name in recovering.of_role(db, STORAGE, CONTROL) if name != survivor])
        assert f"{group} from position {archive.first_of(log)}" in refusal(inspect(db))


def test_a_last_segment_that_left_no_trace_and_no_witness_shows_only_in_the_recovery_point() -> None:
    db = used(6, partitions=1)
    with db.sim:
        lose(db, STORAGE, CONTROL)
        (before,) = recovery.ends(inspect(db).found, past_gaps=False)
        remove(db, objects(db, "/load/")[-2:])
        seen = inspect(db)
        (after,) = recovery.ends(seen.found, past_gaps=False)
        assert not refusal(seen)
        assert after["upto"] < before["upto"]


def test_the_source_of_an_unarchived_restore_must_reach_as_far_as_it_did() -> None:
    db = used(7, partitions=1)
    with db.sim:
        recover(db)
        db.sim.run_for(ARCHIVED_S)
        lose(db, STORAGE, CONTROL)
        remove(db, objects(db, "/load/g2-"))
        assert not refusal(inspect(db))
        *_, log, manifest = objects(db, "/load/")
        remove(db, [log, manifest])
        assert f"from position {archive.first_of(log)} to" in refusal(inspect(db))


def test_a_table_that_the_archived_catalog_does_not_know_is_a_gap() -> None:
    scene = ArchivedScene().make(1)
    with scene.sim:
        scene.sim.run_for(ARCHIVED_S)
        known = objects(scene, "/system/")
        scene.restore("later", scene.moment())
        scene.sim.run_for(ARCHIVED_S)
        lose(scene, STORAGE, CONTROL)
        remove(scene, objects(scene, "/system/")[len(known) :])
        assert "it was made after the last archived catalog" in refusal(inspect(scene))


def test_damage_to_the_only_catalog_is_named() -> None:
    db = used(8, partitions=1)
    with db.sim:
        lose(db, STORAGE, CONTROL)
        remove(db, objects(db, "/system/")[:1])
        with pytest.raises(NothingArchived, match="system: it is gone"):
            inspect(db)


def test_a_group_that_serves_with_a_log_replica_is_not_lost() -> None:
    db = used(5, partitions=1)
    with db.sim:
        (leader,) = db.leaders()
        first, second = (member.node for member in leader.group.config.voters if member.node != leader.host.name)
        db.rate = RATE
        db.power_off([first])
        db.until(lambda: any(member.log_only for member in leader.group.config.voters), 20)
        db.sim.run_for(3)
        db.power_off([second])
        db.sim.run_for(6)
        assert db.leaders()
        assert "is not lost" in refusal(inspect(db))
