"""Finds, stops and starts a service on a Linux host, and checks its disk, for the faults that target it.

A service is given as ``{"unit": name}`` of systemd, or as ``{"pidfile": path, "start": command}``.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import pwd
import shlex
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from chaos.machines.agent.hostops import CGROUPS, OpFailed, boot_clock, command, kill, op, start_time, wait_unmounted
from chaos.machines.agent.targetops.disks import mounts, own_disk, write_and_sync
from chaos.machines.agent.targetops.inside import Process, alive, family, kill_family, pids, status, wait_until
from chaos.machines.agent.targetops.units import shown, stop_unit

Service = Mapping[str, Any]
START_TIMEOUT_S = 20.0
CLOCK_SLACK_S = 2.0


@op
def service_process(service: Service) -> list[int] | None:
    """The service's main process as ``[pid, start time]``; None while the service is stopped."""
    try:
        pid = int(shown(service["unit"], "MainPID") if "unit" in service else first_line_of(service["pidfile"]))
        if pid <= 1 or (started := start_time(pid)) is None:
            return None
        return [pid, started] if "unit" in service or wrote(pid, started, service["pidfile"]) else None
    except (FileNotFoundError, ValueError):
        return None


def first_line_of(path: str) -> str:
    return Path(path).read_text().partition("\n")[0]


def wrote(pid: int, started: int, pidfile: str) -> bool:
    """Whether a pidfile can refer to this process: the pid was not reused since, and root or its user owns the file."""
    file, age_s = os.stat(pidfile), boot_clock() - started / os.sysconf("SC_CLK_TCK")
    return time.time() - age_s <= file.st_mtime + CLOCK_SLACK_S and str(file.st_uid) in ("0", *status(pid, "Uid"))


@op
def service_cgroup(service: Service) -> str | None:
    """The cgroup that holds only this service; None unless it is a systemd unit under cgroup v2."""
    group = shown(service["unit"], "ControlGroup") if "unit" in service else ""
    return f"{CGROUPS}{group}" if group and Path(f"{CGROUPS}{group}/cgroup.freeze").exists() else None


@op
def service_disk(process: Process, path: str) -> dict[str, Any]:
    """Check a service's disk as ``own_disk`` does, and that no other process or mount would block unmounting it."""
    disk, own = own_disk(process, path), {os.getpid(), *(pid for pid, _ in family(process))}
    here = [one for one in mounts("self") if one["number"] == disk["number"] or one["path"].startswith(f"{path}/")]
    if [one["path"] for one in here] != [path]:
        raise OpFailed(f"{path} is not the only mount of or below {disk['device']}")
    for pid in sorted(set(pids()) - own):
        with contextlib.suppress(OSError):
            for link in (Path(f"/proc/{pid}/cwd"), *Path(f"/proc/{pid}/fd").iterdir()):
                if link.readlink().is_relative_to(path) and link.stat().st_dev == os.stat(path).st_dev:
                    raise OpFailed(f"{path} is also used by {' '.join(status(pid, 'Name'))} (process {pid})")
    return {"path": path, "device": disk["device"], "options": f"{here[0]['flags']},{here[0]['options']}"}


def as_login() -> dict[str, Any]:
    """:mod:`subprocess` arguments that run a target file's commands as the login user, not as sudo's user."""
    if "SUDO_UID" not in os.environ:
        return {}
    user = pwd.getpwuid(int(os.environ["SUDO_UID"]))
    env = {**os.environ, "HOME": user.pw_dir, "USER": user.pw_name, "LOGNAME": user.pw_name}
    groups = os.getgrouplist(user.pw_name, user.pw_gid)
    return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": groups, "env": env}


@op
def execute(argv: Sequence[str], timeout_s: float) -> tuple[int, str] | None:
    """Exit code and output of a program; None where it was killed for taking too long."""
    streams: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    try:
        done = subprocess.run(argv, timeout=timeout_s, check=False, **streams, **as_login())
    except subprocess.TimeoutExpired:
        return None
    return done.returncode, done.stdout[-(1 << 20) :].decode(errors="replace")


@op
def stop_service(service: Service, timeout_s: float = 30.0) -> None:
    """Stop a service gracefully, within ``timeout_s``."""
    if "unit" in service:
        stop_unit(service["unit"], timeout_s)
    elif (process := service_process(service)) is not None:
        kill([process], signal.SIGTERM)
        if not wait_until(lambda: not alive(process), timeout_s):
            raise OpFailed(f"process {process[0]} still runs {timeout_s:g} s after SIGTERM")


@op
def revive(service: Service, disk: Mapping[str, str] | None = None) -> None:
    """Start the service if it is down. ``disk`` is remounted first, unless the service is running and it works."""
    lock = os.open("/run", os.O_RDONLY)  # this host's reaper and a controller may come at the same moment
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if "unit" in service and shown(service["unit"], "ActiveState") == "deactivating":
            stop_service(service)  # it still has a process, but would end up stopped
        process = service_process(service)
        if disk is not None and (process is None or write_and_sync(disk["path"]) in ("EIO", "EROFS")):
            if process is not None:
                kill_family(process)
            stop_service(service)
            remount(**disk)
        if service_process(service) is None:
            start(service)
    finally:
        os.close(lock)


def remount(path: str, device: str, options: str) -> None:
    def unmounted() -> bool:
        with contextlib.suppress(OpFailed):  # busy: the threads of a process outlive its death by a moment
            command(["umount", path])
        return not any(one["path"] == path for one in mounts("self"))

    # Held open, a loop device of 'mount -o loop' does not go away with its mount.
    with open(device, "rb"):
        if not wait_until(unmounted, 5.0):
            raise OpFailed(f"{path} cannot be unmounted: 'fuser -m {path}' shows who uses it")
        wait_unmounted([device])
        command(["mount", "-t", "ext4", "-o", options, device, path])


def start(service: Service) -> None:
    if "unit" in service:
        with contextlib.suppress(OpFailed):  # our crashes count against its limit of starts
            command(["systemctl", "reset-failed", "--", service["unit"]])
        command(["systemctl", "start", "--no-block", "--", service["unit"]])
    else:
        quiet: dict[str, Any] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
        subprocess.run(["setsid", "--fork", *service["start"]], check=False, **quiet, **as_login())
    if not wait_until(lambda: service_process(service) is not None, START_TIMEOUT_S):
        how = "its start" if "unit" in service else shlex.join(service["start"])
        named = service.get("unit") or service["pidfile"]
        raise OpFailed(f"{named} names no process {START_TIMEOUT_S:g} s after {how}: start the service manually")


@op
def leave_mark(path: str) -> None:
    """Write a small marker file without syncing it, so that a power-off should lose it."""
    with open(path, "x") as file:
        file.write("not synced: must not survive\n")


@op
def take_file(path: str) -> int:
    """Remove a file durably; returns its size."""
    try:
        size = os.lstat(path).st_size
        os.unlink(path)
    except FileNotFoundError:
        return 0
    sync_directory(os.path.dirname(path))
    return size


@op
def sync_directory(path: str) -> None:
    """Sync a directory, so that a power-off cannot bring a removed file back. Disk errors are ignored."""
    with contextlib.suppress(OSError):
        directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(directory)
        finally:
            os.close(directory)
