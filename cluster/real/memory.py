"""Process-wide allocator settings of a real storage node. Simulated nodes share a process, and do without."""

from __future__ import annotations

import ctypes

import apsw

from cluster.core.partition.budget import PAGE_SHARE

M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -3, -8
MAPPED_BYTES = 4 << 20


def limit_memory(budget_bytes: int) -> None:
    apsw.soft_heap_limit(int(budget_bytes * PAGE_SHARE))
    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        # By default glibc keeps a heap for each thread, and after one large buffer up to 64 MiB unused in each.
        mallopt(M_ARENA_MAX, 1)
        mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES)
        mallopt(M_TRIM_THRESHOLD, 2 * MAPPED_BYTES)
