"""The file from which libfaketime takes a victim's offset, at every call that the victim makes."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from chaos.machines.agent.hostops import start_time
from chaos.machines.agent.targetops.clocks import set_clock, write_offset


def test_a_victim_never_finds_its_file_empty(tmp_path: Path) -> None:
    file = tmp_path / "faketime"
    seen = set()

    def look(*_: object) -> None:
        if file.exists():
            seen.add(file.read_text().partition("\n")[0])

    sys.setprofile(look)  # before and after each call
    try:
        for offset_s in (7200, -1.5, 0):
            write_offset(str(file), offset_s)
    finally:
        sys.setprofile(None)
    assert seen == {"+00007200.000000", "-00000001.500000", "+0"}
    assert list(tmp_path.iterdir()) == [file]


def test_a_file_that_is_there_stays_the_same_file(tmp_path: Path) -> None:
    file, mounted = tmp_path / "faketime", tmp_path / "mounted"
    file.write_text("+0\n")
    mounted.hardlink_to(file)
    write_offset(str(file), 60)
    assert float(mounted.read_text()) == 60


@pytest.mark.root
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_fault_that_could_not_write_the_file_can_be_undone(tmp_path: Path) -> None:
    clock = [os.getpid(), start_time(os.getpid())], str(file := tmp_path / "later/faketime"), False
    with pytest.raises(FileNotFoundError):
        set_clock(*clock, 60)
    set_clock(*clock, 0)
    file.parent.mkdir()
    for offset_s in (60, 0):
        set_clock(*clock, offset_s)
        assert float(file.read_text()) == offset_s
