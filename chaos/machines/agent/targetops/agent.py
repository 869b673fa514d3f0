"""The agent at the remote end of an SSH connection: it runs operations, and reverts its host's abandoned faults.

A fault is *armed* here, with the steps that undo it, before it is injected. Those are carried out when the connection
ends, when the agent is told to end, or when the fault's lease runs out, as it does behind a connection that has only
gone silent. A line is a number, a space, and a request or answer as in :mod:`chaos.machines.agent.hostops`.
"""

from __future__ import annotations

import contextlib
import os
import signal
import sys
import syslog
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from chaos.machines.agent.hostops import OPS, OpFailed, answer, boot_clock, op

LOOK_S = 0.1
RETRY_S = 3.0
ATTEMPTS_MAX = 100
SILENCE_MAX_S = 600.0
WORKERS = 32


@dataclass
class PendingUndo:
    """The undo steps of an active fault, and the time on the boot clock at which they are ``due``."""

    undo: Sequence[tuple[str, dict[str, Any]]]
    due: float
    attempts: int = 0
    unattended: bool = False


_armed: dict[str, PendingUndo] = {}


def sign(tag: str) -> Path:
    """The path of an active fault's marker file. It holds the agent's pid, as another agent may revert the fault."""
    return Path(f"/run/blackstart-{tag}")


def is_ours(tag: str) -> bool:
    with contextlib.suppress(FileNotFoundError):
        return sign(tag).read_text() == str(os.getpid())
    return False


@op
def leave_unattended() -> None:
    """Keep the current faults active until their leases expire; called before the controller exits on purpose."""
    for fault in list(_armed.values()):
        fault.unattended = True


@op
def arm(tag: str, undo: Sequence[tuple[str, dict[str, Any]]], lease_s: float) -> None:
    sign(tag).write_text(str(os.getpid()))
    _armed[tag] = PendingUndo(undo, boot_clock() + lease_s)
    syslog.syslog(f"fault {tag} begins")


@op
def extend(tag: str, lease_s: float) -> bool:
    """Renew a fault's lease; False if the fault is already reverted or being reverted."""
    if (fault := _armed.get(tag)) is None:
        return sign(tag).exists()
    if not fault.attempts:
        fault.due = boot_clock() + lease_s
    return not fault.attempts


@op
def disarm(tag: str) -> None:
    sign(tag).unlink(missing_ok=True)
    _armed.pop(tag, None)
    syslog.syslog(f"fault {tag} was reverted")


@op
def lift(undo: Sequence[tuple[str, dict[str, Any]]]) -> list[Any]:
    """Run all undo steps of a fault, continuing after a failed one, and return their results."""
    results, errors = [], []
    for operation, args in undo:
        try:
            results.append(OPS[operation](**args))
        except Exception as error:
            errors.append(f"{operation}: {error}")
    if errors:
        raise OpFailed("; ".join(errors))
    return results


def reap() -> None:
    """Revert the faults whose leases have expired, newest first."""
    for tag, fault in reversed(list(_armed.items())):
        if not is_ours(tag):
            _armed.pop(tag, None)
        elif fault.due <= boot_clock():
            fault.attempts += 1
            try:
                lift(fault.undo)
                disarm(tag)
            except OpFailed as error:
                syslog.syslog(syslog.LOG_ERR, f"fault {tag} could not be reverted: {error}")
                fault.due = boot_clock() + RETRY_S
                if fault.attempts >= ATTEMPTS_MAX:
                    _armed.pop(tag, None)


def is_armed() -> bool:
    return bool(_armed)


def revert_all(unattended: Callable[[], bool]) -> None:
    """Return when no fault is left. Unless ``unattended`` says so, those left on purpose last out their leases."""
    while _armed:
        for fault in _armed.values():
            if not fault.attempts and (unattended() or not fault.unattended):
                fault.due = 0.0
        reap()
        time.sleep(LOOK_S)


@op
def connection() -> dict[str, Any]:
    """``$SSH_CONNECTION``, which is our argument because sudo clears the environment, and the version of Python."""
    return {"ssh": sys.argv[-1].split(), "python": sys.version_info[:2]}


@op
def serve_controller() -> None:
    """Serve the controller's requests on stdin and stdout until they close, then revert all faults."""
    # Programs that we run must not read our requests.
    requests = os.fdopen(os.dup(0), "rb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.environ["PATH"] = f"{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin"
    syslog.openlog("blackstart")
    over, told_to_end, heard = threading.Event(), threading.Event(), boot_clock()
    # A thread of its own writes, so that no operation waits for a connection that is stuck.
    workers, writer = ThreadPoolExecutor(WORKERS), ThreadPoolExecutor(1)

    def send(line: bytes) -> None:
        sys.stdout.buffer.write(line)
        sys.stdout.buffer.flush()

    def carry_out(number: bytes, request: bytes) -> None:
        writer.submit(send, b"%s %s" % (number, answer(request)))

    def listen() -> None:
        nonlocal heard
        with contextlib.suppress(OSError, RuntimeError):
            for line in requests:
                heard = boot_clock()
                workers.submit(carry_out, *line.partition(b" ")[::2])
        over.set()

    signal.signal(signal.SIGHUP, lambda *_: over.set())
    signal.signal(signal.SIGTERM, lambda *_: told_to_end.set())
    threading.Thread(target=listen, daemon=True).start()
    send(b"\n")  # the login shell may have left a line open
    carry_out(b"0", b'{"op": "connection"}')
    while not (over.is_set() or told_to_end.is_set()) and (_armed or boot_clock() - heard < SILENCE_MAX_S):
        reap()
        time.sleep(LOOK_S)
    workers.shutdown(cancel_futures=True)  # an injection that is under way would land behind its undo
    revert_all(unattended=told_to_end.is_set)
    os._exit(0)
