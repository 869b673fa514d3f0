"""The command of a node's pod. The node's events go to the pod's log, which outlasts a power-off."""

from __future__ import annotations

SCRATCH, CONFIG, DATA = "/run/node", "/etc/blackstart", "/data"

# Given as source, not as a module's name: a cluster keeps the image of the release that started it.
_PROGRAM = f"""
import os, sys
from blackstart.__main__ import expose, home
expose()
os.symlink("/dev/stdout", "{SCRATCH}/" + sys.argv[1] + ".jsonl")
os.symlink(home() / "tests/plants", "{SCRATCH}/plants")
os.execv(sys.executable, [sys.executable, "-m", "cluster.node", "--config", "{CONFIG}/node.json"])
"""


def command(node: str) -> list[str]:
    return ["python", "-c", _PROGRAM, node]
