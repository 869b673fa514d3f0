"""Objects as files: what the region's own object store keeps on its disk (:class:`cluster.world.ObjectFiles`).

A put is written aside, synced, and given its name by one rename, which is synced too. So whatever befalls the disk's
power, the caller or another put of the same key, a key holds the whole of one put that was made of it, and an
acknowledged one is never gone. What a put that was cut short left aside is swept away at the next start.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import shutil
import threading
from bisect import bisect_left
from collections.abc import Iterator
from pathlib import Path

from cluster.store.files import sync_directory, write_all
from cluster.world import DiskFailed, StoredObject

CACHED_FROM_NAMES = 2000
CACHED_DIRECTORIES = 4


class DiskObjects:
    """Implements :class:`cluster.world.ObjectFiles` below ``data``: keys as paths in ``objects``, puts under way
    in ``incoming``."""

    def __init__(self, data: Path) -> None:
        self._root = data / "objects"
        self._aside = data / "incoming"
        shutil.rmtree(self._aside, ignore_errors=True)
        for directory in (self._root, self._aside):
            directory.mkdir(parents=True, exist_ok=True)
        sync_directory(data)
        self._numbers = itertools.count()
        self._names = _SortedNames()
        self._durable = {self._root}
        """Directories whose own names are known to be on the disk."""

    def _path(self, key: str) -> Path:
        if not key or not _stays(key):
            raise ValueError(f"{key!r} is no path of plain names")
        return self._root / key

    def put(self, key: str, data: bytes, *, create: bool = False) -> bool:
        path, aside = self._path(key), self._aside / str(next(self._numbers))
        try:
            descriptor = os.open(aside, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o644)
            try:
                write_all(descriptor, data)
                os.fsync(descriptor)
            finally:
                os.close(descriptor)
            self._make_directory(path.parent)
            if create and not _link(aside, path):
                return False
            if not create:
                aside.rename(path)
            sync_directory(path.parent)
        except (NotADirectoryError, IsADirectoryError, FileExistsError) as error:
            raise ValueError(f"{key!r}: another key's path stands in its way") from error
        except OSError as error:
            raise DiskFailed(f"{key}: cannot be stored: {error.strerror or error}") from error
        finally:
            with contextlib.suppress(OSError):
                aside.unlink()
        return True

    def _make_directory(self, directory: Path) -> None:
        """Create a directory and its parents durably. Sync even if it exists: another thread may not have done so."""
        if directory in self._durable:
            return
        self._make_directory(directory.parent)
        directory.mkdir(exist_ok=True)
        sync_directory(directory.parent)
        self._durable.add(directory)

    def get(self, key: str) -> tuple[bytes, float] | None:
        try:
            with self._path(key).open("rb") as file:
                return file.read(), os.fstat(file.fileno()).st_mtime
        except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
            return None
        except OSError as error:
            raise DiskFailed(f"{key}: cannot be read: {error.strerror or error}") from error

    def remove(self, key: str) -> None:
        path = self._path(key)
        try:
            path.unlink()
            sync_directory(path.parent)
        except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
            return
        except OSError as error:
            raise DiskFailed(f"{key}: cannot be removed: {error.strerror or error}") from error

    def list(self, prefix: str, after: str = "", *, continued: bool = False) -> Iterator[StoredObject]:
        directory, slash, start = prefix.rpartition("/")
        try:
            if _stays(directory):
                yield from self._walk(directory + slash, start, after, continued)
        except OSError as error:
            raise DiskFailed(f"{prefix}: cannot be listed: {error.strerror or error}") from error

    def _walk(self, directory: str, start: str, after: str, continued: bool) -> Iterator[StoredObject]:
        """The objects after a key, among and below the entries of ``directory`` whose names begin with ``start``."""
        inside = after.startswith(directory)
        if after > directory and not inside:
            return
        names = self._names.of(f"{self._root}/{directory}", cached=continued and inside)
        first = after.removeprefix(directory).partition("/")[0] if inside else ""
        for at in range(bisect_left(names, max(start, first)), len(names)):
            if not names[at].startswith(start):
                return
            if (key := directory + names[at]).endswith("/"):
                yield from self._walk(key, "", after, continued)
            elif key > after:
                with contextlib.suppress(FileNotFoundError):  # just removed; the others are still there
                    about = (self._root / key).lstat()
                    yield StoredObject(key, about.st_size, about.st_mtime)


class _SortedNames:
    """Directory entries in key order. Large directories are cached, or each page of a listing would read them whole."""

    def __init__(self) -> None:
        self._cache: dict[str, list[str]] = {}
        self._lock = threading.Lock()  # held while reading, so that an older result never replaces a newer one

    def of(self, path: str, *, cached: bool) -> list[str]:
        """Subdirectories end with a slash. With ``cached``, the result of the latest read will do."""
        with self._lock:
            names = self._cache.pop(path, [])
            if not (cached and names):
                names = []
                with contextlib.suppress(FileNotFoundError, NotADirectoryError), os.scandir(path) as entries:
                    names = sorted(f"{it.name}/" if it.is_dir(follow_symlinks=False) else it.name for it in entries)
            if len(names) >= CACHED_FROM_NAMES:
                self._cache[path] = names
            if len(self._cache) > CACHED_DIRECTORIES:
                del self._cache[next(iter(self._cache))]
            return names


def _link(aside: Path, path: Path) -> bool:
    """Atomically hard-link a file to ``path`` unless that name exists; return whether the link was created."""
    try:
        path.hardlink_to(aside)
    except FileExistsError:
        if path.is_dir():
            raise
        return False
    return True


def _stays(path: str) -> bool:
    """Whether a relative path is canonical and cannot escape its root directory. The empty path is the root."""
    return not path or not any(name in ("", ".", "..") or "\0" in name for name in path.split("/"))
