"""Makes and removes the control groups that give a run more weight than the machine's other work.

    NAME                 has the weight
      system             the containers under test
      load               the containers of load and canaries
        controller       the controller, and what it starts

Under systemd they are transient slices and a scope, since it would reset the weight of a group that it has not made.
"""

from __future__ import annotations

import contextlib
import os
import re
from pathlib import Path

from chaos.machines.agent.hostops import CGROUPS, OpFailed, cgroup_pids, command, op
from chaos.machines.agent.targetops.inside import wait_until
from chaos.machines.agent.targetops.limits import groups_of, move

NAME = re.compile(r"blackstart_(?P<pid>\d+)_(?P<started>\d+)")
SYSTEM, LOAD, CONTROLLER = "system", "load", "controller"
USUAL_SHARES, USUAL_WEIGHT = 1024, 100
"""Those of an ordinary group, in cgroup v1 and v2."""
MOVE_S = 30.0
MANAGER = ("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager")


def is_unified() -> bool:
    return (CGROUPS / "cgroup.controllers").is_file()


def hierarchies() -> list[Path]:
    """The roots of all hierarchies. Docker makes a container's parent in each."""
    if is_unified():
        return [CGROUPS]
    return [path for path in CGROUPS.iterdir() if path.is_dir() and not path.is_symlink()]


def cpu_root() -> Path:
    return CGROUPS if is_unified() else CGROUPS / "cpu"


def parent_for(name: str, kind: str, *, has_systemd: bool) -> str:
    """The group of one kind, as Docker's ``--cgroup-parent`` names it."""
    return f"{name}-{kind}.slice" if has_systemd else f"/{name}/{kind}"


def directories_of(name: str) -> list[Path]:
    """The outermost group in each hierarchy that has one."""
    paths = [root / last for root in hierarchies() for last in (name, f"{name}.slice")]
    return [path for path in paths if path.is_dir()]


def members_of(directory: Path) -> list[int]:
    return [pid for group, _, _ in os.walk(directory) for pid in cgroup_pids(group)]


def _require_own(name: str) -> None:
    if not NAME.fullmatch(name):
        raise OpFailed(f"{name} is not a group that Blackstart makes")


@op
def take_weight(name: str, factor: int, pid: int, tasks_max: int | None, has_systemd: bool) -> None:
    """Make the groups with ``factor`` times the usual weight, and move the controller there.

    ``tasks_max`` is the limit on its processes and threads, which it keeps.
    """
    _require_own(name)
    if has_systemd:
        _take_from_systemd(name, factor, pid, tasks_max)
        return
    top = cpu_root() / name
    controller = top / LOAD / CONTROLLER
    controller.mkdir(parents=True)
    (top / SYSTEM).mkdir()
    _set_weight(top, factor)
    if is_unified():
        for group in (top, top / LOAD):
            (group / "cgroup.subtree_control").write_text("+cpu" if tasks_max is None else "+cpu +pids")
        if tasks_max is not None:
            (controller / "pids.max").write_text(str(tasks_max))
    (controller / "cgroup.procs").write_text(str(pid))


def _set_weight(group: Path, factor: int) -> None:
    if is_unified():
        (group / "cpu.weight").write_text(str(factor * USUAL_WEIGHT))
    else:
        (group / "cpu.shares").write_text(str(factor * USUAL_SHARES))


def _take_from_systemd(name: str, factor: int, pid: int, tasks_max: int | None) -> None:
    load, scope = parent_for(name, LOAD, has_systemd=True), f"{name}-{CONTROLLER}.scope"
    _start_unit(f"{name}.slice", CPUWeight=f"t {factor * USUAL_WEIGHT}")
    for kind in (SYSTEM, LOAD):
        _start_unit(parent_for(name, kind, has_systemd=True), CPUWeight=f"t {USUAL_WEIGHT}")
    # Without a limit of its own, a scope would get systemd's default.
    _start_unit(scope, Slice=f"s {load}", PIDs=f"au 1 {pid}", TasksMax=f"t {tasks_max or (1 << 64) - 1}")
    if not wait_until(lambda: any(path.endswith(scope) for path in groups_of(pid).values()), MOVE_S):
        raise OpFailed(f"systemd has not moved the controller to {scope}")


def _start_unit(unit: str, **properties: str) -> None:
    _call_systemd("StartTransientUnit", "ssa(sv)a(sa(sv))", unit, "fail", *_listed(properties), "0")


def _listed(properties: dict[str, str]) -> list[str]:
    """Each value is a type of D-Bus and its content."""
    return [str(len(properties)), *(word for name, value in properties.items() for word in (name, *value.split()))]


def _call_systemd(*words: str) -> None:
    # In the host's mount namespace, because the agent's container has neither busctl nor the bus.
    command(["nsenter", "--target=1", "--mount", "busctl", "call", *MANAGER, *words])


@op
def join_system(name: str, pid: int) -> None:
    """Move a process from the controller's group to that of the system. Only for cgroup v1 without systemd."""
    _require_own(name)
    move([pid], cpu_root() / name / SYSTEM)


@op
def drop_weight(name: str, origins: dict[str, str]) -> None:
    """Give the groups the usual weight, and move the controller's processes back.

    ``origins`` has their earlier group, by the root of each hierarchy.
    """
    _require_own(name)
    if (cpu_root() / name).is_dir():
        _set_weight(cpu_root() / name, 1)
    if (cpu_root() / f"{name}.slice").is_dir():
        usual = _listed({"CPUWeight": f"t {USUAL_WEIGHT}"})
        _call_systemd("SetUnitProperties", "sba(sv)", f"{name}.slice", "true", *usual)
    for top in directories_of(name):
        for group in (*top.glob(f"*/{CONTROLLER}"), *top.glob(f"*/*-{CONTROLLER}.scope")):
            with contextlib.suppress(KeyError, OSError):  # the earlier group has ended with its last process
                move(cgroup_pids(str(group)), Path(origins[str(top.parent)]))


@op
def remove_weighted_groups(name: str) -> bool:
    """Remove the groups, unless a process is still in one. Returns whether they are gone."""
    _require_own(name)
    if any(map(members_of, directories_of(name))):
        return False
    if (cpu_root() / f"{name}.slice").is_dir():
        with contextlib.suppress(OpFailed):  # somebody else was quicker
            _call_systemd("StopUnit", "ss", f"{name}.slice", "replace")
        wait_until(lambda: not (cpu_root() / f"{name}.slice").is_dir(), MOVE_S)
    for top in directories_of(name):
        for group, _, _ in os.walk(top, topdown=False):
            with contextlib.suppress(OSError):  # a container is just being started
                os.rmdir(group)
    return not directories_of(name)
