"""An earlier release as the peer: its code, and a cluster that its own command has started."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from benchmarks.targets import Blackstart
from cluster import runtime
from cluster.runtime.base import Cluster

ROOT = Path(__file__).resolve().parents[1]
LATEST = "ea3fb3e"
COMMAND = (sys.executable, "-m", "chaos.cli")
"""Every release has it."""


@contextmanager
def checkout_of(commit: str) -> Iterator[Path]:
    """A temporary directory with the files of a commit."""
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, check=True, capture_output=True).stdout
    with tempfile.TemporaryDirectory(prefix="blackstart-release-") as directory:
        os.chmod(directory, 0o755)  # nodes do not run as root
        subprocess.run(["tar", "--extract"], input=archive, cwd=directory, check=True)
        yield Path(directory)


class Release(Blackstart):
    """Our cluster, with the code of a commit."""

    def __init__(self, commit: str, kind: str | None, topology: str = "small", partitions: int | None = None) -> None:
        super().__init__(kind, topology, partitions)
        self.name = commit

    @contextmanager
    def started(self, kind: runtime.Runtime) -> Iterator[Cluster]:
        with checkout_of(self.name) as code:
            up = [*COMMAND, "cluster", "up", f"--runtime={kind.kind}", f"--topology={self.topology}", "--json"]
            made = json.loads(subprocess.check_output(up, cwd=code, env=os.environ | {"PYTHONPATH": str(code)}))
            try:
                yield runtime.attach(made["cluster"])
            finally:
                runtime.remove(made["cluster"])
