"""What clients stored outlives the process of an embedded cluster, however that ended."""

from __future__ import annotations

import asyncio
import errno
import os
import threading
from dataclasses import replace
from pathlib import Path

import pytest

from blackstart.errors import InputError
from chaos.machines import state_dir
from cluster.embedded.kept import KeptFiles, Syncs
from cluster.runtime import embedded
from cluster.serve.kept import Kept
from cluster.store.memory import MemoryDisk
from cluster.topology import load
from cluster.world import DiskFailed
from tests.helpers.stores import run


def disk_at(path, syncs=None):
    syncs = syncs or Syncs()
    return MemoryDisk(log_copies=KeptFiles(path / "log", syncs), page_copies=KeptFiles(path / "pages", syncs))


def test_what_was_synced_is_there_again_and_nothing_else(tmp_path):
    disk = disk_at(tmp_path)
    log = disk.log.create("0001")
    log.append(b"promised", zeros=3)
    run(log.sync())
    log.append(b"not yet")
    page = disk.pages.open("tree-new", create=True)
    page.write(5, b"page")
    page.sync()
    page.truncate(7)
    page.sync()
    disk.pages.rename("tree-new", "tree")
    disk.log.write_small("label", b"first")
    disk.log.write_small("label", b"second")
    disk.log.create("0002")
    disk.log.remove("0002")

    again = disk_at(tmp_path)
    assert again.log.list() == ["0001", "label"]
    assert again.log.open("0001").read_all() == b"promised\0\0\0"
    assert again.log.read_small("label") == b"second"
    assert again.pages.list() == ["tree"]
    assert again.pages.open("tree", create=False).read(0, 100) == b"\0\0\0\0\0pa"


def test_a_simulated_power_cut_takes_the_same_bytes_from_the_copy(tmp_path):
    disk = disk_at(tmp_path)
    page = disk.pages.open("tree", create=True)
    page.write(0, b"old")
    page.sync()
    page.write(0, b"new")
    disk.crash()
    assert disk_at(tmp_path).pages.open("tree", create=False).read(0, 10) == b"old"


def test_objects_of_the_archive_are_kept(tmp_path):
    disk_at(tmp_path).log.write_small("cluster/table/group/1.log", b"segment")
    assert disk_at(tmp_path).log.read_small("cluster/table/group/1.log") == b"segment"


def path_of(descriptor):
    return Path(f"/proc/self/fd/{descriptor}").readlink()


def test_a_new_object_gets_its_name_when_it_is_whole_and_every_directory_is_synced(tmp_path, monkeypatch):
    disk, synced, target = disk_at(tmp_path), [], tmp_path / "log" / "table" / "1.log"
    for call in ("fsync", "fdatasync"):
        monkeypatch.setattr(os, call, lambda descriptor: synced.append((path_of(descriptor).name, target.exists())))
    disk.log.write_small("table/1.log", b"segment")
    assert synced == [("log", False), ("1.log.aside", False), ("table", True)]


def test_logs_are_synced_side_by_side_and_a_failure_is_its_own_node_s(tmp_path, monkeypatch):
    syncs, together = Syncs(), threading.Barrier(3, timeout=10)
    disks = [disk_at(tmp_path / name, syncs) for name in "abc"]
    logs = [disk.log.create("0001") for disk in disks]

    def sync(descriptor):
        together.wait()
        if path_of(descriptor).is_relative_to(tmp_path / "b"):
            raise OSError(errno.EIO, "Input/output error")

    async def all_at_once():
        return await asyncio.gather(*(log.sync() for log in logs), return_exceptions=True)

    for disk, log in zip(disks, logs, strict=True):
        disk.sync_time = lambda: asyncio.sleep(0)
        log.append(b"promised")
    monkeypatch.setattr(os, "fdatasync", sync)
    assert [isinstance(outcome, DiskFailed) for outcome in asyncio.run(all_at_once())] == [False, True, False]


def test_what_a_simulated_sync_loses_is_not_in_the_copy(tmp_path):
    disk = disk_at(tmp_path)
    log = disk.log.create("0001")
    log.append(b"lost")
    disk.fail_one_sync = True
    with pytest.raises(DiskFailed):
        run(log.sync())
    assert disk_at(tmp_path).log.open("0001").read_all() == b""


@pytest.fixture
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return tmp_path


def test_a_directory_keeps_its_cluster_and_its_keys(home):
    kept = Kept(home / "data")
    lean = load("lean")
    assert kept.known(lean) is None
    first = embedded.create(lean)
    kept.keep(first)
    known = kept.known(lean)  # as after a kill: the old record is still there
    assert (known.id, known.key, known.access_key) == (first.id, first.key, first.access_key)
    assert embedded.create(lean, cluster_id=known.id, settled=known.keys).secret_key == first.secret_key
    with pytest.raises(InputError, match="has a cluster with the topology lean"):
        kept.known(load("small"))


def test_a_directory_opens_after_a_start_that_was_cut_short(home):
    (home / "data").mkdir()
    (home / "data" / ".0123456789abcdef.new").touch()
    kept, lean = Kept(home / "data"), load("lean")
    first = embedded.create(lean)
    kept.keep(first)
    first.remove()
    (state_dir.clusters() / first.id).mkdir()
    assert embedded.create(lean, cluster_id=kept.known(lean).id).id == first.id


def test_two_processes_do_not_share_a_directory(home):
    kept = Kept(home / "data")
    with pytest.raises(InputError, match="is in use by another"):
        Kept(home / "data")
    assert kept.disks.parent == home / "data"


def test_files_of_something_else_are_left_alone(home):
    (home / "data").mkdir()
    (home / "data" / "thesis.txt").write_text("years of work")
    with pytest.raises(InputError, match="contains unrelated files"):
        Kept(home / "data")


def test_the_figures_of_capacity_may_change_and_other_differences_are_named(home):
    kept, capped = Kept(home / "data"), load("capped")
    kept.keep(embedded.create(capped))
    tuned = replace(capped, capacity=replace(capped.capacity, threshold=0.5))
    assert kept.known(tuned).grown(tuned).limits.threshold == 0.5
    for name, value in (("region", "local-9"), ("capacity", None)):
        with pytest.raises(InputError, match=f"differs in {name}\n"):
            kept.known(replace(tuned, **{name: value}))
