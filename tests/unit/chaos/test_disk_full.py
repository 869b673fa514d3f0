"""The fault disk-full, on a cluster that exists on paper: full is what the kernel says, and it can be undone."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from chaos.errors import PlatformError
from chaos.faults.base import FaultUnavailable, Spec
from chaos.faults.node.disk_full import DiskFull
from cluster.runtime import hostops
from cluster.runtime.host import HostError

DISK_BYTES = 200 << 20
OTHERS_BYTES = 9_000_000
ACCOUNT_BYTES = 50_000
"""What the file system itself still needs."""


class Host:
    """A disk that is counted and not filled. A request that is too large takes what there is, and fails, as on ext4."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.taken: dict[str, int] = {}

    def free(self) -> int:
        return DISK_BYTES - OTHERS_BYTES - sum(self.taken.get(str(file), 0) for file in self.directory.iterdir())

    def call(self, operation: str, argv: list[str]) -> str:
        assert operation == "run"
        if argv[0] == "stat":
            assert argv[-1] == str(self.directory)
            return f"{self.free() // 4096} 4096\n"
        if argv[0] == "fallocate":
            offset, length, path = int(argv[2]), int(argv[4]), argv[5]
            taken = min(length, self.free() - ACCOUNT_BYTES)
            self.taken[path] = self.taken.get(path, 0) + taken
            assert offset >= self.taken[path] - taken, "what was taken already is not taken again"
            Path(path).touch()
            if taken < length:
                raise HostError(operation, "fallocate failed: No space left on device")
            return ""
        return hostops.command(argv)


@pytest.fixture
def cluster(tmp_path: Path) -> Any:
    """One storage node with a disk of its own, and one without."""
    node = SimpleNamespace(disk=object(), data_mount=lambda: str(tmp_path))
    nodes, host = {"storage-a1": node, "router-a": SimpleNamespace(disk=None)}, Host(tmp_path)
    return SimpleNamespace(nodes=nodes, host=host, host_of=lambda name: host)


@pytest.mark.parametrize("left_mib", [0, 12])
def test_the_disk_is_full_but_for_what_is_to_be_left_until_it_is_undone(
    cluster: Any, tmp_path: Path, left_mib: int
) -> None:
    fault, spec = DiskFull(), Spec("full", ("storage-a1",), {"left-mib": left_mib})
    entry: Any = SimpleNamespace(undo=fault.undo_record(cluster, "f0", spec))
    assert fault.verify(cluster, entry, spec).state == "mismatch"
    assert fault.inject(cluster, entry, spec) == f"{191 - left_mib} MiB taken on storage-a1"
    assert fault.verify(cluster, entry, spec).state == "confirmed"
    assert 0 <= cluster.host.free() - (left_mib << 20) < ACCOUNT_BYTES + 2 * 4096
    fault.heal(cluster, entry)
    fault.heal(cluster, entry)
    assert list(tmp_path.iterdir()) == []


def test_a_disk_that_is_not_mounted_is_neither_filled_nor_taken_for_emptied(cluster: Any) -> None:
    fault, spec = DiskFull(), Spec("full", ("storage-a1",), {})
    entry: Any = SimpleNamespace(undo=fault.undo_record(cluster, "f0", spec))
    cluster.nodes["storage-a1"].data_mount = lambda: None
    with pytest.raises(FaultUnavailable, match="storage-a1 is off"):
        fault.undo_record(cluster, "f1", spec)
    with pytest.raises(PlatformError, match="storage-a1 is off"):
        fault.heal(cluster, entry)
    with pytest.raises(FaultUnavailable, match="router-a has no disk"):
        fault.preflight(cluster, Spec("full", ("router-a",), {}))
