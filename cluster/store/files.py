"""Real files beneath the storage engine: the ``LogDirectory`` and ``PageFiles`` of :mod:`cluster.world` on a disk.

Two rules hold for every class here. What the interface calls durable has been through ``fdatasync`` (and through the
directory's ``fsync`` where a name came or went). And a file whose write or sync failed once is dead for ever: after a
failed ``fdatasync`` Linux may mark the lost pages clean, so that a second call would succeed and prove nothing.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import mmap
import os
import threading
from collections.abc import Awaitable, Callable
from functools import cache
from pathlib import Path
from typing import Any

from cluster.world import DiskFailed, LogFile, PageFile, Space

Offload = Callable[..., Awaitable[Any]]
"""``await offload(function, *args)`` runs a blocking function off the event loop (:meth:`World.offload`)."""

BeginSync = Callable[[int, Callable[[OSError | None], None]], bool]
"""``begin(fd, done)`` begins an ``fdatasync`` and calls ``done`` on the event loop when it has ended; False where it
cannot, and nothing was begun."""

READ_BLOCK_BYTES = 4096
FOLIO_BYTES = mmap.PAGESIZE**2 // 8
"""The largest unit of the page cache: a huge page."""
AHEAD_BYTES = 1024 * 1024
"""Zeros that are written ahead of a log. A sync of a file that grew commits the file system's journal; one of blocks
that were written before does not. ``fallocate`` would not do: the first write to such a block changes metadata, too.
With so many, one in 256 small syncs is slow, which keeps them out of the 99th percentile."""
ASIDE_SUFFIX = ".new"
"""Small files are written beside their final name first; such names are never listed."""
PROOF_NAME = "proof" + ASIDE_SUFFIX
PROOF_BYTES = 4096


@cache
def _libc() -> ctypes.CDLL:
    return ctypes.PyDLL(None)


def sync_directory(path: Path) -> None:
    """Make names created in or removed from ``path`` durable."""
    fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def remove_file(path: Path) -> None:
    """Remove a file durably. A missing file is not an error. Raises :class:`DiskFailed`."""
    try:
        path.unlink(missing_ok=True)
        sync_directory(path.parent)
    except OSError as error:
        raise DiskFailed(f"{path}: cannot be removed: {error.strerror or error}") from error


def write_all(fd: int, data: bytes, offset: int = 0) -> None:
    done = os.pwrite(fd, data, offset)
    while done < len(data):
        done += os.pwrite(fd, memoryview(data)[done:], offset + done)


class _RealFile:
    """An open file that rejects all further writes and syncs once one of them has failed."""

    def __init__(self, path: Path, fd: int) -> None:
        self._path = path
        self._fd = fd
        self._failure: str | None = None

    def drop_cache(self, offset: int = 0, length: int = 0) -> None:
        with contextlib.suppress(OSError):
            os.posix_fadvise(self._fd, offset, length, os.POSIX_FADV_DONTNEED)
            # The kernel keeps a large folio that the range covers only in part.
            edges = {at - at % mmap.PAGESIZE for at in (offset, offset + length - 1)} if length else ()
            for edge in edges:
                if self._may_be_cached(edge):
                    os.posix_fadvise(self._fd, edge - edge % FOLIO_BYTES, FOLIO_BYTES, os.POSIX_FADV_DONTNEED)

    def _may_be_cached(self, offset: int) -> bool:
        """Ask ``mincore`` about one page. A read with ``RWF_NOWAIT`` would fetch it and its neighbours again."""
        resident = ctypes.c_ubyte(1)
        with (
            contextlib.suppress(OSError, ValueError),
            mmap.mmap(self._fd, 1, access=mmap.ACCESS_COPY, offset=offset) as page,
        ):
            _libc().mincore(ctypes.byref(ctypes.c_char.from_buffer(page)), ctypes.c_size_t(1), ctypes.byref(resident))
        return bool(resident.value & 1)

    def close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
            self._failure = self._failure or "the file is closed"

    def _check(self) -> None:
        if self._failure is not None:
            raise DiskFailed(f"{self._path}: {self._failure}; nothing more is written to this file")

    def _fail(self, what: str, error: OSError) -> DiskFailed:
        self._failure = f"{what} failed: {error.strerror or error}"
        return DiskFailed(f"{self._path}: {self._failure}")


class RealLogFile(_RealFile):
    """An append-only file. Its ``fdatasync`` is begun by ``begin_sync`` where that is given, else run in a thread."""

    def __init__(
        self, path: Path, fd: int, size: int, offload: Offload, begin_sync: BeginSync | None, prove: Callable[[], Space]
    ) -> None:
        super().__init__(path, fd)
        self._prove = prove
        self.name = path.name
        self._size = size
        self._ahead = 0
        """Zeros behind the end, which :meth:`close` cuts off."""
        self._offload = offload
        self._begin_sync = begin_sync

    @property
    def size(self) -> int:
        return self._size

    def append(self, data: bytes, zeros: int = 0) -> None:
        self._check()
        length = len(data) + zeros
        more = AHEAD_BYTES if length > self._ahead else 0
        try:
            if len(data) < AHEAD_BYTES:
                write_all(self._fd, data + bytes(zeros + more), self._size)
            else:  # the first batch of a segment has tens of megabytes, too many to copy
                write_all(self._fd, data, self._size)
                write_all(self._fd, bytes(zeros + more), self._size + len(data))
        except OSError as error:
            raise self._fail("write", error) from error
        self._size += length
        self._ahead = more or self._ahead - length

    async def sync(self) -> None:
        self._check()
        ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()

        def done(error: OSError | None) -> None:
            if error is not None:
                self._fail("fdatasync", error)  # remembered even where the caller was cancelled
            if not ended.done():
                ended.set_result(None)

        if self._begin_sync is not None and self._begin_sync(self._fd, done):
            await ended
            self._check()
        else:
            await self._offload(self._sync)

    def _sync(self) -> None:
        # The failure is remembered here, in the thread, so that it is not lost with a caller that was cancelled.
        try:
            os.fdatasync(self._fd)
        except OSError as error:
            raise self._fail("fdatasync", error) from error
        self._check()

    def read(self, offset: int, length: int) -> bytes:
        """Read a range of the log file. Unreadable blocks are returned as zeros, which fail every checksum. Raises
        :class:`DiskFailed` if the whole disk is failing, so that replicas do not lose their votes over an outage."""
        if self._ahead:
            length = min(length, self._size - offset)
        try:
            return _read_range(self._fd, offset, length)
        except OSError:
            self._prove()
            end = min(offset + length, os.fstat(self._fd).st_size)
            return b"".join(
                _read_or_zeros(self._fd, at, min(READ_BLOCK_BYTES, end - at))
                for at in range(offset, end, READ_BLOCK_BYTES)
            )

    def read_all(self) -> bytes:
        return self.read(0, os.fstat(self._fd).st_size)

    def truncate(self, size: int) -> None:
        self._check()
        try:
            os.ftruncate(self._fd, size)
            os.fsync(self._fd)
        except OSError as error:
            raise self._fail("truncate", error) from error
        self._size, self._ahead = size, 0

    def close(self) -> None:
        if self._ahead and self._failure is None:
            with contextlib.suppress(OSError):  # they do no harm
                os.ftruncate(self._fd, self._size)
        super().close()


def _read_range(fd: int, offset: int, length: int) -> bytes:
    data = os.pread(fd, length, offset) if length > 0 else b""
    while len(data) < length and (more := os.pread(fd, length - len(data), offset + len(data))):
        data += more
    return data


def _read_or_zeros(fd: int, offset: int, length: int) -> bytes:
    try:
        return _read_range(fd, offset, length).ljust(length, b"\0")
    except OSError:
        return bytes(length)


class RealLogDirectory:
    """A directory of log files. Creating and removing block for an ``fsync`` each: they are rare."""

    def __init__(self, path: Path | str, offload: Offload, begin_sync: BeginSync | None = None) -> None:
        self._path = Path(path)
        self._offload = offload
        self._begin_sync = begin_sync
        self._proving = threading.Lock()
        with contextlib.suppress(OSError):  # a disk in trouble: whoever is to use it asks for a proof first
            self._prepare()
            for leftover in self._path.glob("*" + ASIDE_SUFFIX):  # only now: later, one may be in the making
                leftover.unlink()

    def _prepare(self) -> None:
        self._path.mkdir(parents=True, exist_ok=True)
        sync_directory(self._path.parent)
        sync_directory(self._path)

    def space(self) -> Space:
        try:
            found = os.statvfs(self._path)
        except OSError as error:
            raise DiskFailed(f"{self._path}: cannot be examined: {error.strerror or error}") from error
        return Space(found.f_bavail * found.f_frsize, found.f_blocks * found.f_frsize)

    def prove(self) -> Space:
        with self._proving:  # they share a file
            return self._prove()

    def _prove(self) -> Space:
        path, written = self._path / PROOF_NAME, os.urandom(PROOF_BYTES)
        try:
            self._prepare()
            fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
            try:
                write_all(fd, written)
                os.fsync(fd)
                os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
                found = _read_range(fd, 0, PROOF_BYTES)
            finally:
                os.close(fd)
            path.unlink()
            sync_directory(self._path)
        except OSError as error:
            raise DiskFailed(f"{self._path}: cannot be written: {error.strerror or error}") from error
        if found != written:
            raise DiskFailed(f"{self._path}: what was written is not what is read back")
        return self.space()

    def list(self) -> list[str]:
        return sorted(entry.name for entry in self._path.iterdir() if not entry.name.endswith(ASIDE_SUFFIX))

    def create(self, name: str) -> LogFile:
        path = self._path / name
        try:
            fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
            sync_directory(self._path)
        except OSError as error:
            raise DiskFailed(f"{path}: cannot be created: {error.strerror or error}") from error
        return RealLogFile(path, fd, 0, self._offload, self._begin_sync, self.prove)

    def open(self, name: str) -> LogFile:
        path = self._path / name
        fd = os.open(path, os.O_RDWR | os.O_CLOEXEC)
        return RealLogFile(path, fd, os.fstat(fd).st_size, self._offload, self._begin_sync, self.prove)

    def remove(self, name: str) -> None:
        remove_file(self._path / name)

    def write_small(self, name: str, data: bytes) -> None:
        path = self._path / name
        aside = self._path / (name + ASIDE_SUFFIX)
        try:
            fd = os.open(aside, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
            try:
                write_all(fd, data)
                os.fdatasync(fd)
            finally:
                os.close(fd)
            aside.rename(path)
            sync_directory(self._path)
        except OSError as error:
            raise DiskFailed(f"{path}: cannot be written: {error.strerror or error}") from error

    def read_small(self, name: str) -> bytes | None:
        path = self._path / name
        try:
            return path.read_bytes()
        except FileNotFoundError:
            return None
        except OSError:
            self.prove()  # on a disk that reads nothing, the file is not to blame
        try:
            return path.read_bytes()
        except OSError:
            return b""  # present but unreadable: the caller's checksum refuses it, as it must


class RealPageFile(_RealFile):
    """A random-access file. Every method blocks."""

    def read(self, offset: int, length: int) -> bytes:
        """Read a range of the page file. An I/O error raises :class:`DiskFailed` but leaves the file usable."""
        try:
            return _read_range(self._fd, offset, length)
        except OSError as error:
            raise DiskFailed(f"{self._path}: read at {offset} failed: {error.strerror or error}") from error

    def prefetch(self, offset: int, length: int) -> None:
        """Start reading a range from the disk, without waiting for it."""
        with contextlib.suppress(OSError):
            os.posix_fadvise(self._fd, offset, length, os.POSIX_FADV_WILLNEED)

    def write(self, offset: int, data: bytes) -> None:
        self._check()
        try:
            write_all(self._fd, data, offset)
        except OSError as error:
            raise self._fail("write", error) from error

    def truncate(self, size: int) -> None:
        self._check()
        try:
            os.ftruncate(self._fd, size)
        except OSError as error:
            raise self._fail("truncate", error) from error

    def sync(self) -> None:
        self._check()
        try:
            os.fdatasync(self._fd)
        except OSError as error:
            raise self._fail("fdatasync", error) from error

    def size(self) -> int:
        return os.fstat(self._fd).st_size


class RealPageFiles:
    """A directory of page files. Creation, removal and renaming are durable on return."""

    def __init__(self, path: Path | str) -> None:
        self._path = Path(path)
        with contextlib.suppress(OSError):  # as for the log, on the same disk
            self._path.mkdir(parents=True, exist_ok=True)
            sync_directory(self._path.parent)

    def open(self, name: str, *, create: bool) -> PageFile:
        """Open a file; raises FileNotFoundError where it is absent and ``create`` is False."""
        path = self._path / name
        try:
            return RealPageFile(path, os.open(path, os.O_RDWR | os.O_CLOEXEC))
        except FileNotFoundError:
            if not create:
                raise
        try:
            fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
            sync_directory(self._path)
        except OSError as error:
            raise DiskFailed(f"{path}: cannot be created: {error.strerror or error}") from error
        return RealPageFile(path, fd)

    def exists(self, name: str) -> bool:
        return (self._path / name).exists()

    def remove(self, name: str) -> None:
        remove_file(self._path / name)

    def rename(self, name: str, to: str) -> None:
        path = self._path / name
        try:
            path.rename(self._path / to)
            sync_directory(self._path)
        except OSError as error:
            raise DiskFailed(f"{path}: cannot be renamed to {to}: {error.strerror or error}") from error

    def list(self) -> list[str]:
        return sorted(entry.name for entry in self._path.iterdir())
