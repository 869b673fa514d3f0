"""The disk of a simulated node: :class:`cluster.store.memory.MemoryDisk` with time, and faults from one seed."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from random import Random

from cluster.store.content import Content
from cluster.store.memory import Copies, MemoryDisk
from cluster.store.page_vfs import close_all


@dataclass(slots=True)
class DiskProfile:
    """How a disk behaves; may be changed while it runs. Times in seconds."""

    sync_min_s: float = 0.0005
    sync_max_s: float = 0.002
    stall_probability: float = 0.002
    """Of a sync that takes ``stall_s`` instead, as disks do now and then."""
    stall_s: float = 0.05
    call_s: float = 0.00005
    """Charged to an offloaded function besides its syncs."""
    keep_probability: float = 0.5
    """Of a power loss that tears what was not synced, sector by sector, rather than losing all of it."""


class SimDisk:
    """A simulated node's disk, which persists across restarts. Faults may damage its files through ``memory``."""

    def __init__(
        self, rng: Random, sleep: Callable[[float], Awaitable[None]], kept: tuple[Copies, Copies] | None = None
    ) -> None:
        """Create a simulated disk. ``kept`` gives mirrors that log and page files are loaded from and copied to."""
        self._rng = rng
        self._sleep = sleep
        self.profile = DiskProfile()
        self.lag_s = 0.0
        """What faults add to each sync."""
        log, pages = kept or (None, None)
        self.memory = MemoryDisk(sync_time=self._sync_time, log_copies=log, page_copies=pages)
        self._truth: list[dict[str, bytes]] | None = None
        self._replaced: list[MemoryDisk] = []

    def sync_duration(self) -> float:
        """How long the next sync takes."""
        profile, rng = self.profile, self._rng
        if rng.random() < profile.stall_probability:
            return self.lag_s + profile.stall_s
        return self.lag_s + rng.uniform(profile.sync_min_s, profile.sync_max_s)

    def _sync_time(self) -> Awaitable[None]:
        return self._sleep(self.sync_duration())

    def time_syncs(self, timed: bool) -> None:
        """Set whether log syncs take virtual time, during which the power can fail, or complete instantly."""
        self.memory.sync_time = self._sync_time if timed else None

    def charge(self, syncs: int) -> float:
        """Return the simulated duration, in seconds, of an offloaded call that synced the disk ``syncs`` times."""
        total = self.profile.call_s
        for _ in range(syncs):
            total += self.sync_duration()
        return total

    def lie(self) -> None:
        """From now on a sync reports success and makes nothing durable: the next power loss takes all since now."""
        self._truth = [
            {name: bytes(content.durable) for name, content in sorted(directory.items())}
            for directory in self._directories()
        ]

    def _directories(self) -> tuple[dict[str, Content], dict[str, Content]]:
        return self.memory.log.contents, self.memory.pages.contents

    def lose_power(self) -> None:
        """Simulate a power failure: discard all unsynced data, or a random subset of its sectors."""
        torn = self._rng.random() < self.profile.keep_probability
        self.memory.crash(self._rng if torn else None)
        if self._truth is not None:
            for directory, files in zip(self._directories(), self._truth, strict=True):
                directory.clear()
                for name, data in files.items():
                    directory[name] = Content()
                    directory[name].replace(data)
            self._truth = None

    def kill_process(self) -> None:
        """Simulate a process crash: file handles become invalid, but unsynced writes stay in the page cache."""
        self.memory.life += 1

    def wipe(self) -> None:
        """Replace the disk with an empty one whose syncs work normally."""
        self._truth = None
        self._replaced.append(self.memory)
        size, self.memory = self.memory.size, MemoryDisk(sync_time=self._sync_time)
        self.memory.size = size

    def close(self) -> None:
        """Close the SQLite databases that any incarnation of the node left open, including those on replaced disks."""
        for memory in (*self._replaced, self.memory):
            close_all(memory.pages)
        self._replaced.clear()
