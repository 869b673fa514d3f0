"""Gives a disk a new, empty file system, or an older one. That destroys data, so these operations trust no caller."""

from __future__ import annotations

import fcntl
import os
import re
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from chaos.machines.agent.hostops import MKFS, OpFailed, command, loops, op, wait_unmounted
from chaos.machines.agent.targetops.disks import while_mounted
from chaos.machines.agent.targetops.volumes import copy_image, copy_sparse, extents

OWN_IMAGES = re.compile(r"/(.+/)?blackstart/(clusters|audits)/bs[0-9a-f]{6}/disks")
"""The directories in which Blackstart makes the disks of a cluster or of a private copy."""
SUPERBLOCK_OFFSET, SUPERBLOCK_BYTES = 1024, 1024
MAGIC, UUID = slice(0x38, 0x3A), slice(0x68, 0x78)
EXT4_MAGIC = b"\x53\xef"
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
SNAPSHOT = ".snapshot.img"
CHUNK_BYTES = 1 << 20


def _require_own(device: str, directory: str, root: str = "") -> str:
    """The image behind a loop device. Raises unless the kernel says that it lies in one of our own directories.

    ``root`` is where the agent sees the host's files, if it runs in a container.
    """
    images = loops(directory) if OWN_IMAGES.fullmatch(directory) else {}
    for image, its_device in images.items():
        if its_device == device:
            return os.path.join(root.rstrip("/") + directory, os.path.basename(image))
    raise OpFailed(f"{device} is not a disk that Blackstart has made in {directory}")


@op
def disk_uuid(device: str, directory: str) -> str:
    """The UUID of the file system on one of our own disks; empty if it has none."""
    _require_own(device, directory)
    with open(device, "rb") as disk:
        superblock = os.pread(disk.fileno(), SUPERBLOCK_BYTES, SUPERBLOCK_OFFSET)
    return superblock[UUID].hex() if superblock[MAGIC] == EXT4_MAGIC else ""


@op
def format_disk(device: str, directory: str, root: list[int]) -> None:
    """Destroy all data on one of our own disks, once it is unmounted. ``root``: the new root's user, group and mode."""
    _require_own(device, directory)
    wait_unmounted([device])
    _require_own(device, directory)  # again, since a loop device may be given to another image during the wait
    user, group, mode = root
    command([*MKFS, "-E", f"root_owner={user}:{group},lazy_itable_init=1", device])
    path = tempfile.gettempdir()

    def finish() -> None:
        os.rmdir(f"{path}/lost+found")  # initdb insists on an empty directory
        os.chmod(path, mode)

    while_mounted(device, path, finish)


@contextmanager
def _file_system(path: str, device: str) -> Iterator[int]:
    """A descriptor of the directory at ``path``. Raises unless it lies on the device: the host's must never freeze."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        if os.fstat(descriptor).st_dev != os.stat(device).st_rdev:
            raise OpFailed(f"{path} does not lie on {device}")
        yield descriptor
    finally:
        os.close(descriptor)


@op
def snapshot_disk(device: str, directory: str, root: str, path: str) -> None:
    """Copy one of our own disks while it is mounted at ``path``. Its writers wait meanwhile."""
    image = _require_own(device, directory, root)
    with _file_system(path, device) as descriptor:
        fcntl.ioctl(descriptor, FIFREEZE)
        try:
            copy_sparse(image, f"{image}.partial.img")
        finally:
            fcntl.ioctl(descriptor, FITHAW)
    os.replace(f"{image}.partial.img", image + SNAPSHOT)


@op
def restore_snapshot(device: str, directory: str, root: str) -> None:
    """Put one of our own disks back to its snapshot, if it has one, once it is unmounted."""
    image = _require_own(device, directory, root)
    if os.path.exists(image + SNAPSHOT):
        copy_image(image + SNAPSHOT, image, device)


@op
def equals_snapshot(device: str, directory: str, root: str) -> bool:
    """Whether the disk has a snapshot, and the device shows all of that snapshot's data."""
    path = _require_own(device, directory, root) + SNAPSHOT
    if not os.path.exists(path):
        return False
    with open(path, "rb") as snapshot, open(device, "rb") as disk:
        for start, end in extents(snapshot.fileno()):
            for offset in range(start, end, CHUNK_BYTES):
                length = min(CHUNK_BYTES, end - offset)
                if os.pread(snapshot.fileno(), length, offset) != os.pread(disk.fileno(), length, offset):
                    return False
    return True


@op
def drop_snapshot(device: str, directory: str, root: str, path: str | None) -> None:
    """Delete a disk's snapshot, and thaw its file system if that is mounted at ``path``."""
    image = _require_own(device, directory, root)
    if path is not None:
        with _file_system(path, device) as descriptor, suppress(OSError):  # EINVAL: it is not frozen
            fcntl.ioctl(descriptor, FITHAW)
    Path(image + SNAPSHOT).unlink(missing_ok=True)
