"""Samples this machine's CPU usage by owner during a run, from Linux's ``/proc``. Elsewhere nothing is recorded.

A process counts as unrelated only on evidence, since that can turn a failed run into an invalid one. Usage that the run
may have caused, such as by kernel threads and the container engine, stays unattributed.
"""

from __future__ import annotations

import contextlib
import os
import re
import threading
from collections.abc import Callable, Collection, Iterator
from pathlib import Path
from typing import Literal, NamedTuple

import msgspec

from blackstart._shared.background import in_background
from chaos.engine.run_delay import RunDelay
from reports.rundir.host import HostSample

EVERY_S = 1.0
PROC = Path("/proc")
ENGINE = ("docker", "containerd", "runc", "crun", "conmon", "fuse-overlayfs", "rootlesskit", "slirp4netns")
CONTROL_PLANE = ("kube", "k3s", "etcd", "crio")
"""Name prefixes of the processes of a container engine, and of Kubernetes."""
KERNEL_THREAD = 0x00200000
"""``PF_KTHREAD`` among a process's flags."""
_CONTAINER = re.compile(rb"[0-9a-f]{64}")

Owner = Literal["own", "other", "unattributed"]
Unmarked = Literal["nowhere", "containers", "pods", "anywhere"]
"""Where a system may have processes that neither descend from the controller nor bear the cluster's id."""


class ProcessTimes(NamedTuple):
    """One line of ``/proc/PID/stat``."""

    pid: int
    name: str
    parent: int
    kernel: bool
    started: int
    ticks: int
    children_ticks: int
    """Ticks of reaped children, which account for short-lived processes."""


class Ticks(NamedTuple):
    """CPU time since boot in clock ticks, by category. ``own`` and ``other`` cover only observed processes."""

    total: int
    busy: int
    steal: int
    own: int
    other: int
    waited: float | None = None
    """How long the run's own threads have waited for a core; None if the kernel does not tell."""


class CpuAccounting:
    """Splits the host's CPU time between this run (process ``controller``, cluster id ``mark``, private
    ``copies``) and all others."""

    def __init__(
        self, controller: int, mark: str, unmarked: Unmarked, proc: Path = PROC, copies: Collection[str] = ()
    ) -> None:
        self._copies = copies
        self._controller, self._mark, self._unmarked, self._proc = controller, mark.encode(), unmarked, proc
        self._owners: dict[tuple[int, int, str], Owner] = {}
        self._parents_of_own: set[int] = set()
        """They inherit the run's time when its processes end."""
        self._counted: dict[int, tuple[ProcessTimes, Owner, int]] = {}
        """By id, the processes of the last reading, with the ticks that were counted for each."""
        self._ended: dict[Owner, int] = {"own": 0, "other": 0, "unattributed": 0}
        self._run_delay = RunDelay(proc)
        self._own_containers = set(_CONTAINER.findall(self._read(controller, "cgroup")))

    def read(self) -> Ticks:
        user, nice, system, idle, iowait, irq, softirq, steal = map(int, (self._proc / "stat").read_text().split()[1:9])
        processes = {process.pid: process for process in self._processes()}
        known, self._owners = self._owners, {}

        def owner_of(process: ProcessTimes) -> Owner:
            key = (process.pid, process.started, process.name)
            if key not in self._owners:
                parent = processes.get(process.parent)
                inherited = parent is not None and parent.started <= process.started and owner_of(parent) == "own"
                self._owners[key] = known.get(key) or ("own" if inherited else self._classify(process, processes))
            return self._owners[key]

        self._parents_of_own.update(process.parent for process in processes.values() if owner_of(process) == "own")
        counted = {}
        for pid, process in processes.items():
            owner = owner_of(process)
            counted[pid] = (process, owner, process.ticks + process.children_ticks * self._inherits(pid, owner))
        self._keep_ended(counted)
        ticks = dict(self._ended)
        for _, owner, count in counted.values():
            ticks[owner] += count
        busy = user + nice + system + irq + softirq
        # Where the system's processes cannot be told from others, all of these may have waited for the run.
        waiters = ("own",) if self._unmarked == "nowhere" else ("own", "unattributed")
        pids = [pid for pid, (process, owner, _) in counted.items() if owner in waiters and not process.kernel]
        waited_s = self._run_delay.read_s(pids)
        waited = None if waited_s is None else waited_s * os.sysconf("SC_CLK_TCK")
        return Ticks(busy + idle + iowait + steal, busy, steal, ticks["own"], ticks["other"], waited)

    def _inherits(self, pid: int, owner: Owner) -> bool:
        """Whether the ticks of the children that a process has waited for count as its own."""
        return owner == "own" or pid not in self._parents_of_own

    def _keep_ended(self, counted: dict[int, tuple[ProcessTimes, Owner, int]]) -> None:
        """Add exited processes' CPU ticks to their owner's total, unless an ancestor of that owner has them."""
        before, self._counted = self._counted, counted
        for pid in before.keys() - counted.keys():
            process, owner, count = before[pid]
            heir = process.parent
            while heir in before and heir not in counted:
                heir = before[heir][0].parent
            inherited_as = counted[heir][1] if heir in counted and self._inherits(heir, counted[heir][1]) else None
            if inherited_as != owner:
                self._ended[owner] += count
            # Whoever reaps a pod's process would seem to have used, in one second, all the CPU of its life.
            if inherited_as == "other" and owner != "other":
                self._ended["other"] -= process.ticks + process.children_ticks

    def _processes(self) -> Iterator[ProcessTimes]:
        for pid in map(int, filter(str.isdigit, os.listdir(self._proc))):
            head, _, tail = self._read(pid, "stat").decode(errors="replace").rpartition(")")
            if fields := tail.split():
                kernel = bool(int(fields[6]) & KERNEL_THREAD)
                name, ticks = head.partition("(")[2], [int(field) for field in fields[11:15]]
                yield ProcessTimes(pid, name, int(fields[1]), kernel, int(fields[19]), sum(ticks[:2]), sum(ticks[2:]))

    def _classify(self, process: ProcessTimes, processes: dict[int, ProcessTimes]) -> Owner:
        if process.pid == self._controller:
            return "own"
        # The first process inherits orphans, and with them the time of the run's detached processes.
        if process.kernel or process.pid == 1 or process.name.startswith(ENGINE):
            return "unattributed"
        cgroup = self._read(process.pid, "cgroup")
        contained = not self._own_containers.issuperset(_CONTAINER.findall(cgroup))
        mounts = self._read(process.pid, "mountinfo") if contained else b""
        if self._mark in cgroup + self._read(process.pid, "cmdline") + mounts:
            return "own"
        if any(copy.encode() in mounts for copy in list(self._copies)):
            return "own"
        if self._unmarked == "anywhere" or (contained and self._unmarked in ("containers", "pods")):
            return "unattributed"
        if self._unmarked == "pods" and process.name.startswith(CONTROL_PLANE):
            return "unattributed"
        if not contained and _started_by_engine(process, processes):
            return "unattributed"
        # A container that is still being set up has not got its mounts yet.
        return "unattributed" if contained and not mounts else "other"

    def _read(self, pid: int, name: str) -> bytes:
        try:
            with open(f"{self._proc}/{pid}/{name}", "rb") as file:  # to make a Path takes longer than to read it
                return file.read()
        except OSError:
            return b""  # it has ended


def _started_by_engine(process: ProcessTimes, processes: dict[int, ProcessTimes]) -> bool:
    """Whether a process descends from the container engine, as the helpers that set up a container's network do."""
    parent = processes.get(process.parent)
    if parent is None or parent.started > process.started:  # the parent's id was reused
        return False
    return parent.name.startswith(ENGINE) or _started_by_engine(parent, processes)


def sample_between(before: Ticks, after: Ticks, begin_s: float, end_s: float) -> HostSample:
    """CPU shares between two readings. Readings are not atomic, so shares are capped at the machine's busy time, with
    the run's own allotted first."""
    total, busy = max(after.total - before.total, 1), after.busy - before.busy
    own = min(max(after.own - before.own, 0), busy)
    other = min(max(after.other - before.other, 0), busy - own)
    waited = None if before.waited is None or after.waited is None else after.waited - before.waited

    def share(ticks: float) -> float:
        return round(ticks / total, 3)

    return HostSample(
        begin_s=round(begin_s, 3),
        end_s=round(end_s, 3),
        own=share(own),
        other=share(other),
        steal=share(after.steal - before.steal),
        unattributed=share(busy - own - other),
        waited=None if waited is None else share(waited),
    )


@contextlib.contextmanager
def host_sampled(
    path: Path, now: Callable[[], float], mark: str, unmarked: Unmarked, copies: Collection[str] = ()
) -> Iterator[None]:
    """Append a sample of the host's CPU usage to ``path`` every second until the block ends."""
    if not (PROC / "stat").exists():
        yield
        return

    def run(closing: threading.Event) -> None:
        accounting = CpuAccounting(os.getpid(), mark, unmarked, copies=copies)
        begin_s, before = now(), accounting.read()
        # A full disk ends the run through its event log; samples that are missing excuse no failure.
        with contextlib.suppress(OSError), path.open("ab", buffering=0) as file:
            while not closing.wait(EVERY_S):
                end_s, after = now(), accounting.read()
                file.write(msgspec.json.encode(sample_between(before, after, begin_s, end_s)) + b"\n")
                begin_s, before = end_s, after

    with in_background(run, "host-sampler"):
        yield
