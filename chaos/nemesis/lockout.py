"""The lock of ``blackstart stop``: while its file is there, no fault comes into a real node.

The lock is made before journals are read, and a controller looks for it again after it has injected. So a fault that
comes in at the same moment is lifted by one of the two.
"""

from __future__ import annotations

import os
import time
from pathlib import Path

from blackstart.errors import InputError
from cluster.runtime import claims, state

EVERYONE = Path("/run/blackstart.stopped")
"""Only root can make it, and a reboot ends it."""


class LockedOut(InputError):
    """Somebody has stopped all faults."""


def lock_file(*, everyone: bool) -> Path:
    return EVERYONE if everyone else state.home() / "stopped"


def lock(reason: str, *, everyone: bool) -> None:
    file, who = lock_file(everyone=everyone), os.environ.get("SUDO_USER") or claims.user_named(os.getuid())
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(f" by {who} at {time.strftime('%F %T %Z')}{f' ({reason})' if reason else ''}")
    file.chmod(0o644)


def why_locked() -> str:
    """Who stopped faults, and how to allow them again; empty while they are allowed."""
    for everyone in (True, False):
        if os.path.exists(file := lock_file(everyone=everyone)):
            try:
                told = file.read_text(errors="replace")
            except OSError:
                told = ""
            return f"faults were stopped{told}; to allow them: blackstart stop --unlock{' --everyone' * everyone}"
    return ""


def refuse_if_locked() -> None:
    if why := why_locked():
        raise LockedOut(why)
