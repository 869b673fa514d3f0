"""Reads a process's start time, arguments, memory and control group from ``/proc``.

Anyone can read these, so no privilege is needed to watch nodes.
"""

from __future__ import annotations

import os
import time
from dataclasses import dataclass
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")


def start_time(pid: int) -> int | None:
    """When the process started, in clock ticks since boot; None where there is none or it is a zombie.

    With the pid it names one process for ever: pids are reused, a pid with its start time is not.
    """
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:
            text = file.read()
    except OSError:
        return None
    # The command may hold spaces and parentheses; the fields are counted from the last one.
    fields = text[text.rindex(b")") + 2 :].split()
    return None if fields[0] in (b"Z", b"X") else int(fields[19])


def environment(pid: int) -> dict[str, str]:
    """The variables that the process was started with; none where there is no process."""
    try:
        entries = Path(f"/proc/{pid}/environ").read_bytes().decode(errors="replace").split("\0")
    except OSError:
        return {}
    return dict(entry.split("=", 1) for entry in entries if "=" in entry)


def figures(pid: int, started: int) -> dict[str, float]:
    """How long the process has run, and its memory. Raises OSError where there is none."""
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    uptime_s = time.clock_gettime(time.CLOCK_BOOTTIME) - started / os.sysconf("SC_CLK_TCK")
    return {"uptime_s": uptime_s, "rss_bytes": pages * os.sysconf("SC_PAGE_SIZE")}


def arguments(pid: int) -> list[str]:
    """A process's command-line arguments, program first; empty if there is no such process."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes().decode(errors="replace").removesuffix("\0").split("\0")
    except OSError:
        return []


def command_line(pid: int, longest: int = 80) -> str:
    """A process's command line for display: on one line, without the program's directory, truncated if long."""
    words = arguments(pid)
    if len(words) > 1 and Path(words[0]).name.startswith("python") and not words[1].startswith("-"):
        del words[0]  # a script's name says more than its interpreter's
    text = " ".join(" ".join([Path(words[0]).name, *words[1:]]).split()) if words else ""
    return text if len(text) <= longest else f"{text[: longest - 3]}..."


def freezer_root() -> Path | None:
    """The hierarchy whose groups can be frozen: cgroup v1's freezer where it is mounted, else the unified one."""
    v1 = CGROUPS / "freezer"
    if v1.is_dir():
        return v1
    return CGROUPS if (CGROUPS / "cgroup.controllers").is_file() else None


def freezer_of(pid: int) -> str | None:
    """The directory of the cgroup through which a process is frozen; None where it has ended."""
    root = freezer_root()
    try:
        lines = Path(f"/proc/{pid}/cgroup").read_text().splitlines()
    except OSError:
        return None
    for line in lines:
        _, controllers, path = line.split(":", 2)
        if root is not None and ("freezer" in controllers.split(",") or (root == CGROUPS and controllers == "")):
            return f"{root}{path}"
    return None


def members(cgroup: Path) -> list[int]:
    """Process ids in a cgroup; empty where the group is gone."""
    try:
        return [int(line) for line in (cgroup / "cgroup.procs").read_text().split()]
    except OSError:
        return []


@dataclass(frozen=True, slots=True)
class Process:
    """A process that can be told from a later one with the same id: ``started`` is its start time in clock ticks."""

    pid: int
    started: int

    def alive(self) -> bool:
        """Whether this very process still exists and is no zombie."""
        return start_time(self.pid) == self.started
