"""Finds why a run must not have a CPU weight: it lacks the right, or its processes would escape a limit. Read-only."""

from __future__ import annotations

import argparse
import json
import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from chaos.machines.agent import processes
from chaos.machines.agent.host import is_root
from chaos.machines.agent.hostops import CGROUPS
from chaos.machines.agent.targetops.inside import pids
from chaos.machines.agent.targetops.limits import groups_of
from chaos.machines.agent.targetops.weights import USUAL_SHARES, USUAL_WEIGHT, cpu_root, is_unified
from chaos.machines.docker import engine
from chaos.machines.errors import RuntimeFailed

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


class Prospect(NamedTuple):
    """Whether this process may take a weight, and how."""

    obstacle: Obstacle | None
    has_systemd: bool = False
    """Whether the engine leaves the control groups of its containers to systemd."""


def prospect() -> Prospect:
    if sys.platform != "linux":
        return Prospect(Obstacle("control groups need Linux"))
    try:
        driver = _cgroup_driver()
    except (OSError, ValueError) as error:
        return Prospect(Obstacle(f"the Docker engine does not answer ({error})"))
    if not (is_root() or driver):
        return Prospect(Obstacle("it needs root, or a Docker engine on this machine", "sudo usermod -aG docker $USER"))
    has_systemd = driver == "systemd"
    obstacle = _of_the_kernel(has_systemd) or _of_the_caller(has_systemd)
    if driver:
        obstacle = obstacle or _of_the_engine(has_systemd)
    return Prospect(obstacle, has_systemd)


def _cgroup_driver() -> str:
    """That of the engine; empty if there is none that this process can use. Raises if that is not known."""
    try:
        info = engine.ask(engine.socket_path(), "/info")
    except (RuntimeFailed, FileNotFoundError, PermissionError, ConnectionRefusedError):
        return ""
    return "" if engine.unsuitable(info) else str(info.get("CgroupDriver") or "cgroupfs")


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


def _of_the_engine(has_systemd: bool) -> Obstacle | None:
    """Containers with a parent of ours would leave the one in which the engine's administrator confines them."""
    if parent := _engines_parent():
        return Obstacle(f"containers would leave {parent}, which is the engine's cgroup-parent")
    usual = "system.slice" if has_systemd else "docker"
    roots = [CGROUPS] if is_unified() else [CGROUPS / name for name in ("cpu", "memory", "blkio", "pids")]
    limits: list[str] = []
    for root in roots:
        limits += _limits_on(root / usual)
        limits += [f"'{text}' in {file}" for file, text in _settings(root / usual, "pids.max") if text != "max"]
    # In cgroup v1 every group names its cores.
    cores = dict(_settings(CGROUPS / "cpuset" / usual, "cpuset.cpus"))
    if not is_unified() and len(set(cores.values())) > 1:
        limits.append(f"in {next(iter(cores))}")
    return Obstacle(f"containers would escape their limit {limits[0]}") if limits else None


def _engines_parent() -> str:
    """The group for all containers that the engine's command line or its settings name."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--cgroup-parent", default="")
    parser.add_argument("--config-file", type=Path, default=ENGINE_SETTINGS)
    engines = [argv for argv in map(processes.arguments, pids()) if argv and Path(argv[0]).name == "dockerd"]
    for argv in engines or [[]]:
        options, _ = parser.parse_known_args(argv[1:])
        settings = {}
        with suppress(OSError, ValueError):
            settings = dict(json.loads(options.config_file.read_text()))
        if parent := options.cgroup_parent or settings.get("cgroup-parent"):
            return str(parent)
    return ""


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
