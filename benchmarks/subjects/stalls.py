"""The longest pause of a storage node under steady writes, and the tail of the puts' latency.

This code, the latest release and etcd all run throughout, and take the load in turns. A storage node is asked for an
echo fifty times a second. The longest answer is an upper bound for a pause of its event loop, since it includes the
time for which either process has waited for a core.
"""

from __future__ import annotations

import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from benchmarks.cell import closed_loop, say
from benchmarks.cpu import IDLE, spent_s
from benchmarks.targets import LATEST, ROOT, Blackstart, Etcd, Release, Running, Target
from cluster.runtime.control import Control
from loadgen.stats import percentile_ms

SECONDS, TURNS = 600.0, 5
ITEM_BYTES, KEYS, PARTITIONS = 4000, 10_000, 2
PER_SECOND, CONNECTIONS = 120.0, 12
"""A fixed rate, so that a stall delays all puts that are due during it."""
ECHO_S, LONG_S = 0.02, 0.05
ETCD_SHARE = 0.2
"""Its turns are shorter, because it keeps every revision and would fill its disks."""


@dataclass
class Turns:
    """One target, and what all its turns have measured."""

    running: Running
    turn_s: float
    latency: Counter[int] = field(default_factory=Counter)
    errors: int = 0
    echoes_s: list[float] = field(default_factory=list)
    spent: Counter[str] = field(default_factory=Counter)

    def take_one(self, per_second: float) -> None:
        job = {"per_second": per_second, "keys": KEYS, "item_bytes": ITEM_BYTES}
        cluster, before = self.running.cluster, spent_s({})
        with ThreadPoolExecutor(32) as pool:
            load = pool.submit(closed_loop, self.running, "put", CONNECTIONS, self.turn_s, **job)
            asking = [pool.submit(_echoes, cluster, name, load) for name in _storage_nodes(cluster)]
        for answers in asking:
            self.echoes_s += answers.result()
        self.spent += spent_s({}) - before
        self.errors += load.result()["errors"]
        for bucket, count in load.result()["latency"].items():
            self.latency[int(bucket)] += count

    def puts(self) -> str:
        rate = self.latency.total() / (TURNS * self.turn_s)
        p50, p99, p999 = (percentile_ms(self.latency, share) for share in (0.5, 0.99, 0.999))
        idle = self.spent[IDLE] / self.spent.total()
        times = f"p50 {p50} ms, p99 {p99} ms, p99.9 {p999} ms"
        return f"{rate:,.0f} a second, {self.errors} failed; {times}; processors {idle:.0%} idle"

    def pauses(self) -> str:
        long = sum(took_s > LONG_S for took_s in self.echoes_s)
        return f"{max(self.echoes_s) * 1000:.0f} ms; {long} of {len(self.echoes_s):,} over 50 ms"


def figures(runtime: str | None, seconds: float = SECONDS, per_second: float = PER_SECOND) -> dict[str, str]:
    rows: dict[str, str] = {}
    measured: dict[str, Turns] = {}
    with ExitStack() as stack:
        topology = _with_a_large_archive(Path(stack.enter_context(tempfile.TemporaryDirectory())))
        targets: list[tuple[Target, float]] = [
            (Blackstart(runtime, topology, PARTITIONS), seconds),
            (Release(LATEST, runtime, topology, PARTITIONS), seconds),
            (Etcd(own_disks=True), seconds * ETCD_SHARE),
        ]
        for target, total_s in targets:
            if why := target.missing():
                rows[f"{target.name}: puts"] = why
            else:
                measured[target.name] = Turns(stack.enter_context(target.running()), total_s / TURNS)
        for number in range(1, TURNS + 1):
            for name, turns in measured.items():
                turns.take_one(per_second)
                say(f"turn {number} of {TURNS}: {name}")
    for name, turns in measured.items():
        rows[f"{name}: puts"] = turns.puts()
        if turns.echoes_s:
            rows[f"{name}: longest echo of a storage node"] = turns.pauses()
    return rows


def _with_a_large_archive(directory: Path) -> str:
    """A file of the topology small, whose archive has room for all puts."""
    small = (ROOT / "playbooks/topologies/small.yaml").read_text()
    path = directory / "topology.yaml"
    path.write_text(small.replace("archive: 512M", "archive: 4G"))
    return str(path)


def _storage_nodes(cluster: Any) -> list[str]:
    if cluster is None:
        return []
    return [name for name, node in cluster.nodes.items() if node.role == "storage"]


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


if __name__ == "__main__":
    seconds, runtime, *rate = sys.argv[1:]
    for what, figure in figures(runtime, float(seconds), *map(float, rate)).items():
        print(f"{what}: {figure}")
