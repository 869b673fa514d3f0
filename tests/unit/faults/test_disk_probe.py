"""The probe that confirms disk faults, on a real file system."""

import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from errno import ENOMEM, ENOSPC, EROFS
from unittest.mock import patch

import pytest

from chaos.machines.agent.hostops import make_disks, release_disks, wait_unmounted
from chaos.machines.agent.targetops.disks import limit_loop, loop_status, while_mounted, write_and_sync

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


def test_work_on_one_disk_does_not_keep_a_stopped_containers_disk_busy(device, tmp_path):
    engine = tmp_path / "engine"
    volume = engine / "volume"
    volume.mkdir(parents=True)
    (other,) = make_disks([{"image": f"{tmp_path}/other.img", "size": 32 << 20, "owner": [0, 0]}]).values()
    (tmp_path / "work").mkdir()
    has_begun, may_end = threading.Event(), threading.Event()

    def work():
        has_begun.set()
        may_end.wait(30)

    subprocess.run(["mount", "--bind", "--make-shared", engine, engine], check=True)  # as Docker does with its root
    with ThreadPoolExecutor(1) as pool:
        try:
            subprocess.run(["mount", other, volume], check=True)
            working = pool.submit(while_mounted, device, str(tmp_path / "work"), work)
            assert has_begun.wait(30)
            subprocess.run(["umount", volume], check=True)
            wait_unmounted([other])
        finally:
            may_end.set()
            subprocess.run(["umount", "--lazy", engine], check=True)
    working.result()


@pytest.mark.parametrize(
    ("errors", "result"),
    [([ENOMEM, EROFS], "EROFS"), ([ENOSPC, ENOMEM, EROFS], "EROFS"), ([ENOMEM, ENOMEM, ENOMEM], "ENOMEM")],
)
def test_a_failing_disk_is_not_taken_for_a_lack_of_memory(tmp_path, errors, result):
    """The errors are made up, since the real ones depend on which blocks are cached."""
    with patch("os.open", side_effect=[OSError(number, "") for number in errors]):
        assert write_and_sync(str(tmp_path)) == result
