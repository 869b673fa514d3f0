"""The canaries of a simulated game day: the rounds, windows and alarms of :mod:`canaries` over simulated HTTP."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine
from types import ModuleType
from typing import Any, Final

from canaries.alarm_board import AlarmBoard, alarm_of
from canaries.availability import OVERDUE, RECORD_S, overdue_after
from canaries.plan import STEPS, Judged, Round, Rounds
from chaos.engine.canary import open_board
from chaos.faults.fields import TABLE
from chaos.playbook.model import CanarySpec
from cluster.gameday.machines.simulated import canary_of
from cluster.gameday.simulated.clock import HostClock
from cluster.sim.client import NoAnswer, NoConnection, SimClient
from cluster.sim.simulation import Simulation
from loadgen.plan import PlannedOperation
from loadgen.translate import API, RecordedOutcome, body_of, outcome_of
from reports.rundir import Probe, ProbeLog, RunDir
from reports.rundir.events import Emit

ITEM_BYTES: Final = 256
Spawn = Callable[[Coroutine[Any, Any, Any]], asyncio.Task[Any]]


class SimCanaries:
    """Runs one simulated canary per zone and evaluates their alarms. ``routers`` maps each zone to its router."""

    def __init__(
        self,
        sim: Simulation,
        run: RunDir,
        spec: CanarySpec,
        routers: dict[str, str],
        spawn: Spawn,
        emit: Emit,
        plant: ModuleType | None = None,
        *,
        indexed: bool = False,
    ) -> None:
        self._sim = sim
        self._spec = spec
        self._overdue_s = overdue_after(spec.timeout, spec.window)
        self._clock = HostClock(sim)
        self._zones = tuple(sorted(routers))
        self._routers = routers
        self._spawn = spawn
        self._emit = emit
        self._clients = {
            (az, where): SimClient(sim, canary_of(az), routers[where]) for az in self._zones for where in self._zones
        }
        """By canary and the zone of the router: their connections last, as those of real canaries do."""
        self._logs = {az: ProbeLog(run.canaries / f"{az}.jsonl") for az in self._zones}
        self._sent, self._good = Counter[str](), Counter[str]()
        self._board: AlarmBoard | None = None
        self._stopping = False
        self._plant = plant
        self._indexed = indexed
        if plant is not None and hasattr(plant, "install_canary"):
            plant.install_canary(self)

    def judge(self, current: Round, operation: PlannedOperation, outcome: RecordedOutcome) -> Judged:
        """Classify a response against the key's expected state."""
        return current.key.judge(operation, outcome)

    def start(self) -> None:
        """Start each zone's simulated canary, and the evaluation of alarms."""
        zones, grace_s = self._zones, self._overdue_s + RECORD_S
        self._board = open_board(self._spec, zones, zones, self._clock.boot_s(), grace_s, self._emit, self._plant)
        for index, az in enumerate(self._zones):
            self._logs[az].append({"event": "ready", "boot": self._clock.boot_s(), "az": az})
            self._spawn(self._canary(index, az))
        self._spawn(self._judge())

    def firing(self) -> list[str]:
        """The names of the alarms that are currently firing."""
        return [] if self._board is None else self._board.firing()

    def died(self) -> str | None:
        return None

    def stop(self) -> list[str]:
        """Stop the canaries and log their totals. Responses to probes still in flight are not recorded."""
        if self._board is not None and not self._stopping:
            self._emit("canaries", state="end")
            for az in self._zones:
                self._emit("canary", az=az, sent=self._sent[az], good=self._good[az])
        self._stopping = True
        return []

    def close(self) -> None:
        """Close the probe logs."""
        self.stop()
        for log in self._logs.values():
            log.close()

    async def _canary(self, index: int, az: str) -> None:
        rounds = Rounds(f"canary-{az}", TABLE, len(self._zones), index)
        while not self._stopping:
            self._spawn(self._round(az, rounds, rounds.begin()))
            await asyncio.sleep(self._spec.interval)

    async def _round(self, az: str, rounds: Rounds, current: Round) -> None:
        where = self._zones[current.endpoint]
        client = self._clients[az, where]
        for op in STEPS:
            if self._stopping:
                return
            await self._probe(az, where, client, current, current.operation(op))
        rounds.end(current)

    async def _probe(self, az: str, where: str, client: SimClient, current: Round, operation: PlannedOperation) -> None:
        began = self._clock.boot_s()
        judged = self.judge(current, operation, await self._attempt_in_time(client, operation))
        if self._stopping:
            return
        probe = Probe(
            boot=round(began, 4),
            az=az,
            endpoint=f"http://{self._routers[where]}:8000",
            endpoint_az=where,
            op=operation.op,  # type: ignore[arg-type]
            key=operation.key,
            outcome=judged.outcome,  # type: ignore[arg-type]
            ms=round((self._clock.boot_s() - began) * 1000, 2),
            status=judged.status,
            error=judged.error,
        )
        self._logs[az].append(probe)
        self._sent[az] += 1
        self._good[az] += probe.good
        if self._board is not None:
            self._board.take(probe)

    async def _attempt_in_time(self, client: SimClient, operation: PlannedOperation) -> RecordedOutcome:
        if self._overdue_s >= 2 * self._spec.timeout:
            return await self._attempt(client, operation)
        # Shielded: the client closes its connection only when its own timeout runs out.
        attempt: Awaitable[RecordedOutcome] = asyncio.shield(self._spawn(self._attempt(client, operation)))
        try:
            async with asyncio.timeout(self._overdue_s):
                return await attempt
        except TimeoutError:
            return RecordedOutcome("unknown", 0, OVERDUE, None)

    async def _attempt(self, client: SimClient, operation: PlannedOperation) -> RecordedOutcome:
        try:
            body = body_of(operation, ITEM_BYTES, indexed=self._indexed)
            response = await client.exchange(API[operation.op], body, self._spec.timeout)
        except NoConnection as error:
            return RecordedOutcome("fail", 0, f"ConnectFailed: {error}", None)
        except NoAnswer as error:
            return RecordedOutcome("unknown", 0, str(error), None)
        return outcome_of(operation, response.status, response.body, ITEM_BYTES)

    async def _judge(self) -> None:
        assert self._board is not None
        while not self._stopping:
            await asyncio.sleep(0.25)
            for change in self._board.tick(self._clock.boot_s()):
                self._emit("alarm", **alarm_of(change, self._spec.threshold))
