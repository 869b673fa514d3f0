"""The command of a node's pod. The node's events go to the pod's log, which outlasts a power-off."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from blackstart.__main__ import home

SCRATCH, CONFIG, DATA = "/run/node", "/etc/blackstart", "/data"

if __name__ == "__main__":
    Path(SCRATCH, f"{sys.argv[1]}.jsonl").symlink_to("/dev/stdout")
    Path(SCRATCH, "plants").symlink_to(home() / "tests/plants")
    os.execv(sys.executable, [sys.executable, "-m", "cluster.node", "--config", f"{CONFIG}/node.json"])
