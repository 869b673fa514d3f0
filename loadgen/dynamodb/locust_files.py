"""The files through which a game day's controller and its Locust master talk. Importing this imports no Locust."""

from __future__ import annotations

from pathlib import Path

import msgspec

from reports.rundir import RunDir

DIRECTORY_VARIABLE = "BLACKSTART_RUN_DIRECTORY"
FINISHED_TASKS = "blackstart_finished_tasks"
"""The key, in a worker's report, of the number of tasks that have ended without an exception since its last one."""


class Master(msgspec.Struct, frozen=True):
    """What the master says of itself, once the locustfile's ``init`` has run."""

    port: int
    page_port: int
    has_ended: bool


class LocustFiles:
    def __init__(self, run: Path) -> None:
        directory = RunDir(run, 0.0)
        self.statistics = directory.locust
        self.master = directory.load / "locust-master.json"
        self.stop = directory.load / "locust-stop"

    def read_master(self) -> Master | None:
        if not self.master.exists():
            return None
        return msgspec.json.decode(self.master.read_bytes(), type=Master)
