"""The fault disk-full, on a cluster that exists on paper: full is what the kernel says, and it can be undone."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from chaos.machines.agent import hostops
from chaos.machines.agent.host import HostError
from chaos.machines.agent.targetops import disks
from chaos.nemesis.nemesis import Nemesis
from cluster.gameday.machines.cluster import ClusterMachine
from tests.helpers.platform.machines import paper_node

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

    def call(self, operation: str, argv: Any = (), path: str = "") -> str:
        if operation == "sync_directory":
            self.synced = list(Path(path).iterdir())
            return ""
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
def machine(tmp_path: Path) -> Any:
    """One storage node with a disk of its own, and one without."""
    nodes = {
        "storage-a1": paper_node("storage-a1", disk=SimpleNamespace(device="d")),
        "router-a": paper_node("router-a"),
    }
    host, running = Host(tmp_path), {"process": lambda _: 1, "boot": lambda _: None}
    made = ClusterMachine(SimpleNamespace(id="bs1", state_dir=None, nodes=nodes, host_of=lambda _: host, **running))
    made.data_path = lambda _: str(tmp_path)
    return made


@pytest.mark.parametrize("left_mib", [0, 12])
def test_the_disk_is_full_but_for_what_is_to_be_left_until_it_is_undone(
    machine: Any, tmp_path: Path, left_mib: int
) -> None:
    fault = Nemesis(machine).prepare("disk-full", "f0", Spec("full", ("storage-a1",), {"left-mib": left_mib}))
    assert fault.verify().state == "mismatch"
    assert fault.inject() == f"{191 - left_mib} MiB taken on storage-a1"
    assert fault.verify().state == "confirmed"
    assert 0 <= machine.host_of("storage-a1").free() - (left_mib << 20) < ACCOUNT_BYTES + 2 * 4096
    fault.heal()
    fault.heal()
    assert list(tmp_path.iterdir()) == machine.host_of("storage-a1").synced == []


def test_a_disk_that_is_not_mounted_is_neither_filled_nor_taken_for_emptied(machine: Any) -> None:
    nemesis, spec = Nemesis(machine), Spec("full", ("storage-a1",), {})
    fault = nemesis.prepare("disk-full", "f0", spec)
    del machine.data_path
    machine.cluster.process = lambda _: None
    with pytest.raises(FaultRefused, match="storage-a1 is off"):
        nemesis.prepare("disk-full", "f1", spec)
    with pytest.raises(FaultRefused, match="storage-a1 is off"):
        fault.heal()
    with pytest.raises(FaultRefused, match="router-a: it has no disk"):
        nemesis.preflight("disk-full", Spec("full", ("router-a",), {}))


def flapping(machine: Any, fills: list[int]) -> tuple[Any, list[str]]:
    """A disk that flaps, whose watcher sees these ``fills``; and the operations on its program so far."""
    host, operations = machine.host_of("storage-a1"), []
    on_paper = host.call

    def call(operation: str, **args: Any) -> Any:
        if operation == "count_fills":
            return fills.pop(0)
        if "tag" not in args:
            return on_paper(operation, **args)
        assert list(host.directory.iterdir()), "the program begins after the filler, and ends before it"
        return operations.append(operation)

    host.call = call
    return Nemesis(machine).prepare("disk-full", "f0", Spec("full", ("storage-a1",), {"every": "20ms"})), operations


@pytest.mark.parametrize(("fills", "states"), [([2, 2], ["confirmed"] * 2), ([1, 0], ["mismatch"] * 2)])
def test_a_disk_that_flaps_must_be_seen_to_at_its_start_and_its_end(
    machine: Any, tmp_path: Path, fills: list[int], states: list[str]
) -> None:
    fault, operations = flapping(machine, fills)
    fault.inject()
    assert [fault.verify().state, fault.heal().state] == states
    assert (operations, list(tmp_path.iterdir())) == (["apart", "end_program"], [])


@pytest.mark.parametrize(("size", "expected"), [(disks.FREED_BYTES + 9000, 9000), (9000, disks.KEPT_BYTES), (0, 0)])
def test_a_filler_that_gives_room_back_is_neither_emptied_nor_revived(tmp_path: Path, size: int, expected: int) -> None:
    filler = tmp_path / "filler"
    with pytest.raises(FileNotFoundError):
        disks.shrink_filler(str(filler))
    with filler.open("xb") as file:
        file.truncate(size)
    disks.shrink_filler(str(filler))
    assert filler.stat().st_size == expected
