"""The disks of an embedded cluster as files of the machine, so that what clients stored outlives the process.

They are laid out as on the disks of real nodes, ``log`` and ``pages`` below a directory for each node. What a simulated
disk has synced is written here before anybody is told so. Nothing is synced here: it outlives the process, whatever
ends that, and not the machine's own power cut.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from cluster.store.content import Write
from cluster.store.files import write_all
from cluster.world import DiskFailed

ASIDE: Final = ".aside"


class KeptFiles:
    """Persists simulated files in a directory (:class:`cluster.store.memory.Copies`). Archive names have slashes."""

    def __init__(self, path: Path) -> None:
        path.mkdir(parents=True, exist_ok=True)
        self._path = path

    def load(self) -> Iterator[tuple[str, bytes]]:
        for path in sorted(self._path.rglob("*")):
            if path.suffix != ASIDE and path.is_file():
                yield path.relative_to(self._path).as_posix(), path.read_bytes()

    def of(self, name: str) -> KeptFile:
        return KeptFile(self._path / name)

    def remove(self, name: str) -> None:
        (self._path / name).unlink(missing_ok=True)

    def rename(self, name: str, to: str) -> None:
        (self._path / name).replace(self._path / to)


class KeptFile:
    """A simulated file's persistent copy (:class:`cluster.store.content.FileCopy`). It is open only during a write,
    because there are hundreds."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def apply(self, writes: Sequence[Write]) -> None:
        try:
            if not writes:  # a new file
                self._path.parent.mkdir(parents=True, exist_ok=True)
            descriptor = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
            try:
                for offset, data, zeros in writes:
                    if data is None:
                        os.ftruncate(descriptor, offset)
                    else:
                        write_all(descriptor, data + bytes(zeros), offset)
            finally:
                os.close(descriptor)
        except OSError as error:
            raise DiskFailed(f"{self._path}: {error.strerror}") from error

    def replace(self, data: bytes) -> None:
        aside = self._path.with_name(self._path.name + ASIDE)
        try:
            aside.write_bytes(data)
            aside.replace(self._path)
        except OSError as error:
            raise DiskFailed(f"{self._path}: {error.strerror}") from error
