"""How soon added storage nodes end the throttling of a surge, and what the moves cost clients."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from pathlib import Path

from reports.judges.judge import gather
from reports.judges.metrics import fault_records
from reports.rundir import RunDir
from reports.rundir.history import THROTTLES


def figures(runtime: str | None) -> dict[str, str]:
    """From one run of the playbook node-added."""
    with tempfile.TemporaryDirectory() as out:
        words = ["run", "node-added", "--out", out, *(["--runtime", runtime] if runtime else [])]
        subprocess.run([sys.executable, "-m", "blackstart", *words], capture_output=True, check=True)
        evidence = gather(RunDir.open(next(Path(out).glob("*-node-added-*"))))
    began_s = next(fault.injected_s or 0.0 for fault in fault_records(evidence.events) if fault.kind == "grow")
    began_ns = evidence.start_ns + began_s * 1e9
    since = [each for each in evidence.load if each.invoked_ns >= began_ns]
    throttled_s = max(each.invoked_ns - began_ns for each in since if each.error in THROTTLES) / 1e9
    errors = sum(each.outcome == "unknown" or each.status >= 500 for each in since)
    return {
        "from asking for three more storage nodes to the last throttled request": f"{throttled_s:.1f} s",
        "server errors while half of the replicas move there, and after": f"{errors} in {len(since):,} requests",
    }
