"""The probe that confirms disk faults, on a real file system."""

import os
from contextlib import suppress
from errno import ENOMEM, ENOSPC, EROFS
from unittest.mock import patch

import pytest

from chaos.machines.agent.hostops import make_disks, release_disks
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


@pytest.mark.parametrize(
    ("errors", "result"),
    [([ENOMEM, EROFS], "EROFS"), ([ENOSPC, ENOMEM, EROFS], "EROFS"), ([ENOMEM, ENOMEM, ENOMEM], "ENOMEM")],
)
def test_a_failing_disk_is_not_taken_for_a_lack_of_memory(tmp_path, errors, result):
    """The errors are made up, since the real ones depend on which blocks are cached."""
    with patch("os.open", side_effect=[OSError(number, "") for number in errors]):
        assert write_and_sync(str(tmp_path)) == result
