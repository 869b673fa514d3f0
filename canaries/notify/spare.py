"""A file of fixed size that takes the outbox's state while the disk is full: overwriting it needs no further room."""

from __future__ import annotations

import os
import zlib
from contextlib import suppress
from pathlib import Path
from typing import Final

SIZE: Final = 256 << 10
"""Enough for some thousands of notifications, which are much alike."""


class Spare:
    """The spare file of an outbox. It is a last resort, so no method raises."""

    def __init__(self, outbox: Path) -> None:
        self.path = outbox.with_suffix(".spare")

    def read(self) -> bytes | None:
        """What was last written, unless it was erased or is torn."""
        try:
            return zlib.decompress(self.path.read_bytes())
        except (OSError, zlib.error):
            return None

    def write(self, content: bytes) -> None:
        """Replace the content, if the new one fits."""
        packed = zlib.compress(content)
        if len(packed) <= SIZE:
            self._overwrite(packed)

    def erase(self) -> None:
        """Empty the file, and claim its room on the disk."""
        self._overwrite(bytes(SIZE))

    def _overwrite(self, data: bytes) -> None:
        with suppress(OSError), open(os.open(self.path, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
