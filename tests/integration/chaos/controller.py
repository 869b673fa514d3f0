"""A controller that dies: brings a fault in on a running cluster and SIGKILLs itself at the moment it is told.

``controller.py CLUSTER KIND MOMENT LEASE_S`` — MOMENT is journalled, frozen, shut, half (one of two places written), or
in.
"""

from __future__ import annotations

import os
import signal
import sys
from typing import Any

from blackstart.fault import Spec
from chaos.faults.network import cuts
from chaos.machines.agent import hostops
from chaos.nemesis import reaper
from chaos.nemesis.nemesis import Nemesis
from cluster.gameday.machines.cluster import ClusterMachine
from cluster.gameday.planning.prepare import node_refs
from cluster.runtime import attach


def die(*_: Any, **__: Any) -> Any:
    os.kill(os.getpid(), signal.SIGKILL)


def die_at_second_write() -> None:
    """The first place of the damage is written, the second one never."""
    write, count = os.pwrite, 0

    def once(*args: Any) -> int:
        nonlocal count
        count += 1
        return write(*args) if count == 1 else int(die())

    hostops.os.pwrite = once


def main(cluster_id: str, kind: str, moment: str, lease_s: float) -> None:
    cluster = attach(cluster_id)
    refs = {ref.name: ref for ref in node_refs(cluster)}
    storage = [ref for ref in refs.values() if ref.role == "storage"]
    target = refs["storage-b1"]
    pairs = cuts.between([target], storage) if kind == "partition" else frozenset()
    options = {"place": "log", "count": 2} if kind == "bit-rot" else {}
    targets = (target.name,) if kind in ("bit-rot", "disk-full") else (target.name, "router-b")
    spec = Spec("doomed", targets, options, pairs, seed="1")
    nemesis = Nemesis(ClusterMachine(cluster), lease_s)
    nemesis.preflight(kind, spec)
    reaper.start(cluster.id, cluster.state_dir)
    fault = nemesis.prepare(kind, "f0", spec)
    if moment == "journalled":
        nemesis.machine.holding = die
    if moment == "frozen":
        hostops.shutdown_fs = die
    if moment == "shut":
        hostops.kill_cgroups = die
    if moment == "half":
        die_at_second_write()
    if moment == "stopped":
        type(cluster).wait_dead = die
    fault.inject()
    effect = fault.verify()
    print(effect.state, effect.detail, flush=True)
    die()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], sys.argv[3], float(sys.argv[4]))
