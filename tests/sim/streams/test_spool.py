"""While the archive is away, unarchived log waits in files of its own, up to a share of the disk."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from cluster.node.archive.lane import ArchiveLane
from cluster.node.archive.reader import ChainReader
from cluster.node.archive.spool import Spool
from cluster.store.memory import DISK_BYTES
from loadgen.streams.consumer import CallRefused
from tests.sim.streams.test_streams import QUICK, Streamed
from tests.sim.test_archiving import agree, place_of

pytestmark = pytest.mark.long

STORAGE = ["storage-a1", "storage-b1", "storage-c1"]


def outage(share: float) -> Streamed:
    db = Streamed(archive=msgspec.structs.replace(QUICK, hold_bytes=3000, spool_share=share))
    db.write_for(1)
    db.sim.partition(["archive"])
    db.write_for(8)
    return db


def spools(db: Streamed) -> list[Any]:
    return [db.nodes[name].role.archiver.spool for name in STORAGE]


def test_it_is_not_in_memory_and_reaches_the_archive_after_a_power_cut_and_rot() -> None:
    db = outage(0.5)
    (leader,) = db.leaders()
    assert leader.applied - leader.group.first_slot < leader.applied / 3
    db.power_off(STORAGE)
    for at, name in enumerate(STORAGE[:2], start=1):
        log = db.sim.nodes[name].disk.memory.log
        log.write_small([file for file in log.list() if file.startswith("spool")][at], b"rot")
    db.power_on(STORAGE)
    db.sim.heal_network()
    db.settle()
    assert [copy.bridged for copy in agree(db).values()] == [[]]
    db.until(lambda: not any(spool.bytes for spool in spools(db)), 20)
    db.follow()
    assert db.judge().result == "ok"


def test_a_consumer_that_is_behind_reads_it_while_the_archive_is_away() -> None:
    db = outage(0.5)
    iterator = db.iterator("LATEST")
    db.write_for(4)
    assert db.page(iterator)


def test_beyond_its_share_there_is_a_hole() -> None:
    db = outage(10_000 / DISK_BYTES)
    assert all(0 < spool.bytes <= 10_000 for spool in spools(db))
    db.sim.heal_network()
    db.sim.run_until(lambda: db.sim.count("archive-restarted") > 0, 60)
    with pytest.raises(CallRefused, match="were lost"):
        db.everything()


def test_log_that_is_spooled_while_the_spool_is_read_is_not_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    db = outage(0.5)
    (leader,) = db.leaders()
    archiver, group = db.nodes[leader.host.name].role.archiver, leader.group
    lane = ArchiveLane(leader, ChainReader(None, place_of(db, group.name), None), span_ms=60_000)
    lane.move(archiver._lanes[group.name].tip)
    lane.cutter.next = leader.applied  # the segment reaches into the log
    read, in_log = archiver.spool.read, group.decided(archiver.spool.last(group.name) + 1, leader.applied - 1)
    assert in_log

    async def overtaken(*arguments: Any) -> Any:
        monkeypatch.undo()
        found = await read(*arguments)
        await archiver.spool.keep(group.name, in_log)
        group.trim(in_log[-1].slot)
        return found

    monkeypatch.setattr(archiver.spool, "read", overtaken)
    asked = leader.host.world.spawn(archiver._at_hand(lane), "at-hand")
    db.sim.run_until(asked.done, 5)
    assert asked.result()


def test_it_gives_way_on_a_disk_that_fills_up() -> None:
    db = outage(0.5)
    db.sim.nodes[STORAGE[0]].disk.memory.fill(DISK_BYTES // 6)
    db.sim.run_for(6)
    assert [spool.bytes > 0 for spool in spools(db)] == [False, True, True]


def test_log_that_leaves_the_tail_while_the_spool_is_written_is_not_dropped(monkeypatch: pytest.MonkeyPatch) -> None:
    keep = Spool.keep

    async def slowly(spool: Spool, group: str, entries: Any) -> None:
        await spool._world.sleep(2)
        await keep(spool, group, entries)

    monkeypatch.setattr(Spool, "keep", slowly)
    db = Streamed(archive=msgspec.structs.replace(QUICK, hold_bytes=0, spool_share=0.5))
    db.sim.partition(["archive"])
    db.write_for(12)
    assert all(spool.bytes for spool in spools(db))
    assert db.sim.count("archive-limit") == 0
