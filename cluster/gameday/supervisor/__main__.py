"""A cluster's supervisor. It exits, with its observers, on SIGTERM or when the cluster is removed.

If one observer exits the others keep running, so that Prometheus can report that the canaries have stopped.
"""

from __future__ import annotations

import json
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Mapping

from cluster.gameday.supervisor.process import END_S, directory_of
from cluster.gameday.supervisor.replacing import Replacing
from cluster.runtime import state

LOOK_S = 0.5


def keep(cluster_id: str, commands: Mapping[str, list[str]]) -> None:
    """Supervise a cluster: run its observers and replace failed nodes, until SIGTERM or its record is removed."""
    directory = directory_of(cluster_id)
    record = directory.parent / state.RECORD
    known = state.load(cluster_id)
    replacing = Replacing(known) if known is not None and known.kind != "embedded" else None
    children: dict[str, subprocess.Popen[bytes]] = {}
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        for name, command in commands.items():
            with (directory / f"{name}.log").open("ab") as log:
                children[name] = subprocess.Popen(command, stdout=log, stderr=log)
        while record.exists():
            for name in [name for name, child in children.items() if child.poll() is not None]:
                (directory / f"{name}.ended").write_text(f"{children.pop(name).returncode}\n")
            if replacing is not None:
                replacing.look()
            time.sleep(LOOK_S)
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        _end(list(children.values()))
        if commands and not record.exists():  # observers write files on exit
            shutil.rmtree(directory.parent, ignore_errors=True)


def _end(children: list[subprocess.Popen[bytes]]) -> None:
    deadline = time.monotonic() + END_S / 2
    for child in children:
        child.terminate()
    for child in children:
        try:
            child.wait(max(0.0, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            child.kill()


if __name__ == "__main__":
    keep(sys.argv[1], json.loads(sys.argv[2]))
