"""Disk faults. No file system is changed before :func:`own_disk` has verified that it is the target's alone."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import functools
import os
import re
import struct
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

from chaos.machines.agent.hostops import EXT4_IOC_SHUTDOWN, OPS, OpFailed, make_disks, op, release_disks
from chaos.machines.agent.targetops.inside import Process, enter, in_thread, libc, pid_of
from chaos.machines.agent.targetops.programs import detach

T = TypeVar("T")
LOOP_SET_STATUS64, LOOP_GET_STATUS64, LOOP_INFO_BYTES, LO_SIZELIMIT_AT = 0x4C04, 0x4C05, 232, 32
MS_REMOUNT, MS_SLAVE_TREE, CLONE_NEWNS = 32, 0x84000, 0x20000
FREED_BYTES = 32 << 20
"""What a filler that flaps gives back each time: room for a segment of a database's log."""
KEPT_BYTES = 4096
"""What it always keeps, since an empty filler is one that somebody has emptied for good."""
WATCH_S = 0.001
SYSTEM = {
    "/", "/boot", "/etc", "/home", "/opt", "/root", "/srv", "/tmp", "/usr", "/var", "/var/lib", "/var/lib/docker",
    "/var/log", "/var/tmp",
}  # fmt: skip
"""A file system that is mounted at one of these is a machine's, and no program's own."""


def mounts(pid: int | str) -> list[dict[str, str]]:
    found = []
    for line in Path(f"/proc/{pid}/mountinfo").read_text(errors="replace").splitlines():
        words = [re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), word) for word in line.split(" ")]
        named = dict(zip(("number", "root", "path", "flags"), words[2:6], strict=True))
        found.append(named | dict(zip(("type", "device", "options"), words[-3:], strict=True)))
    return found


@op
def own_disk(process: Process, path: str) -> dict[str, Any]:
    """Describe the target's mount at ``path``; raise unless it is an entire ext4 file system and no system volume."""
    seen = mounts(pid_of(process))
    mount = next((one for one in reversed(seen) if one["path"] == os.path.normpath(path)), None)
    if mount is None and not os.path.lexists(f"/proc/{process[0]}/root{path}"):
        raise OpFailed(f"{path} is not a file system of its own: it does not exist")
    if mount is None or mount["root"] != "/":
        raise OpFailed(f"{path} is not a file system of its own: mount one there")
    for other in (*seen, *mounts(1), *mounts("self")):
        if other["number"] == mount["number"] and other["path"] in SYSTEM:
            raise OpFailed(f"{path} is the file system of {other['path']}: mount one of its own there")
    if mount["type"] != "ext4":
        raise OpFailed(f"{path} is {mount['type']}, not ext4")
    name = Path(f"/sys/dev/block/{mount['number']}").resolve().name
    if "errors=panic" in Path(f"/proc/fs/ext4/{name}/options").read_text():
        raise OpFailed(f"{path} is mounted with errors=panic: an error would take the machine down")
    return {**mount, "device": f"/dev/{name}", "partition": Path(f"/sys/class/block/{name}/partition").exists()}


@op
def shut_disk(process: Process, path: str, flag: int = 0) -> None:
    """Shut down the target's file system: all I/O fails with EIO until it is mounted again. Flag 0 loses no writes."""
    number = own_disk(process, path)["number"]
    descriptor = os.open(f"/proc/{process[0]}/root{path}", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        if os.fstat(descriptor).st_dev != os.makedev(*map(int, number.split(":"))):
            raise OpFailed(f"{path} was unmounted a moment ago")
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("<I", flag))
    finally:
        os.close(descriptor)


@op
def abort_disk(process: Process, path: str) -> None:
    """Make the target's ext4 read-only, as after an error. A plain remount fails while files are open for writing."""
    own_disk(process, path)

    def remount() -> None:
        enter(process, "mnt")
        kept = os.statvfs(path).f_flag & (os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC)
        libc("mount", None, path.encode(), None, MS_REMOUNT | kept, b"abort")

    in_thread(remount)


def unshare_mounts() -> None:
    """Give the calling thread a mount namespace of its own, whose new mounts nobody else sees.

    It follows the host's unmounts. A private copy of a stopped container's volume would keep that disk busy.
    """
    libc("unshare", CLONE_NEWNS)
    libc("mount", None, b"/", None, MS_SLAVE_TREE, None)


def while_mounted(device: str, path: str, work: Callable[[], T]) -> T:
    """Call ``work`` in a thread that alone sees the device mounted at ``path``, so that no mount can be left behind."""

    def mounted() -> T:
        unshare_mounts()
        libc("mount", device.encode(), path.encode(), b"ext4", 0, b"errors=remount-ro")
        try:
            return work()
        finally:
            libc("umount", path.encode())

    return in_thread(mounted)


@op
@functools.cache
def try_abort() -> str:
    """The error that writes get after :func:`abort_disk`, tried on a scratch file system that no other thread sees."""

    def attempt() -> str:
        libc("mount", None, directory.encode(), None, MS_REMOUNT, b"abort")
        return write_and_sync(directory)

    with tempfile.TemporaryDirectory(prefix="blackstart-trial-") as directory:
        try:
            (device,) = make_disks([{"image": f"{directory}/trial.img", "size": 32 << 20, "owner": [0, 0]}]).values()
            return while_mounted(device, directory, attempt)
        finally:
            release_disks(directory)


@op
def loop_status(device: str) -> dict[str, Any]:
    """Which ``file`` is behind a loop device, and the ``limit`` of its size."""
    with open(device, "rb", buffering=0) as loop:
        info = fcntl.ioctl(loop, LOOP_GET_STATUS64, bytes(LOOP_INFO_BYTES))
    return {"file": info[:16].hex(), "limit": struct.unpack_from("=Q", info, LO_SIZELIMIT_AT)[0]}


@op
def limit_loop(device: str, file: str, limit: int) -> None:
    """Limit a loop device to ``limit`` bytes (0: no limit), unless its backing file is no longer ``file``."""
    try:
        with open(device, "r+b", buffering=0) as loop:
            info = bytearray(fcntl.ioctl(loop, LOOP_GET_STATUS64, bytes(LOOP_INFO_BYTES)))
            if info[:16].hex() == file:
                struct.pack_into("=Q", info, LO_SIZELIMIT_AT, limit)
                fcntl.ioctl(loop, LOOP_SET_STATUS64, bytes(info))
    except OSError as error:
        if error.errno != errno.ENXIO:  # detached
            raise


def write_and_sync(directory: str, times: int = 1) -> str:
    """Write and sync an unnamed file, which cannot be left behind; return the errno name, or empty on success."""
    try:
        with open(os.open(directory, os.O_TMPFILE | os.O_WRONLY, 0o600), "wb", buffering=0) as file:
            for _ in range(times):
                os.pwrite(file.fileno(), bytes(4096), 0)
                os.fdatasync(file.fileno())
    except OSError as error:
        # ext4 also says ENOSPC if it cannot read which inodes are free, and ENOMEM if it cannot reach a block.
        cause = (error.errno in (errno.ENOSPC, errno.ENOMEM) and touch_and_sync(directory)) or error.errno
        if cause == errno.ENOMEM:  # on a failing disk, that has aborted the journal
            cause = touch_and_sync(directory) or cause
        if cause == errno.ENOMEM and _exceeds_its_device(directory):  # newer kernels keep the journal going
            cause = errno.EIO
        return errno.errorcode[cause or errno.EIO]
    return ""


def _exceeds_its_device(directory: str) -> bool:
    """Whether a file system has blocks beyond the end of its device, as after :func:`limit_loop`."""
    try:
        device, usage = os.stat(directory).st_dev, os.statvfs(directory)
        with open(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/size") as sectors:
            return usage.f_blocks * usage.f_frsize > 512 * int(sectors.read())
    except OSError:
        return False


def touch_and_sync(directory: str) -> int | None:
    """Sync a change that needs no space; return the errno if that fails."""
    try:
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            os.utime(descriptor)
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
    except OSError as error:
        return error.errno
    return None


@op
def try_disk(process: Process, path: str) -> str:
    """Probe the target's mount with :func:`write_and_sync`; return ``ended`` if the target has exited."""
    with contextlib.suppress(OpFailed):
        error = write_and_sync(f"/proc/{pid_of(process)}/root{path}")
        if error not in ("ENOENT", "ESRCH"):
            return error
    return "ended"


@op
def break_and_try_disk(process: Process, path: str, call: str, args: dict[str, Any]) -> str:
    """Carry out the operation ``call``, then :func:`write_and_sync` on the victim's mount. That is held open meanwhile,
    since many programs exit at the first error, and their mounts go with them."""
    descriptor = os.open(f"/proc/{pid_of(process)}/root{path}", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        OPS[call](**args)
        return write_and_sync(f"/proc/self/fd/{descriptor}")
    finally:
        os.close(descriptor)


@op
def grow_filler(path: str, left: int, at_most: int) -> None:
    """Let a filler take the room beyond ``left`` bytes, unless that is more than ``at_most``.

    One that somebody has deleted or emptied stays so.
    """
    try:
        descriptor = os.open(path, os.O_WRONLY | os.O_CLOEXEC | os.O_NOFOLLOW)
    except FileNotFoundError:
        return
    try:
        disk = os.fstatvfs(descriptor)  # before the size, so that what emptying the file frees is never taken
        room = disk.f_bavail * disk.f_frsize - left
        size = os.fstat(descriptor).st_size
        if size and 0 < room <= at_most:
            os.posix_fallocate(descriptor, size, room)
    except OSError as error:
        if error.errno != errno.ENOSPC:  # the node has taken some of it
            raise
    finally:
        os.close(descriptor)


def shrink_filler(path: str) -> None:
    """Let a filler give some room back. One that somebody has deleted or emptied stays so."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CLOEXEC | os.O_NOFOLLOW)
    try:
        size = os.fstat(descriptor).st_size
        if size > KEPT_BYTES:
            os.ftruncate(descriptor, max(KEPT_BYTES, size - FREED_BYTES))
            os.fsync(descriptor)  # ext4 gives the blocks out again only after that
    finally:
        os.close(descriptor)


@op
def flap_filler(path: str, left: int, every_s: float, lease_s: float) -> None:
    """Free a full disk and fill it again, over and over, in the background. Run through ``apart``.

    It never creates the filler, so it cannot bring back one that an undo has removed. Nor does it keep the file open,
    which would keep the disk of a node that has died mounted.
    """
    detach(lease_s)
    while True:
        time.sleep(every_s / 2)
        with contextlib.suppress(OSError):  # the node may be down; count_fills is the proof
            shrink_filler(path)
        time.sleep(every_s / 2)
        with contextlib.suppress(OSError):
            grow_filler(path, left, at_most=1 << 62)


@op
def count_fills(directory: str, full_at: int, wanted: int, timeout_s: float) -> int:
    """Watch a file system, and count how often its free bytes fall to ``full_at``, up to ``wanted`` times."""
    deadline = time.monotonic() + timeout_s
    fills, was_full = 0, True
    while fills < wanted and time.monotonic() < deadline:
        disk = os.statvfs(directory)
        is_full = disk.f_bavail * disk.f_frsize <= full_at
        fills += is_full and not was_full
        was_full = is_full
        time.sleep(WATCH_S)
    return fills


@op
def list_files(directory: str) -> dict[str, int]:
    """The regular files at and below a directory, by their path below it, and their sizes."""
    found = {}
    for path, _, names in os.walk(directory):
        for name in names:
            file = os.path.join(path, name)
            with contextlib.suppress(FileNotFoundError):
                found[os.path.relpath(file, directory)] = os.lstat(file).st_size
    return found
