"""Tells one boot of this machine from the next."""

from __future__ import annotations

import subprocess
from contextlib import suppress
from functools import cache
from pathlib import Path


@cache
def host_boot_id() -> str:
    """An id that changes with each boot on Linux and macOS; elsewhere it is empty."""
    with suppress(FileNotFoundError):
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    with suppress(FileNotFoundError):
        argv = ["/usr/sbin/sysctl", "-n", "kern.bootsessionuuid"]
        return subprocess.run(argv, capture_output=True, text=True, check=False).stdout.strip()
    return ""
