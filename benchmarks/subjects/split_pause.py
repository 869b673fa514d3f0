"""For how long a split holds writes back, beside a hand-over: each as its leader measures it, under a load of puts."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from benchmarks.cell import closed_loop, say
from benchmarks.subjects.table_size import fill
from benchmarks.targets import Blackstart
from cluster.gameday.reports.splits import DECIDED
from cluster.runtime.control import Control, ControlError
from reports.judges.metrics import percentile
from reports.rundir import read_node_events

TABLE, KEYS, PARTITIONS = "growing", 8_000, 8
SPLITS, SECONDS, CLIENTS = 100, 34.0, 2


def figures(runtime: str | None) -> dict[str, str]:
    with Blackstart(runtime).running() as running, ThreadPoolExecutor(1) as pool:
        fill(running, TABLE, KEYS, PARTITIONS)
        cluster = running.cluster
        load = pool.submit(closed_loop, running, "put", CLIENTS, SECONDS, table=TABLE, keys=KEYS)
        say(f"{SPLITS} splits, and hand-overs between them")
        with Control(cluster.peers, cluster.key, cluster.id) as control:
            admins = [name for name, node in cluster.nodes.items() if node.role == "autoadmin"]
            admin = next(name for name in admins if control.call(name, "status", {})["acting"])
            planned, hand_overs = 0, []
            while planned < SPLITS and not load.done():
                time.sleep(SECONDS / SPLITS)
                (table,) = (one for one in control.call(admin, "map", {})["tables"] if one["name"] == TABLE)
                parts = sorted(
                    (part for part in table["partitions"] if part["leader"] and not part["doing"]), key=_width
                )
                with suppress(ControlError):  # its leader has just changed
                    other = parts[len(parts) // 2]
                    hand_overs.append(control.call(other["leader"], "transfer", {"group": other["group"]})["pause_s"])
                with suppress(ControlError):
                    control.call(admin, "split", {"group": parts[-1]["group"]})
                    planned += 1
        puts = load.result()
        folders = sorted({node.events.parent for node in cluster.nodes.values()})
        splits = [event["pause_s"] for folder in folders for event in read_node_events(folder, (DECIDED,), 0.0)]
    return {
        "pause of writes in a split": _spread(splits),
        "pause of writes in a hand-over, in the same run": _spread(hand_overs),
        "puts meanwhile": f"{puts['requests']:,} succeeded, {puts['errors']} failed; p99 {puts['p99_ms']:.1f} ms",
    }


def _width(part: dict[str, Any]) -> int:
    return int.from_bytes(part["end"][:4] or b"\xff" * 4, "big") - int.from_bytes(part["start"][:4], "big")


def _spread(pauses_s: list[float]) -> str:
    p50, p99 = (percentile(sorted(1000 * pause for pause in pauses_s), share) for share in (0.5, 0.99))
    return f"p50 {p50:.1f} ms, p99 {p99:.1f} ms, of {len(pauses_s)}"
