"""The longest pause of a storage node under steady writes, and the tail of the puts' latency beside etcd's.

A node is asked for an echo fifty times a second. The longest answer is an upper bound for a pause of its event loop,
since it includes the time for which either process has waited for a core.
"""

from __future__ import annotations

import sys
import time
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from benchmarks.cell import closed_loop, say
from benchmarks.targets import Blackstart, Etcd, Running
from cluster.runtime.control import Control

SECONDS, ITEM_BYTES, KEYS = 600.0, 4000, 10_000
ECHO_S, LONG_S = 0.02, 0.05


def figures(runtime: str | None, seconds: float = SECONDS) -> dict[str, str]:
    with Blackstart(runtime, partitions=2).running() as running, ThreadPoolExecutor(32) as pool:
        say(f"puts of {ITEM_BYTES} bytes for {seconds:g} s")
        load = pool.submit(_puts, running, seconds)
        storage = [name for name, node in running.cluster.nodes.items() if node.role == "storage"]
        asking = [pool.submit(_echoes, running.cluster, name, load) for name in storage]
        echoes_s = [took_s for answers in asking for took_s in answers.result()]
    long = sum(took_s > LONG_S for took_s in echoes_s)
    rows = {
        "longest echo of a storage node": f"{max(echoes_s) * 1000:.0f} ms; {long} of {len(echoes_s):,} over 50 ms",
        "puts": _spread(load.result()),
    }
    etcd = Etcd(own_disks=True)
    if why := etcd.missing():
        return rows | {"puts of etcd": why}
    with etcd.running() as running:
        return rows | {"puts of etcd": _spread(_puts(running, min(seconds, 60.0)))}


def _puts(running: Running, seconds: float) -> dict[str, Any]:
    """One at a time, which leaves processors idle."""
    return closed_loop(running, "put", 1, seconds, keys=KEYS, item_bytes=ITEM_BYTES)


def _echoes(cluster: Any, node: str, load: Future[Any]) -> list[float]:
    took_s = []
    with Control(cluster.peers, cluster.key, cluster.id) as control:
        control.call(node, "echo")  # connects
        while not load.done():
            began = time.monotonic()
            control.call(node, "echo")
            took_s.append(time.monotonic() - began)
            time.sleep(ECHO_S)
    return took_s


def _spread(puts: dict[str, Any]) -> str:
    times = f"p50 {puts['p50_ms']:.1f} ms, p99 {puts['p99_ms']:.1f} ms, p99.9 {puts['p999_ms']:.1f} ms"
    return f"{puts['per_second']:,.0f} a second, {puts['errors']} failed; {times}"


if __name__ == "__main__":
    for what, figure in figures(sys.argv[2], float(sys.argv[1])).items():
        print(f"{what}: {figure}")
