"""YCSB A and B with 900-byte items, on a small table and on one with ten times the items and partitions.

Both are in one cluster and take turns, so that whatever else the machine does befalls both. The ratio is the
median over pairs of neighbouring turns.
"""

from __future__ import annotations

import json
from statistics import median
from typing import Any

from benchmarks.cell import closed_loop, say
from benchmarks.requests import FILLED, REQUESTS, Items
from benchmarks.targets import Blackstart, Running
from loadgen.dynamodb.table import Admin, ensure_table

TABLES = {"small": (2_000, 4), "tenfold": (20_000, 40)}
"""Items and partitions."""
WORKLOADS = {"A": 2, "B": 20}
"""One in so many requests is a put; the others are strong reads."""
ITEM_BYTES, CLIENTS, ROUNDS, SECONDS = 900, 4, 9, 1.5


def figures(runtime: str | None) -> dict[str, str]:
    cells: dict[tuple[str, str], list[dict[str, Any]]] = {}
    with Blackstart(runtime).running() as running:
        for table, (keys, partitions) in TABLES.items():
            fill(running, table, keys, partitions)
        for workload, every in WORKLOADS.items():
            for _ in range(ROUNDS):
                for table, (keys, _) in TABLES.items():
                    say(f"YCSB {workload} on the {table} table")
                    cell = closed_loop(running, "get", CLIENTS, SECONDS, table=table, keys=keys, put_every=every)
                    if cell["errors"]:
                        raise RuntimeError(f"{cell['errors']} requests failed: {cell['first_error']}")
                    cells.setdefault((workload, table), []).append({**cell, "us": sum(cell["hops_us"].values())})
    found = {}
    for (workload, table), rounds in cells.items():
        us, p50, p99 = (median(cell[name] for cell in rounds) for name in ("us", "p50_ms", "p99_ms"))
        ratios = [cell["us"] / small["us"] for cell, small in zip(rounds, cells[workload, "small"], strict=True)]
        times = f" ({median(ratios):.2f} times, {min(ratios):.2f} to {max(ratios):.2f})" * (table != "small")
        what = f"YCSB {workload}, {TABLES[table][0]:,} items in {TABLES[table][1]} partitions, {CLIENTS} clients"
        found[what] = f"{us:.0f} µs of CPU a request in all nodes{times}; p50 {p50:.1f} ms, p99 {p99:.1f} ms"
    return found


def fill(running: Running, table: str, keys: int, partitions: int) -> None:
    """Make a table with so many items."""
    say(f"writing {keys:,} items")
    admin = Admin(*(running.job[name] for name in ("endpoints", "access_key", "secret_key", "region")))
    ensure_table(admin, table, partitions=partitions)
    items, request = Items(table, keys, ITEM_BYTES), REQUESTS["fill"]
    for number in range(1, keys // FILLED + 1):
        left = json.loads(request.body(items, number))["RequestItems"]
        while left:
            status, answer = admin.call(request.api, {"RequestItems": left})
            if status != 200 and "Throughput" not in answer.get("__type", ""):
                raise RuntimeError(f"{table} could not be filled: {answer}")
            left = answer.get("UnprocessedItems", left)
