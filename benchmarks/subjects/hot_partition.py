"""How long a tenant is throttled who asks twice as much of a partition as it takes: the playbook ``hot-partition``."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from pathlib import Path

from cluster.gameday.reports.splits import splits
from reports.judges.judge import gather
from reports.rundir import RunDir
from reports.rundir.history import THROTTLES


def figures(runtime: str | None) -> dict[str, str]:
    with tempfile.TemporaryDirectory() as out:
        where = ["--out", out, *(["--runtime", runtime] if runtime else [])]
        subprocess.run(
            [sys.executable, "-m", "blackstart", "run", "hot-partition", *where], stdout=sys.stderr, check=True
        )
        evidence = gather(RunDir.open(next(Path(out).glob("*-hot-partition-*"))))
    throttled = [(op.answered_ns - evidence.start_ns) / 1e9 for op in evidence.load if op.error in THROTTLES]
    made = splits(evidence.said)
    return {
        "from the first throttled request until the children serve": f"{made[0].at_s - min(throttled):.1f} s",
        "until the last throttled request": f"{max(throttled) - min(throttled):.1f} s; {len(made)} splits in all",
    }
