"""Locks between processes, on files and directories. The kernel frees them when their holder dies."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def locked(path: Path, *, create: bool = False, wait: bool = True, shared: bool = False) -> Iterator[None]:
    """Hold a lock on ``path``. Without ``wait``, raises :class:`BlockingIOError` instead of waiting."""
    flags = os.O_RDONLY
    if create:
        flags = os.O_RDWR | os.O_CREAT  # NFS locks only files that are open for writing
    operation = fcntl.LOCK_SH if shared else fcntl.LOCK_EX
    if not wait:
        operation |= fcntl.LOCK_NB
    descriptor = os.open(path, flags, 0o600)
    try:
        fcntl.flock(descriptor, operation)
        yield
    finally:
        os.close(descriptor)


def is_locked(path: Path) -> bool:
    """Whether somebody holds an exclusive lock. False if the path is missing or cannot be locked."""
    try:
        with locked(path, wait=False, shared=True):
            return False
    except BlockingIOError:
        return True
    except OSError:
        return False
