"""Stops, crashes and limits the resources of systemd units, for the faults that target them.

systemd restarts their processes and owns their control groups, so faults must go through it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from pathlib import Path

from chaos.machines.agent.hostops import OpFailed, command, op
from chaos.machines.agent.targetops.inside import Process, in_thread, kill_family, libc, pid_of

PTRACE_SEIZE = 0x4206
STOP_TIMEOUT_S = 300.0
"""By default systemd waits 90 s for ``ExecStop``, and as long after each of its two signals."""
PROPERTIES = {
    "cpu.max": "CPUQuota",
    "memory.max": "MemoryMax",
    "memory.swap.max": "MemorySwapMax",
    "io.max": "IOWriteIOPSMax",
}
"""By the cgroup file that each sets."""


def shown(unit: str, name: str) -> str:
    return command(["systemctl", "show", "--value", f"--property={name}", "--", unit]).strip()


def stop_unit(unit: str, timeout_s: float) -> None:
    """Stop a unit gracefully. It stays stopped, whatever its ``Restart=`` says."""
    command(["systemctl", "stop", "--", unit], timeout_s=timeout_s)


@op
def crash_unit(unit: str, process: Process, timeout_s: float) -> None:
    """Kill a unit's processes and stop it, with no restart in between."""

    def crash() -> None:
        # A traced process's death is reported to its parent only when the tracer, this thread, has ended.
        with contextlib.suppress(OSError, OpFailed):
            libc("ptrace", PTRACE_SEIZE, pid_of(process), None, None)
        kill_family(process)
        command(["systemctl", "stop", "--no-block", "--", unit])

    in_thread(crash)
    restarted = int(shown(unit, "ExecMainPID")) not in (0, process[0])
    stop_unit(unit, timeout_s)
    if restarted:
        raise OpFailed(f"systemd restarted {unit} before it could be stopped: give it a longer RestartSec")


def assignment(file: str, value: str) -> str:
    """The property assignment that makes systemd write ``value`` to a cgroup file."""
    first, *rest = value.split()
    if file == "cpu.max":
        value = "" if first == "max" else f"{int(first) * 100 / int(rest[0]):.2f}%"
    elif file == "io.max":
        value = f"/dev/block/{first} {dict(word.split('=') for word in rest)['wiops']}"
    return f"{PROPERTIES[file]}={value.replace('max', 'infinity')}"


@op
def new_drop_ins(unit: str, files: Sequence[str]) -> list[str]:
    """The files that :func:`limit_unit` would create. Until a reboot, they would override the unit's own file."""
    directory = Path(f"/run/systemd/system.control/{shown(unit, 'Id')}.d")
    return [str(path) for file in files if not (path := directory / f"50-{PROPERTIES[file]}.conf").exists()]


@op
def limit_unit(unit: str, settings: Mapping[str, str], remove: Sequence[str] = ()) -> None:
    """Have systemd set cgroup files and enable their controllers, then delete the drop-in files ``remove``."""
    command(["systemctl", "set-property", "--runtime", "--", unit, *(assignment(*it) for it in settings.items())])
    for path in remove:
        Path(path).unlink(missing_ok=True)
