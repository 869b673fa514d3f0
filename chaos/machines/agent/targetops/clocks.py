"""Skews a target's wall clock. The machine's is never set: the target reads an offset in seconds from a file.

Others' programs do so through libfaketime. Our own nodes do when they are signalled (:mod:`cluster.real.wall_clock`),
and ``ours`` says that the victim is one.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

from chaos.machines.agent.hostops import boot_clock, kill, op
from chaos.machines.agent.targetops.inside import (
    Process,
    alive,
    enter,
    family,
    in_files,
    libc,
    read_inside,
    status,
    wait_until,
)
from chaos.machines.agent.targetops.programs import detach

DRIFT_STEP_S = 0.05
PR_SET_NO_NEW_PRIVS = 38
NOBODY = 65534
GO_NOTE = b"\4\0\0\0Go\0\0"
"""The note with which Go's linker signs a program, in its first pages."""


@op
def clock_readers(process: Process) -> list[dict[str, Any]]:
    """List each target process's ``name``, whether it is a ``go`` binary, and its libfaketime ``library``, ``env``."""
    found = []
    for pid, _ in family(process):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{pid}/exe", "rb") as program:
            head = program.read(8192)
            maps = Path(f"/proc/{pid}/maps").read_text(errors="replace").split()
            variables = Path(f"/proc/{pid}/environ").read_text(errors="replace").split("\0")
            found.append(
                {
                    "name": " ".join(status(pid, "Name")),
                    "go": GO_NOTE in head,
                    "library": next((word for word in maps if "/libfaketime" in word), ""),
                    "env": dict(one.partition("=")[::2] for one in variables if one.startswith("FAKETIME")),
                }
            )
    return found


@op
def set_clock(process: Process, file: str, ours: bool, offset_s: float) -> None:
    """Set the target's wall clock ``offset_s`` seconds ahead of the machine's."""
    if ours and os.path.isdir(os.path.dirname(file)):  # a pod's goes with it
        write_offset(file, offset_s)
        kill([process], signal.SIGURG)
    # A clock that is right is left alone, or the undo would fail for ever where the file cannot be written.
    elif alive(process) and (offset_s or read_inside(process, file).strip() not in ("", "+0")):
        in_files(process, lambda: write_offset(file, offset_s))


def write_offset(file: str, offset_s: float) -> None:
    """Write the clock offset file without ever leaving it empty, which makes libfaketime end the program. A new file is
    written and then renamed; an existing one, which may be a mount, is overwritten in place."""
    written = file if os.path.lexists(file) else f"{file}.first"
    with open(os.open(written, os.O_WRONLY | os.O_CREAT | os.O_NONBLOCK | os.O_NOFOLLOW, 0o644), "wb") as out:
        out.write(f"{offset_s:+016.6f}\n".encode() if offset_s else b"+0\n")
        out.truncate()
    if written != file:
        os.rename(written, file)


@op
def drift_clock(process: Process, file: str, ours: bool, gain: float, lease_s: float) -> None:
    """Make the target's clock gain ``gain`` seconds per second, in the background. Run through ``apart``.

    In small steps: libfaketime counts a rate from the start of the process, so that setting one is a jump.
    """
    begun = boot_clock()
    set_clock(process, file, ours, 0)
    detach(lease_s)
    try:
        while alive(process):
            set_clock(process, file, ours, gain * (boot_clock() - begun))
            time.sleep(DRIFT_STEP_S)
    finally:
        set_clock(process, file, ours, 0)


@op
def node_offset(process: Process, file: str) -> list[float] | None:
    """Lower and upper bounds of a Blackstart node's clock offset, from the time it reports; None if it is silent."""
    shown = Path(f"{file}.shown")
    before = time.time()
    shown.unlink(missing_ok=True)
    kill([process], signal.SIGURG)
    if not wait_until(shown.exists, 3.0):
        return None
    told = float(shown.read_text())
    return [told - time.time(), told - before]


@op
def date_offset(process: Process, env: dict[str, str]) -> list[float] | None:
    """Bound the target's clock offset by running its ``date`` with its libfaketime; None if absent. For ``apart``.

    The program is the victim's, so it runs without any privilege.
    """
    enter(process, "mnt")
    libc("prctl", PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    os.setgroups([])
    os.setgid(NOBODY)
    os.setuid(NOBODY)
    before = time.time()
    try:
        told = float(subprocess.run(["date", "+%s.%N"], env=env, capture_output=True, timeout=5, check=True).stdout)
    except (OSError, ValueError, subprocess.SubprocessError):
        return None
    return [told - time.time(), told - before]
