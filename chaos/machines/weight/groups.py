"""Takes a CPU weight for this process and for the containers that it starts, and ends it however the process ends.

A detached guard, ``python -m chaos.machines.weight.groups JSON``, reads a pipe that closes with the controller.
What even that cannot remove, such as the groups of containers that were left running, the next run does.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress

from docker.errors import DockerException

from blackstart._shared.processors import usable_cores
from chaos.machines.agent import processes
from chaos.machines.agent.host import DirectHost, Host, HostError, is_root
from chaos.machines.agent.targetops import weights
from chaos.machines.docker.machine import temporary_helper
from chaos.machines.errors import RuntimeFailed
from chaos.machines.weight import obstacles
from chaos.machines.weight.parents import Weight, holding

FACTOR_A_CORE = 8
"""Beside a run that wants every core, an ordinary process or container then still gets a ninth of one."""
FACTOR_MAX = 100
"""The kernel allows no more."""
EMPTYING_S, LOOK_S = 600.0, 0.5
RETURN_S = 20.0
"""The engine makes a group again if it is still starting a container for a controller that has died."""
FAILURES = (HostError, RuntimeFailed, DockerException, OSError)


@contextmanager
def cpu_weight(say: Callable[[str], None]) -> Iterator[None]:
    """Within the block, this process and its containers have a heavy weight, if that is possible. ``say`` is told."""
    obstacle, has_systemd = obstacles.prospect()
    if obstacle is not None:
        say(f"no CPU weight, because {obstacle.why}")
        yield
        return
    weight = Weight(f"blackstart_{os.getpid()}_{processes.start_time(os.getpid())}", has_systemd)
    with _guarded(weight), holding(weight) if _take(weight, say) else nullcontext():
        yield


def _take(weight: Weight, say: Callable[[str], None]) -> bool:
    """Returns whether it was given."""
    factor = min(FACTOR_A_CORE * usable_cores(), FACTOR_MAX)
    tasks_max, cores = obstacles.tasks_max(has_systemd=weight.has_systemd), os.sched_getaffinity(0)
    try:
        with _agent() as host:
            _remove_abandoned(host)
            host.call("take_weight", **weight._asdict(), factor=factor, pid=os.getpid(), tasks_max=tasks_max)
    except FAILURES as error:
        say(f"no CPU weight, because it was refused: {error}")
        return False
    os.sched_setaffinity(0, cores)  # older kernels forget it when a process changes its group
    say(f"taking {factor} times the CPU weight of other processes; --no-cpu-weight turns that off")
    return True


@contextmanager
def _guarded(weight: Weight) -> Iterator[None]:
    """End the weight after the block, or when this process dies."""
    origins = obstacles.left_groups(has_systemd=weight.has_systemd)
    argv = [sys.executable, "-P", "-m", __name__, json.dumps([weight, origins])]
    silent = subprocess.DEVNULL
    guard = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=silent, stderr=silent, start_new_session=True, cwd="/")
    try:
        yield
    finally:
        with suppress(*FAILURES):  # the guard tries again
            if _end(weight.name, origins):
                guard.kill()
                guard.communicate()
        assert guard.stdin is not None
        guard.stdin.close()


def _end(name: str, origins: dict[str, str]) -> bool:
    """Returns whether the groups are gone, and not only their weight."""
    with _agent() as host:
        host.call("drop_weight", name=name, origins=origins)
        return bool(host.call("remove_weighted_groups", name=name))


def _agent() -> AbstractContextManager[Host]:
    return nullcontext(DirectHost()) if is_root() else temporary_helper()


def _remove_abandoned(host: Host) -> None:
    for directory in weights.cpu_root().glob("blackstart_*"):
        found = weights.NAME.fullmatch(directory.name.removesuffix(".slice"))
        if found and processes.start_time(int(found["pid"])) != int(found["started"]):
            host.call("drop_weight", name=found[0], origins={})
            host.call("remove_weighted_groups", name=found[0])


def guard(weight: Weight, origins: dict[str, str]) -> None:
    """Wait until the controller has ended, end its weight, and remove its groups once its containers are gone."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)  # whatever ends the controller may send that to all around it
    sys.stdin.read()
    # A helper container needs the weight too, or what the controller has left spinning could starve it.
    with suppress(*FAILURES), holding(weight), _agent() as host:
        host.call("drop_weight", name=weight.name, origins=origins)
    deadline_s = time.monotonic() + EMPTYING_S
    while time.monotonic() < deadline_s:
        if _end(weight.name, origins) and not _returns(weight.name):
            return
        time.sleep(LOOK_S)
        while any(map(weights.members_of, weights.directories_of(weight.name))) and time.monotonic() < deadline_s:
            time.sleep(LOOK_S)


def _returns(name: str) -> bool:
    time.sleep(RETURN_S)
    return bool(weights.directories_of(name))


if __name__ == "__main__":
    fields, earlier_groups = json.loads(sys.argv[1])
    guard(Weight(*fields), earlier_groups)
