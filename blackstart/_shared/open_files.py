"""Raises the process's limit of open files.

Shells and containers often start programs with 1,024 or 256, but allow far more.
"""

import resource

WANTED = (65_536, 10_240)
"""macOS refuses more than the second on some releases, although its hard limit is infinite."""


def raise_open_files_limit() -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for wanted in WANTED:
        try:
            if 0 <= soft < wanted:
                resource.setrlimit(resource.RLIMIT_NOFILE, (hard if 0 <= hard < wanted else wanted, hard))
            return
        except (OSError, ValueError):
            continue
