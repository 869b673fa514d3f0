"""Development environments in the cloud keep the checkout on an ext4 of its own, mounted from a loop device."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import runtime
from tests.helpers.programs import lacks
from tests.helpers.small_cluster import STAND_IN, TINY, say


@pytest.fixture
def mounted(tmp_path: Path) -> Iterator[Path]:
    image, point = tmp_path / "checkout.img", tmp_path / "a checkout"
    point.mkdir()
    with image.open("wb") as file:
        file.truncate(16 << 20)
    subprocess.run(["mkfs.ext4", "-q", "-F", str(image)], check=True)
    subprocess.run(["mount", "-o", "loop", str(image), str(point)], check=True)
    try:
        yield point
    finally:
        subprocess.run(["umount", "-l", str(point)], check=True)


@pytest.mark.root
def test_a_node_finds_its_code_there(mounted: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    missing = runtime.runtime_of_kind("local").missing()
    if missing is not None:
        lacks(f"local: {missing}")
    program = mounted / "node.py"
    shutil.copy(STAND_IN, program)
    cluster = runtime.choose("local").up(TINY, command=["python", str(program)])
    try:
        assert say(cluster, "storage-a1", "sync one") == "done"
        # The disks of the nodes that came first are no mounts of a later one.
        mounts = Path(f"/proc/{cluster.nodes['storage-b1'].pid()}/mountinfo").read_text()
        assert [line.split()[4] for line in mounts.splitlines() if "/blackstart/clusters/" in line.split()[4]] == [
            cluster.nodes["storage-b1"].data
        ]
    finally:
        cluster.down()
