"""A copy that cannot lose what the players remove must not let the drill pass."""

import errno
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pytest

from blackstart.errors import PlatformError
from chaos.drills.handover import DiskWiper

REMOVAL = {"Type": "volume", "Actor": {"ID": "copy_data"}}


@pytest.fixture
def sandbox():
    return Mock(id="copy", storage=Mock(disks={"data": ""}))


def test_a_disk_that_cannot_be_made_is_an_error(sandbox):
    sandbox.new_disk.side_effect = OSError(errno.ENOSPC, "No space left on device")
    with ThreadPoolExecutor(1) as disk_maker, pytest.raises(OSError, match="No space"):
        DiskWiper(sandbox, disk_maker).follow([REMOVAL])


def test_events_that_end_early_are_an_error(sandbox):
    with ThreadPoolExecutor(1) as disk_maker, pytest.raises(PlatformError, match="would keep its data"):
        DiskWiper(sandbox, disk_maker).follow([REMOVAL])
    sandbox.use_disk.assert_called_once_with("data", sandbox.new_disk.return_value)
