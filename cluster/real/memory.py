"""Process-wide allocator settings. They have no effect where the C library is not glibc."""

from __future__ import annotations

import ctypes
import gc
from collections.abc import Callable

M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -3, -8
MAPPED_BYTES = 2 << 20
RELEASE_FROM_SHARE = 5 / 8
"""Of a budget. The rest is for peaks, such as the log between two checkpoints."""
COLLECT_FROM_SHARE = 7 / 8
RELEASE_STEP_SHARE = 1 / 16


def keep_heap_small() -> None:
    """By default glibc keeps a heap for each thread, and after one large buffer up to 64 MiB unused in each."""
    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        mallopt(M_ARENA_MAX, 1)
        mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES)
        mallopt(M_TRIM_THRESHOLD, 4 * MAPPED_BYTES)


def release_memory() -> None:
    """Collect all cyclic garbage, and return free pages to the system. That takes 60 ms with 500 replicas."""
    gc.collect()
    return_free_pages()


def return_free_pages() -> None:
    """Also those in the middle of the heap."""
    if trim := getattr(ctypes.CDLL(None), "malloc_trim", None):
        trim(0)


class MemoryWatch:
    """Calls ``release`` when the process has ``share`` of its budget, and again only after it has grown."""

    def __init__(
        self, budget_bytes: int, resident_bytes: Callable[[], int], share: float, release: Callable[[], None]
    ) -> None:
        self._from_bytes = share * budget_bytes
        self._step_bytes = RELEASE_STEP_SHARE * budget_bytes
        self._resident_bytes = resident_bytes
        self._release = release
        self._needed_bytes = 0
        """The least that the process has had since the last release."""

    def look(self) -> None:
        resident = self._resident_bytes()
        if resident > max(self._from_bytes, self._needed_bytes + self._step_bytes):
            self._release()
            self._needed_bytes = self._resident_bytes()
        else:
            self._needed_bytes = min(self._needed_bytes, resident)


def watches(budget_bytes: int, resident_bytes: Callable[[], int]) -> list[MemoryWatch]:
    """A full collection stalls the node, so it is the last resort. It frees little: removed replicas are cyclic
    garbage, but have given up their caches."""
    return [
        MemoryWatch(budget_bytes, resident_bytes, RELEASE_FROM_SHARE, return_free_pages),
        MemoryWatch(budget_bytes, resident_bytes, COLLECT_FROM_SHARE, release_memory),
    ]
