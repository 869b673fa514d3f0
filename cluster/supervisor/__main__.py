"""A cluster's supervisor. It exits, with its observers, on SIGTERM or when the cluster is removed.

If one observer exits the others keep running, so that Prometheus can report that the canaries have stopped. The
balancer is started again, since customers depend on it, and so are game days, which end at a hold.
"""

from __future__ import annotations

import json
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from cluster.gameday.shift.leaders import Leaders
from cluster.runtime import PEER_PORT, state
from cluster.runtime.control import Control, ControlError
from cluster.runtime.embedded import LOOPBACK, ways_in
from cluster.runtime.shift import read_shift
from cluster.supervisor.address import BALANCER, PORTS
from cluster.supervisor.process import END_S, GAME_DAYS, directory_of, shift_file_of
from cluster.supervisor.replacing import Replacing
from reports.rundir.clock import boot_s

LOOK_S = 0.5
PAUSE_S = 60.0
"""Before game days start, and start again: the monitor must be there first."""


def keep(cluster_id: str, commands: Mapping[str, list[str]]) -> None:
    """Run a cluster's programs, replace its failed nodes and follow its shift, until SIGTERM or its removal."""
    directory = directory_of(cluster_id)
    record = directory.parent / state.RECORD
    known = state.load(cluster_id)
    replacing = Replacing(known) if known is not None and known.kind != "embedded" else None
    leaders = None if known is None else _leaders_of(known)
    children: dict[str, subprocess.Popen[bytes]] = {}
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        for name in [name for name in commands if name != GAME_DAYS]:
            children[name] = _started(commands[name], directory / f"{name}.log")
        playing_s = boot_s()
        while record.exists():
            if GAME_DAYS in children:
                playing_s = boot_s()
            elif GAME_DAYS in commands and boot_s() > playing_s + PAUSE_S:
                children[GAME_DAYS] = _started(commands[GAME_DAYS], directory / f"{GAME_DAYS}.log")
            for name in [name for name, child in children.items() if child.poll() is not None]:
                if name == BALANCER and (directory / PORTS).exists():
                    children[name] = _started(commands[name], directory / f"{name}.log")
                else:
                    (directory / f"{name}.ended").write_text(f"{children.pop(name).returncode}\n")
            if replacing is not None:
                replacing.look()
            if leaders is not None:
                leaders.leave(read_shift(shift_file_of(cluster_id)).left_zone(boot_s()), boot_s())
            time.sleep(LOOK_S)
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        _end(list(children.values()))
        if commands and not record.exists():  # observers write files on exit
            shutil.rmtree(directory.parent, ignore_errors=True)


def _started(command: list[str], log: Path) -> subprocess.Popen[bytes]:
    with log.open("ab") as file:
        return subprocess.Popen(command, stdout=file, stderr=file)


def _leaders_of(record: state.ClusterState) -> Leaders:
    zones = record.topology.zones_by_region[record.topology.region]
    admins = [name for name, node in record.nodes.items() if node.role == "autoadmin" and node.az in zones]
    ways = ways_in(record)
    peers = {name: (LOOPBACK, ways.door) if ways else record.way_to(name, PEER_PORT) for name in admins}
    control = Control(peers, bytes.fromhex(record.key), record.id)

    def notify(node: str, method: str, params: Any) -> None:
        with suppress(ControlError):
            control.call(node, method, params, LOOK_S)

    return Leaders(admins, notify)


def _end(children: list[subprocess.Popen[bytes]]) -> None:
    """One after the other: the shop needs the balancer to remove its tables."""
    deadline = time.monotonic() + END_S / 2
    for child in reversed(children):
        child.terminate()
        try:
            child.wait(max(LOOK_S, deadline - time.monotonic()))
        except subprocess.TimeoutExpired:
            child.kill()


if __name__ == "__main__":
    keep(sys.argv[1], json.loads(sys.argv[2]))
