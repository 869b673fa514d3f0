"""Disks that are full: what is half written does not count, and the user is told which path it was."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest

from chaos import exits
from reports.rundir import RunDir


def test_half_a_line_is_no_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A disk that fills up takes part of a write, and says so in its length alone."""
    with RunDir.create(tmp_path, "x", 1).event_log() as log:
        write = os.write
        monkeypatch.setattr(os, "write", lambda fd, data: write(fd, data[:7]))
        with pytest.raises(OSError, match="No space left"):
            log.append("note", text="x")
        monkeypatch.undo()


def test_a_full_disk_is_no_defect_of_the_platform(capfd: pytest.CaptureFixture[str]) -> None:
    assert exits.explain(OSError(errno.ENOSPC, "No space left on device", "/somewhere")) == 4
    said = capfd.readouterr().err
    assert said == "error: nothing more can be written to /somewhere: No space left on device\n"
