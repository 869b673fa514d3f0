"""A large history of a journey, as its value logs record it."""

from __future__ import annotations

from pathlib import Path

from blackstart.workload import Completion
from loadgen.journey.visitor import ValueLog
from loadgen.workloads.journey import Terms
from reports.rundir.clock import boot_ns

TERMS = Terms(source="shop.journey.yaml", request="POST /api/orders", read="GET /api/orders/{id}", listed=True)


def write_history(directory: Path, writes: int, losses: int) -> None:
    load, sweep = ValueLog(directory / "journeys.log"), ValueLog(directory / "sweep.log")
    load.looked("read", load.new_value(control=True), boot_ns(), Completion("ok", 0))
    values = [load.new_value() for _ in range(writes)]
    for number, value in enumerate(values):
        load.end_write(load.begin_write(value, TERMS), Completion("ok", {"id": number}))
        load.looked("read", value, boot_ns(), Completion("ok", 1))
    for function in ("read", "list"):
        for number, value in enumerate(values):
            sweep.looked(function, value, boot_ns(), Completion("ok", int(number >= losses)))
    load.close()
    sweep.close()
