"""Measures how long processes have waited for a core, from the kernel's statistics of their threads."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable
from functools import lru_cache
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")


class RunDelay:
    """Sums the time for which threads could have run, and did not. A wait for a quota does not count."""

    def __init__(self, proc: Path, cgroups: Path = CGROUPS) -> None:
        self._proc, self._cgroups = proc, cgroups
        self._delays_ns: dict[str, int] = {}
        """By thread, at the last reading."""
        self._throttlings: dict[Path, int] = {}
        """By control group, the same."""
        self._total_ns = 0

    def read_s(self, pids: Iterable[int]) -> float | None:
        """The total so far, after adding what these processes have waited since the last reading. None if the kernel
        does not tell."""
        earlier_delays_ns, self._delays_ns = self._delays_ns, {}
        earlier_throttlings, self._throttlings = self._throttlings, {}
        for pid in pids:
            delays_ns = self._delays_of(pid)
            self._delays_ns |= delays_ns
            throttlings = {group: self._throttled(group) for group in self._groups_of(pid)}
            if all(count == earlier_throttlings.get(group, 0) for group, count in throttlings.items()):
                # A thread's id may have been given out again.
                self._total_ns += sum(
                    max(0, now - earlier_delays_ns.get(thread, 0)) for thread, now in delays_ns.items()
                )
        return self._total_ns / 1e9 if any(self._delays_ns.values()) else None

    def _delays_of(self, pid: int) -> dict[str, int]:
        delays_ns = {}
        with contextlib.suppress(OSError):  # it has ended
            for thread in os.listdir(f"{self._proc}/{pid}/task"):
                with contextlib.suppress(OSError), open(f"{self._proc}/{pid}/task/{thread}/schedstat", "rb") as file:
                    delays_ns[thread] = int(file.read().split()[1])
        return delays_ns

    def _groups_of(self, pid: int) -> list[Path]:
        """The control groups whose quota holds for a process: its own, and those above it."""
        membership = ""
        with contextlib.suppress(OSError), open(f"{self._proc}/{pid}/cgroup") as file:
            membership = file.read()
        return _groups_in(membership, self._cgroups)

    def _throttled(self, group: Path) -> int:
        """How often a group has used up its quota."""
        if group not in self._throttlings:
            figures = {}
            with contextlib.suppress(OSError):
                figures = dict(line.split() for line in (group / "cpu.stat").read_text().splitlines())
            self._throttlings[group] = int(figures.get("nr_throttled", 0))
        return self._throttlings[group]


@lru_cache(maxsize=1024)  # each run asks for each process every second
def _groups_in(membership: str, cgroups: Path) -> list[Path]:
    paths: dict[str, str] = {}
    for line in membership.splitlines():
        _, controllers, path = line.split(":", 2)
        paths |= dict.fromkeys(controllers.split(","), path.lstrip("/"))
    own = cgroups / "cpu" / paths["cpu"] if "cpu" in paths else cgroups / paths.get("", "")
    return [group for group in (own, *own.parents) if group.is_relative_to(cgroups)]
