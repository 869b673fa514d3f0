"""The probe that confirms disk faults, on a real file system."""

import os
from contextlib import suppress

import pytest

from cluster.runtime.hostops import make_disks, release_disks
from cluster.runtime.victimops.disks import limit_loop, loop_status, while_mounted, write_and_sync

pytestmark = [pytest.mark.root, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]


@pytest.fixture
def device(tmp_path):
    yield from make_disks([{"image": f"{tmp_path}/disk.img", "size": 32 << 20, "owner": [0, 0]}]).values()
    release_disks(str(tmp_path))


def test_a_failing_disk_is_not_taken_for_a_full_one(device, tmp_path):
    def probe():
        limit_loop(device, loop_status(device)["file"], 4096)
        return {write_and_sync(str(tmp_path)) for _ in range(3)}

    assert while_mounted(device, str(tmp_path), probe) <= {"EIO", "EROFS"}


def test_a_full_disk_is_not_taken_for_a_failing_one(device, tmp_path):
    def probe():
        with suppress(OSError), (tmp_path / "filler").open("wb", buffering=0) as filler:
            while filler.write(bytes(4096)):
                pass
        return write_and_sync(str(tmp_path))

    assert while_mounted(device, str(tmp_path), probe) == "ENOSPC"


def test_a_failing_disk_is_not_taken_for_a_lack_of_memory(device, tmp_path):
    def probe():
        for number in range(64):  # until the next inode is the first of a block, which is then not cached
            (file := tmp_path / str(number)).touch()
            if file.stat().st_ino == 32:
                break
        with open(device, "rb") as disk:
            os.posix_fadvise(disk.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        limit_loop(device, loop_status(device)["file"], 4096)
        return write_and_sync(str(tmp_path))

    assert while_mounted(device, str(tmp_path), probe) in ("EIO", "EROFS")
