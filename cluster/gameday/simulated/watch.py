"""The observer of a simulated cluster: :mod:`cluster.gameday.watch`, polled on virtual time."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from typing import Any

from blackstart.nodes import NodeRef
from chaos.engine.corruption import CorruptionLedger
from cluster.gameday.simulated.clock import START_BOOT_S
from cluster.gameday.view import EMPTY, ClusterView
from cluster.gameday.watch import CALL_TIMEOUT_S, POLL_S, SILENT_WAIT_S, Memory, tables_in, tell
from cluster.node.rpc import RpcError
from cluster.sim.simulation import ConditionNotMet, Simulation
from reports.rundir.events import Emit


class SimulatedWatch:
    """Polls a simulated cluster's nodes for their status, and feeds their events to the corruption ledger."""

    def __init__(
        self, sim: Simulation, roles: dict[str, str], zones: int, emit: Emit, ledger: CorruptionLedger
    ) -> None:
        self.roles = roles
        self._added: list[str] = []
        self.view: ClusterView = EMPTY
        self._sim = sim
        self._emit = emit
        self._ledger = ledger
        self._memory = Memory(min(3, max(1, zones)))
        self._polls = 0
        self._read = 0
        """Number of node events already fed to the ledger."""

    @property
    def redundancy(self) -> float:
        """The share of groups with a leader and enough durable voters. No lag is tolerated: host load adds none."""
        return self.view.redundancy

    def include(self, node: NodeRef) -> None:
        """Watch a storage node that was added, from the next round on."""
        self._added.append(node.name)
        self._emit("node-added", node=node.name, role=node.role, az=node.az, rack=node.rack)

    def wait_for(
        self, what: Callable[[ClusterView], bool], limit_s: float, stop: Callable[[], bool] = lambda: False
    ) -> bool:
        """Run the simulation until a fresh cluster view satisfies ``what``; return False on timeout."""
        asked = self._polls
        try:
            # A poll that was already in progress may return a stale view.
            self._sim.run_until(lambda: self._polls > asked + 1 and what(self.view), limit_s)
        except ConditionNotMet:
            return False
        return True

    async def poll_forever(self) -> None:
        """Ask every node with replicas for its status, all at once, and emit the changes."""
        asked: dict[str, asyncio.Future[Any]] = {}
        while True:
            began = self._sim.now
            self.roles.update(dict.fromkeys(self._added, "storage"))
            asked.update({n: self._sim.ask(n, "status", {}, CALL_TIMEOUT_S) for n in self.roles if n not in asked})
            for name in [name for name in self.roles if name in self.view.answering or not self._polls]:
                await _answered(asked[name])
            if not all(call.done() for call in asked.values()):
                await asyncio.sleep(SILENT_WAIT_S)
            calls = {name: asked.pop(name) for name in self.roles if asked[name].done()}
            answers = {name: answer for name, call in calls.items() if (answer := await _answered(call))}
            may_be_deleted = self._memory.silent and self.roles.keys() <= answers.keys()
            if may_be_deleted or any(name not in self._memory.tables for name in self._memory.known):
                await self._learn_tables()
            before, self.view = self.view, self._memory.digest(answers, self.roles)
            self._polls += 1
            tell(self._emit, before, self.view)
            self.follow()
            await asyncio.sleep(max(0.02, POLL_S - (self._sim.now - began)))

    async def _learn_tables(self) -> None:
        """Fetch each group's table from the control plane, and forget the groups of deleted tables."""
        regions: dict[str, Mapping[str, Any]] = {}
        for node in sorted(name for name, role in self.roles.items() if role == "autoadmin"):
            answer: Mapping[str, Any] = await _answered(self._sim.ask(node, "map", {}, CALL_TIMEOUT_S)) or {}
            self._memory.learn(answer, self._emit)
            if "tables" in answer:
                regions[answer.get("region", "")] = answer
        if regions and all(answer.get("regions", 1) == len(regions) for answer in regions.values()):
            self._memory.forget_deleted(tables_in(table for answer in regions.values() for table in answer["tables"]))

    def follow(self) -> None:
        """Feed new node events to the ledger, with true (unskewed) timestamps."""
        events, self._read = self._sim.events[self._read :], len(self._sim.events)
        for event in events:
            self._ledger.take({**event, "boot": START_BOOT_S + event["t"]})
        if self.view.whole:
            self._ledger.whole()

    def take_events(self) -> list[dict[str, Any]]:
        """Remove and return the simulation's events, after feeding them to the ledger."""
        self.follow()
        self._read = 0
        return self._sim.take_events()


async def _answered(call: asyncio.Future[Any]) -> Any:
    """The call's result, or None on an RPC error."""
    try:
        return await call
    except RpcError:
        return None
