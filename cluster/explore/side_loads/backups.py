"""The explored table is backed up and restored under all other faults, while snapshots of it are made all the time."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from contextlib import suppress
from random import Random
from typing import Any, Final

import msgspec

from cluster.api import OPERATIONS
from cluster.core.backups.records import FAILED, RUNNING
from cluster.core.items import image_body
from cluster.core.keys import local_number
from cluster.core.side import END
from cluster.explore.database import ITEM_BYTES, TABLE, SimulatedDatabase
from cluster.explore.scenario import LEADER, Action
from cluster.gameday.actions.drill import contents
from cluster.gameday.checks import restores
from cluster.node.control.catalog import Catalog
from cluster.node.rpc import RpcError
from cluster.node.storage.backups.survey import SKEW_MS
from reports.judges.checkers.evidence import History
from reports.rundir import CheckResult
from reports.rundir.restores import RestoredTable, RestoredTables

PREFIX: Final = "restored-"
RECOVERY: Final = {"TableName": TABLE, "PointInTimeRecoverySpecification": {"PointInTimeRecoveryEnabled": True}}
LIMITS: Final = {"snapshot_look_s": 1.0, "snapshot_log_bytes": 1000}
ASK_S: Final = 5.0
LOOK_S: Final = 0.2
ROUND_TRIP_MAX_S: Final = 4.0
"""The most that one wrong clock can shift a group's time, on the slowest links."""


def draw(rng: Random, safety_s: float, admins: list[str]) -> list[Action]:
    """Generate a restore, often followed by a power-off. ``back`` is a fraction of the elapsed time."""
    at = round(rng.uniform(0.3, 1.0) * safety_s, 3)
    options = {"how": rng.choice(["time", "time", "latest", "backup"]), "back": round(rng.random() ** 2, 3)}
    later = round(min(safety_s, at + 0.6 * rng.random() ** 2), 3)
    victim = [rng.choice([LEADER, rng.choice(admins)])]
    off = Action("power-off", later, round(rng.uniform(0.1, 3), 3), victim, {"unsynced": "lose"})
    off = off.of_group(rng.randrange(12))
    return [Action("restore", at, 0.0, [], options), *([off] if rng.random() < 0.6 else [])]


class ExploredRestores:
    """Requests backups and restores during a scenario and checks the restored tables, allowing for clock errors."""

    def __init__(self, database: SimulatedDatabase, newest_catalog: Callable[[], Catalog | None]) -> None:
        self._database = database
        self._newest_catalog = newest_catalog
        self._sim = database.sim
        self._since_s = 0.0
        self._errors: dict[str, float] = {}
        self._begun = self._ended = 0
        self._asked: dict[str, tuple[float, float]] = {}
        """Earliest and latest possible restore point, by target table."""
        self._promised: list[str] = []
        self._catalog = Catalog([])
        """Last catalog seen."""
        self.read: RestoredTables | None = None

    def start(self) -> None:
        self._since_s = self._sim.now
        self._database.spawn(self._watch_clocks())

    async def _watch_clocks(self) -> None:
        sim = self._sim
        names = [config.name for config in self._database.configs if config.role in ("storage", "autoadmin")]
        while True:
            for name in names:
                error = abs(sim.nodes[name].clock.wall() - sim.epoch_s - sim.now)
                self._errors[name] = max(error, self._errors.get(name, 0.0))
            await asyncio.sleep(LOOK_S)

    def _admins(self) -> list[str]:
        return [config.name for config in self._database.configs if config.role == "autoadmin"]

    def _slack_s(self) -> float:
        """Upper bound on the error of a group's time. One wrong clock has little effect, unless it has no peers."""
        second, worst = sorted(self._errors.values())[-2:]
        alone = self._errors[self._admins()[0]] if len(self._admins()) == 1 else 0.0
        return max(second, alone) + min(worst, ROUND_TRIP_MAX_S)

    def restore(self, how: str, back: float) -> None:
        self._begun += 1
        self._database.spawn(self._restore(f"{PREFIX}{self._begun}", how, back))

    async def _restore(self, name: str, how: str, back: float) -> None:
        sim, began = self._sim, self._sim.now
        names = {"SourceTableName": TABLE, "TargetTableName": name}
        with suppress(RpcError):
            if how == "time":
                at = began - back * (began - self._since_s)
                self._asked[name] = at, at
                await self._ask("RestoreTableToPointInTime", **names, RestoreDateTime=sim.epoch_s + at)
            elif how == "latest":
                await self._ask("RestoreTableToPointInTime", **names, UseLatestRestorableTime=True)
                self._asked[name] = began, sim.now
            else:
                made = await self._ask("CreateBackup", TableName=TABLE, BackupName=name)
                self._asked[name] = began, sim.now
                await self._ask("RestoreTableFromBackup", **names, BackupArn=made["BackupDetails"]["BackupArn"])
            self._promised.append(name)
        self._ended += 1

    async def _ask(self, operation: str, **body: Any) -> Any:
        """Retry a control-plane operation until a node answers. Raises :class:`RpcError` on a permanent error."""
        while True:
            for admin in self._admins():
                try:
                    params = operation, OPERATIONS[operation].check(body)
                    return await self._sim.call_async(admin, "control", params, ASK_S)
                except RpcError as error:
                    if error.code == "api-error" and not error.detail[0].startswith(("BackupInUse", "ServiceUn")):
                        raise
            await asyncio.sleep(LOOK_S)

    def unfinished(self, catalog: Catalog) -> str:
        self._catalog = catalog
        running = [f"the {job.kind} of {job.table}" for job in catalog.jobs.values() if job.status == RUNNING]
        running += ["a request for a restore"] * (self._begun - self._ended)
        return f"{running[0]} is still under way" if running else ""

    def judge(self, history: History) -> list[CheckResult]:
        """Check restored tables against the history; a restore may fail if the archive has a gap. Advances time."""
        catalog = self._catalog
        slack_s, holed = self._slack_s(), self._sim.count("archive-restarted") or self._sim.count("archive-limit")
        failures = {
            job.shown.get("BackupName", job.table): job.problem for job in catalog.jobs.values() if job.status == FAILED
        }
        tables = []
        for name, (first, last) in self._asked.items():
            times: dict[str, Any] = {"from_ns": int((first - slack_s) * 1e9), "until_ns": int((last + slack_s) * 1e9)}
            if name in catalog.tables and 2000 * slack_s < SKEW_MS:
                found = contents(self._items(name), ITEM_BYTES)
            elif name not in catalog.tables and not holed and (name in failures or name in self._promised):
                found = {"failure": failures.get(name, "no reason was reported")}
            else:
                continue
            tables.append(RestoredTable(name=name, source=TABLE, **times | found))
        self.read = RestoredTables(tables=tables)
        # Faults and skewed clocks widen the windows here, and a search for bugs need not prove that there are none.
        result = restores.check(history, self.read, window_max_s=math.inf)
        return [result] if result.looked_at else []

    def _items(self, table: str) -> list[Any]:
        """Read a table's items, retrying with the newest catalog if leaders move or a partition splits."""
        deadline = self._sim.now + 4 * ASK_S
        while True:
            self._catalog = self._newest_catalog() or self._catalog
            try:
                return [item for group in self._catalog.tables[table].groups for item in self._items_of(group)]
            except RpcError:
                if self._sim.now > deadline:
                    raise
                self._sim.run_for(LOOK_S)

    def _items_of(self, group: str) -> list[Any]:
        items, start = [], END
        while start:
            replicas = self._database.by_group().get(group)
            if not replicas:
                raise RpcError("no-replica", group)
            holder = max(replicas, key=lambda replica: replica.serving).host.name
            rows, start = self._sim.call(holder, "group-rows", (group, start, b""), ASK_S)
            items += [msgspec.json.decode(image_body(image)) for key, image in rows if local_number(key) < 0]
        return items
