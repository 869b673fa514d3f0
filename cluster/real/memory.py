"""Process-wide allocator settings. They have no effect where the C library is not glibc."""

from __future__ import annotations

import ctypes
import gc
from collections.abc import Callable

M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -3, -8
MAPPED_BYTES = 2 << 20
RELEASE_FROM_SHARE = 5 / 8
"""Of a budget. The rest is for peaks, such as the log between two checkpoints."""
RELEASE_STEP_SHARE = 1 / 16


def keep_heap_small() -> None:
    """By default glibc keeps a heap for each thread, and after one large buffer up to 64 MiB unused in each."""
    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        mallopt(M_ARENA_MAX, 1)
        mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES)
        mallopt(M_TRIM_THRESHOLD, 4 * MAPPED_BYTES)


def release_memory() -> None:
    """Collect cyclic garbage, and return free pages in the middle of the heap to the system."""
    gc.collect()
    if trim := getattr(ctypes.CDLL(None), "malloc_trim", None):
        trim(0)


class MemoryWatch:
    """Releases memory only when the budget calls for it, because a full collection stalls the node. Without one,
    removed replicas, which are cyclic garbage with their caches, would stay for hours."""

    def __init__(
        self, budget_bytes: int, resident_bytes: Callable[[], int], release: Callable[[], None] = release_memory
    ) -> None:
        self._budget_bytes = budget_bytes
        self._resident_bytes = resident_bytes
        self._release = release
        self._needed_bytes = 0
        """The least that the process has had since the last release."""

    def look(self) -> None:
        budget, resident = self._budget_bytes, self._resident_bytes()
        if resident > max(RELEASE_FROM_SHARE * budget, self._needed_bytes + RELEASE_STEP_SHARE * budget):
            self._release()
            self._needed_bytes = self._resident_bytes()
        else:
            self._needed_bytes = min(self._needed_bytes, resident)
