"""Keeps a disk that is full or fails from stopping the monitor: its writes wait in memory, in order."""

from __future__ import annotations

import shutil
import sqlite3
import threading
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import Final

DISK_ERRORS: Final = (OSError, sqlite3.OperationalError)
"""Not those of a damaged database, for which waiting is no cure."""
BYTES_MAX: Final = 32 << 20
RETRY_S: Final = 2.0
ROOM_BYTES: Final = 1 << 20
"""A disk with less is still full, although a short write may fit into the last block of its file."""

Write = Callable[[], object]


class Backlog:
    """A queue in memory for the writes to one directory, while its disk is full or fails.

    Beyond :data:`BYTES_MAX` the oldest are dropped. Thread-safe.
    """

    def __init__(self, directory: Path) -> None:
        self.problem = ""
        """Why writes wait; empty if they do not."""
        self.has_failed = False
        self._directory = directory
        self._waiting: deque[tuple[Write, int]] = deque()
        self._bytes = 0
        self._retry_s = 0.0
        self._lock = threading.RLock()

    def write(self, write: Write, size: int = 1000) -> None:
        """Call ``write`` now, or when there is room. It holds about ``size`` bytes of memory."""
        with self._lock:
            if self.attempt(write):
                return
            self._waiting.append((write, size))
            self._bytes += size
            while self._bytes > BYTES_MAX:
                self._bytes -= self._waiting.popleft()[1]

    def attempt(self, write: Write) -> bool:
        """Call ``write`` now or never. Returns whether it has succeeded."""
        with self._lock:
            if self.problem:
                return False
            try:
                write()
            except DISK_ERRORS as error:
                self.problem = getattr(error, "strerror", None) or str(error)
                self.has_failed = True
            return not self.problem

    def catch_up(self, *, at_once: bool = False) -> None:
        """Try the waiting writes again, if it is time to."""
        with self._lock:
            if not self.problem or (time.monotonic() < self._retry_s and not at_once):
                return
            self._retry_s = time.monotonic() + RETRY_S
            try:
                while self._waiting:
                    self._waiting[0][0]()
                    self._bytes -= self._waiting.popleft()[1]
                if shutil.disk_usage(self._directory).free >= ROOM_BYTES:
                    self.problem = ""
            except DISK_ERRORS:
                return
