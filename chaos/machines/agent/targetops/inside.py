"""Finds and signals a fault target's processes, and runs code inside their namespaces."""

from __future__ import annotations

import contextlib
import ctypes
import os
import signal
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TypeVar

from chaos.machines.agent.hostops import STEP_S, OpFailed, boot_clock, kill, op, start_time

CLONE_FS = 0x200
Process = Sequence[int]
T = TypeVar("T")
_held_networks: dict[tuple[int, ...], int] = {}
_libc = ctypes.CDLL(None, use_errno=True)


def libc(function: str, *arguments: Any) -> None:
    """A system call that :mod:`os` lacks. Raises OSError."""
    if getattr(_libc, function)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


@op
def alive(process: Process) -> bool:
    """Whether this very process still runs."""
    return start_time(process[0]) == process[1]


def pid_of(process: Process) -> int:
    if not alive(process):
        raise OpFailed(f"process {process[0]} has ended")
    return process[0]


def status(pid: int, field: str) -> list[str]:
    """A line of ``/proc/PID/status``; empty where the process is gone."""
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/{pid}/status").read_text(errors="replace").splitlines():
            if line.startswith(f"{field}:"):
                return line.split()[1:]
    return []


def pids() -> list[int]:
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


@op
def family(process: Process) -> list[list[int]]:
    """The process and all its descendants, parents first; empty where it is gone."""
    children: dict[int, list[int]] = {}
    for pid in pids():
        for parent in status(pid, "PPid"):
            children.setdefault(int(parent), []).append(pid)
    found = [process[0]] if alive(process) else []
    for pid in found:
        found.extend(children.pop(pid, ()))
    if os.getpid() in found:
        raise OpFailed(f"process {process[0]} is an ancestor of the one that would have to undo the fault")
    return [[pid, started] for pid in found if (started := start_time(pid)) is not None]


def wait_until(condition: Callable[[], bool], timeout_s: float) -> bool:
    """Poll ``condition`` and return whether it became true before the timeout."""
    deadline = boot_clock() + timeout_s
    while not condition():
        if boot_clock() > deadline:
            return False
        time.sleep(4 * STEP_S)
    return True


def _stop_family(process: Process) -> list[list[int]]:
    """SIGSTOP the process and its descendants, and return them."""
    members: list[list[int]] = []
    # A child that was forked meanwhile, such as a database's new backend, would go on serving.
    while running := [member for member in family(process) if member not in members]:
        kill(running, signal.SIGSTOP)
        members += running
    return members


@op
def signal_family(process: Process, name: str) -> None:
    """Send a signal, given by name, to the process and its descendants."""
    if name == "SIGSTOP":
        _stop_family(process)
    else:
        kill(family(process), signal.Signals[name])


@op
def kill_family(process: Process, timeout_s: float = 10.0) -> None:
    """SIGKILL the process and its descendants, and return when they are dead."""
    # Once a parent is dead, nothing tells whose child a process was.
    doomed = _stop_family(process)
    kill(doomed)
    if not wait_until(lambda: not any(map(alive, doomed)), timeout_s):
        raise OpFailed(f"process {process[0]} outlived SIGKILL by {timeout_s:g} s")


@op
def is_stopped(process: Process, timeout_s: float = 2.0) -> bool:
    """Whether a signal has stopped the process and its descendants."""
    members = family(process)
    return bool(members) and wait_until(lambda: all("T" in status(pid, "State") for pid, _ in members), timeout_s)


def in_thread(work: Callable[[], T]) -> T:
    """Run ``work`` in a temporary thread, so that namespaces that it enters never have to be left again."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(work).result()


def enter(process: Process, namespace: str) -> None:
    """Move the calling thread into a namespace of the process."""
    with open(f"/proc/{process[0]}/ns/{namespace}", "rb") as file:
        pid_of(process)  # after the open: until then the pid could become another's
        libc("unshare", CLONE_FS)
        libc("setns", file.fileno(), 0)


def _open_network(process: Process) -> int:
    descriptor = os.open(f"/proc/{pid_of(process)}/ns/net", os.O_RDONLY | os.O_CLOEXEC)
    try:
        pid_of(process)  # after the open: until then the pid could become another's
        if os.path.samestat(os.fstat(descriptor), os.stat("/proc/self/ns/net")):
            raise OpFailed(f"process {process[0]} has no network of its own: the fault would hit the whole machine")
    except BaseException:
        os.close(descriptor)
        raise
    return descriptor


@op
def hold_network(network: Process) -> None:
    """Keep a process's network namespace within reach after it has ended, until :func:`release_network`.

    Under CRI-O a pod has no sandbox process, so its namespace is known only by the container that a fault ends.
    """
    if tuple(network) not in _held_networks:
        _held_networks[tuple(network)] = _open_network(network)


@op
def release_network(network: Process) -> None:
    if (descriptor := _held_networks.pop(tuple(network), None)) is not None:
        os.close(descriptor)


def has_network(network: Process) -> bool:
    return tuple(network) in _held_networks or alive(network)


def in_network(network: Process | None, work: Callable[[], T]) -> T:
    """Run ``work`` in a process's network namespace. The host's is refused, unless requested by passing None."""
    if network is None:
        return work()
    held = _held_networks.get(tuple(network))
    descriptor = _open_network(network) if held is None else os.dup(held)

    def entered() -> T:
        libc("unshare", CLONE_FS)
        libc("setns", descriptor, 0)
        return work()

    try:
        return in_thread(entered)
    finally:
        os.close(descriptor)


def in_files(process: Process, work: Callable[[], T]) -> T:
    """Run ``work`` in a process's mount namespace and as its user, so that its symlinks cannot lead outside."""
    pid = pid_of(process)
    uid, groups = int(status(pid, "Uid")[3]), [status(pid, "Gid")[3], *status(pid, "Groups")]

    def entered() -> T:
        enter(process, "mnt")
        libc("setfsuid", uid)
        while True:  # one group at a time, because setgroups would change all our threads
            libc("setfsgid", int(groups.pop(0)))
            try:
                return work()
            except PermissionError:
                if not groups:
                    raise

    return in_thread(entered)


@op
def read_inside(process: Process, path: str) -> str:
    """The first MiB of a text file as the process sees it; empty where there is none."""

    def read() -> bytes:
        with contextlib.suppress(FileNotFoundError), open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            return file.read(1 << 20) or b""
        return b""

    return in_files(process, read).decode(errors="replace")
