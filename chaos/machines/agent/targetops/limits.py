"""Limits a target's CPU, memory, disk I/O and file descriptors. Nothing is taken from other processes.

With cgroup v1 the victim's processes move into a new group below their own, which goes with the fault. With v2 a
process is in one group for everything, so the limit is set on that group, which must hold the victim alone.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import resource
import tempfile
import time
from pathlib import Path
from typing import Any

from chaos.machines.agent.hostops import CGROUPS, OPS, OpFailed, boot_clock, cgroup_pids, op, start_time
from chaos.machines.agent.targetops.disks import unshare_mounts, write_and_sync
from chaos.machines.agent.targetops.inside import Process, family, libc, pid_of, status, wait_until


def groups_of(pid: int) -> dict[str, str]:
    """A process's cgroup paths by controller; the key for cgroup v2 is the empty string."""
    lines = (line.split(":", 2) for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines())
    return {name: path for _, names, path in lines for name in names.split(",")}


@op
def group_for(process: Process, own: str | None, controller: str, tag: str, unit: str = "") -> dict[str, Any]:
    """Choose the cgroup in which to limit a target's cpu, memory or io; return its ``path`` and ``v1``. ``own`` is the
    cgroup that holds only the target, if there is one. Sets no limit yet. A ``unit`` gets controllers on demand."""
    groups, old_name = groups_of(pid_of(process)), controller.replace("io", "blkio")
    if old_name in groups:
        return {"path": str(Path(f"{CGROUPS}/{old_name}{groups[old_name]}", tag)), "v1": True}
    if own is None:
        raise OpFailed("it has no control group of its own: run it as a systemd unit")
    if Path(own).parent.parent == CGROUPS / "blackstart":  # the local runtime's groups get a controller on demand
        for above in (Path(own).parent.parent, Path(own).parent):
            with contextlib.suppress(OSError):
                (above / "cgroup.subtree_control").write_text(f"+{controller}")
    if not (unit or Path(own, f"{controller}.max").exists()):
        raise OpFailed(f"its control group lacks {controller}: add it to cgroup.subtree_control above {own}")
    return {"path": own, "v1": False}


@op
def read_setting(path: str, name: str) -> str:
    """Read a setting from a cgroup's control file; empty if its controller is not enabled."""
    return Path(path, name).read_text().strip() if name in os.listdir(path) else ""


def move(pids: list[int], group: Path) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            (group / "cgroup.procs").write_text(str(pid))


@op
def confine(process: Process, path: str, v1: bool, settings: dict[str, str]) -> None:
    """Apply resource limits to the target, in the cgroup chosen by :func:`group_for`."""
    if v1:
        os.mkdir(path)
    for name, value in settings.items():
        Path(path, name).write_text(value)
    if v1:
        move([pid for pid, _ in family(process)], Path(path))


@op
def release(path: str, v1: bool, settings: dict[str, str]) -> None:
    """Revert the cgroup limits of :func:`confine`; ``settings`` are the original values."""

    def removed() -> bool:
        move(cgroup_pids(path), Path(path).parent)
        with contextlib.suppress(OSError):  # busy: somebody forked meanwhile
            os.rmdir(path)
        return not os.path.isdir(path)

    with contextlib.suppress(FileNotFoundError):
        for name, value in settings.items():
            Path(path, name).write_text(value)
    if v1 and not wait_until(removed, 5.0):
        raise OpFailed(f"cgroup {path} still has processes {cgroup_pids(path)}")


@op
def remove_groups(prefix: str) -> None:
    """Remove the empty v1 cgroups that are left behind when a target is removed while a fault is active."""
    for controller in ("cpu", "memory", "blkio"):
        for path, _, _ in os.walk(CGROUPS / controller, topdown=False):
            if os.path.basename(path).startswith(prefix):
                release(path, True, {})


# Probes, for ``apart``: each joins the group that the victim is in, whichever that is, and tries what it would.


def join(process: Process, controller: str) -> Path:
    groups, old_name = groups_of(pid_of(process)), controller.replace("io", "blkio")
    group = Path(f"{CGROUPS}/{old_name}{groups[old_name]}" if old_name in groups else f"{CGROUPS}{groups['']}")
    move([os.getpid()], group)
    return group


def figure(file: Path, name: str) -> int:
    return int(dict(line.split() for line in file.read_text().splitlines()).get(name, 0))


@op
def try_cpu(process: Process, seconds: float) -> dict[str, float]:
    """Run a busy loop in the target's cgroup; return its ``share`` of a core and the group's ``throttled`` count."""
    stat = join(process, "cpu") / "cpu.stat"
    throttled, begun, used = figure(stat, "nr_throttled"), boot_clock(), time.process_time()
    while boot_clock() - begun < seconds:
        pass
    share = (time.process_time() - used) / (boot_clock() - begun)
    return {"share": share, "throttled": figure(stat, "nr_throttled") - throttled}


@op
def try_memory(process: Process, size: int) -> int:
    """Count how often the target's cgroup hits its memory limit while ``size`` bytes are read into the page cache.

    Such pages can be taken back at once, so the probe gets nobody killed.
    """
    with tempfile.TemporaryFile(dir="/var/tmp" if os.path.isdir("/var/tmp") else "/", buffering=0) as holes:
        holes.truncate(size)
        os.posix_fadvise(holes.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        buffer, group = bytearray(1 << 16), join(process, "memory")

        def refusals() -> int:
            old = group / "memory.failcnt"
            return int(old.read_text()) if old.exists() else figure(group / "memory.events", "max")

        before = refusals()
        while holes.readinto(buffer):
            pass
        return refusals() - before


@op
def try_syncs(process: Process, path: str, times: int) -> float:
    """Seconds that a write and its sync take, on average."""
    join(process, "io")
    begun = boot_clock()
    if error := write_and_sync(f"/proc/{process[0]}/root{path}", times):
        raise OpFailed(f"{path}: {error}")
    return (boot_clock() - begun) / times


# File descriptors.


@op
def descriptors(process: Process, left: int = 0) -> list[dict[str, Any]]:
    """For each target ``process``: its file descriptor ``limit``, how many more it can open (``free``), and the
    ``tight`` limit that would leave ``left`` free. A limit bounds descriptor numbers, not their count."""
    found = []
    for member in family(process):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            used = {int(name) for name in os.listdir(f"/proc/{member[0]}/fd")}
            limit = int(Path(f"/proc/{member[0]}/limits").read_text().partition("Max open files")[2].split()[0])
            tight = next(itertools.islice((number for number in itertools.count() if number not in used), left, None))
            free = limit - sum(number < limit for number in used)
            found.append({"process": member, "limit": limit, "free": free, "tight": min(tight, limit)})
    return found


@op
def limit_descriptors(process: Process, limits: dict[str, int]) -> dict[str, int]:
    """Set the target's soft file descriptor limits by pid; newer processes get the main one's. Returns the limits that
    the kernel then reports. Run through ``apart``: it assumes each process's real user, to avoid needing
    CAP_SYS_RESOURCE."""
    in_force = {}
    for pid, _ in family(process):
        with contextlib.suppress(ProcessLookupError, IndexError):
            os.setresgid(int(status(pid, "Gid")[0]), -1, -1)
            os.setresuid(int(status(pid, "Uid")[0]), -1, -1)
            hard = resource.prlimit(pid, resource.RLIMIT_NOFILE)[1]
            soft = limits.get(str(pid), limits[str(process[0])])
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (min(soft, hard), hard))
            in_force[str(pid)] = resource.prlimit(pid, resource.RLIMIT_NOFILE)[0]
    return in_force


@op
def with_devices(name: str, **args: Any) -> Any:
    """For ``apart``, in a container that has the host's processes but not its devices: carry out an operation with the
    devices that the host's first process may open."""
    join([1, start_time(1) or 0], "devices")
    unshare_mounts()
    libc("mount", b"devtmpfs", b"/dev", b"devtmpfs", 0, None)
    return OPS[name](**args)
