"""The file that fills a disk in a drill takes what a restart frees, and never undoes a repair."""

import os
from types import SimpleNamespace

import pytest

from chaos.machines.agent.targetops.disks import grow_filler

BLOCK = 4096


@pytest.mark.parametrize(("blocks", "free", "expected"), [(1, 3, 4), (1, 0, 1), (1, 11, 1), (0, 3, 0)])
def test_it_takes_only_a_little_room_and_stays_empty(tmp_path, monkeypatch, blocks, free, expected):
    monkeypatch.setattr(os, "fstatvfs", lambda _: SimpleNamespace(f_bavail=free, f_frsize=BLOCK))
    filler = tmp_path / "filler"
    filler.write_bytes(bytes(blocks * BLOCK))
    grow_filler(str(filler), left=0, at_most=10 * BLOCK)
    assert filler.stat().st_size == expected * BLOCK


def test_it_stays_deleted(tmp_path):
    grow_filler(str(tmp_path / "filler"), left=0, at_most=1 << 60)
    assert list(tmp_path.iterdir()) == []
