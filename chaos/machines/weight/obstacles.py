"""Finds why a run must not have a CPU weight: it lacks the right, or its processes would escape a limit. Read-only."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from chaos.machines.agent.host import is_root
from chaos.machines.agent.hostops import CGROUPS
from chaos.machines.agent.targetops.limits import groups_of
from chaos.machines.agent.targetops.weights import USUAL_SHARES, USUAL_WEIGHT, cpu_root, is_unified
from chaos.machines.docker import engine

ENGINE_SETTINGS = Path("/etc/docker/daemon.json")
UNLIMITED = {
    "cpu.max": r"max \d+",
    "cpu.cfs_quota_us": "-1",
    "cpu.idle": "0",
    "cpuset.cpus": "",
    "memory.max": "max",
    "memory.high": "max",
    "memory.swap.max": "max",
    "memory.limit_in_bytes": r"\d{19}",
    "io.max": "",
    "blkio.throttle.read_bps_device": "",
    "blkio.throttle.write_bps_device": "",
}
"""By the file of a control group, what it holds if it sets no limit."""
USUAL = {"cpu.shares": USUAL_SHARES, "cpu.weight": USUAL_WEIGHT}
_CONTAINER = re.compile("[0-9a-f]{64}")


class Obstacle(NamedTuple):
    """Why a run has no CPU weight, and what would help, if anything does."""

    why: str
    fix: str = ""


def uses_systemd() -> bool:
    """Whether the engine leaves the control groups of its containers to systemd. False without an engine."""
    if engine.missing() is not None:
        return False
    return bool(engine.ask(engine.socket_path(), "/info").get("CgroupDriver") == "systemd")


def obstacle() -> Obstacle | None:
    """None if this process may take a weight."""
    if sys.platform != "linux":
        return Obstacle("control groups need Linux")
    has_engine = engine.missing() is None
    if not (is_root() or has_engine):
        return Obstacle("it needs root, or a Docker engine on this machine", "sudo usermod -aG docker $USER")
    has_systemd = uses_systemd()
    return _of_the_kernel(has_systemd) or _of_the_caller(has_systemd) or (_of_the_engine() if has_engine else None)


def _of_the_kernel(has_systemd: bool) -> Obstacle | None:
    if is_root() and not os.access(cpu_root(), os.W_OK):
        return Obstacle(f"{cpu_root()} is missing or read-only", "mount the cgroup file system with its controller cpu")
    if not is_unified():
        return None if (cpu_root() / "cpu.shares").exists() else Obstacle("the kernel has no weights for groups")
    # Only systemd may switch a controller on in the root group, which we have not made.
    file = CGROUPS / ("cgroup.controllers" if has_systemd else "cgroup.subtree_control")
    if "cpu" not in file.read_text().split():
        return Obstacle("the controller cpu is off", f"echo +cpu | sudo tee {CGROUPS}/cgroup.subtree_control")
    return None


def _of_the_caller(has_systemd: bool) -> Obstacle | None:
    if os.getpriority(os.PRIO_PROCESS, 0) > 0 or os.sched_getscheduler(0) != os.SCHED_OTHER:
        return Obstacle("the command was given a priority of its own", "start it without nice or chrt")
    for group in map(Path, left_groups(has_systemd=has_systemd).values()):
        if engine.is_beside_it() or _CONTAINER.search(str(group)):
            return Obstacle("the command runs in a container, which it would leave", "start it outside")
        for limit in _limits_on(group):
            return Obstacle(f"the command would escape its limit {limit}", "start it outside that control group")
    return None


def _of_the_engine() -> Obstacle | None:
    """Containers with a parent of ours would leave the one in which the engine's administrator confines them."""
    with suppress(OSError, ValueError, AttributeError):
        if parent := json.loads(ENGINE_SETTINGS.read_text()).get("cgroup-parent"):
            return Obstacle(f"containers would leave {parent}, which {ENGINE_SETTINGS} names")
    roots = [CGROUPS] if is_unified() else [CGROUPS / name for name in ("cpu", "memory", "blkio")]
    for root in roots:
        for limit in _limits_on(root / ("system.slice" if uses_systemd() else "docker")):
            return Obstacle(f"containers would escape their limit {limit}")
    return None


def left_groups(*, has_systemd: bool) -> dict[str, str]:
    """The groups that this process would leave, by the root of each one's hierarchy."""
    groups = groups_of(os.getpid())
    if is_unified():
        return {str(CGROUPS): f"{CGROUPS}{groups['']}"}
    # systemd moves a process in every hierarchy that it manages.
    names = ("cpu", "cpuacct", "memory", "blkio", "pids", "devices", "name=systemd", "") if has_systemd else ("cpu",)
    left = {}
    for name in names:
        root = (CGROUPS / (name.removeprefix("name=") or "unified")).resolve()
        if name in groups and root.is_dir():
            left[str(root)] = f"{root}{groups[name]}"
    return left


def tasks_max(*, has_systemd: bool) -> int | None:
    """The limit on this process's number of tasks that it would leave. systemd sets one for nearly every process."""
    limits = []
    for group in left_groups(has_systemd=has_systemd).values():
        limits += [int(text) for _, text in _settings(Path(group), "pids.max") if text.isdecimal()]
    return min(limits, default=None)


def _limits_on(group: Path) -> Iterator[str]:
    """The limits of a group and of those above it, each with its file."""
    for name, unlimited in UNLIMITED.items():
        for file, text in _settings(group, name):
            if not re.fullmatch(unlimited, text):
                yield f"'{text}' in {file}"
    for name, usual in USUAL.items():
        for file, text in _settings(group, name):
            if int(text) < usual:
                yield f"'{text}' in {file}"


def _settings(group: Path, name: str) -> Iterator[tuple[Path, str]]:
    for directory in (group, *group.parents):
        with suppress(OSError):
            if directory.is_relative_to(CGROUPS):
                yield directory / name, (directory / name).read_text().strip()
