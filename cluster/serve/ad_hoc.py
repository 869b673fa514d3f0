"""Ad hoc faults in an embedded cluster. Each is reverted on request or when its duration expires."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from blackstart.errors import InputError, PlatformError
from blackstart.nodes import CLIENT, NodeRef
from chaos.engine.ad_hoc import LEDGER, inject_ad_hoc, plan_ad_hoc, unrecorded
from chaos.engine.corruption import CorruptionLedger
from chaos.engine.method import ActiveFault
from chaos.nemesis.nemesis import Nemesis
from chaos.nemesis.one_fault import one_action_playbook
from cluster.gameday.machines.simulated import SimulatedMachine
from cluster.gameday.simulated.watch import SimulatedWatch
from cluster.gameday.watch import WATCHED
from cluster.node.config import Peer

if TYPE_CHECKING:
    import asyncio

    from cluster.node.process import Node
    from cluster.serve.condition import Condition
    from cluster.sim.simulation import Simulation

FIRST_VIEW_S: Final = 5.0
SETTLE_S: Final = 10.0
"""Maximum wait for availability after a revert, and for full replication before the next fault."""


class FaultRequest(msgspec.Struct, forbid_unknown_fields=True, rename={"lasting": "for", "options": "with"}):
    """A request for a fault, with playbook field names."""

    action: str
    select: list[str] = []
    mode: str = "all"
    lasting: str = "30s"
    options: dict[str, Any] = {}
    seed: int = 1
    unsafe: bool = False


class InForce(msgspec.Struct):
    """The description of an active fault that an embedded cluster's control API returns."""

    id: str
    action: str
    targets: list[str]
    state: str
    detail: str
    ends_in_s: float
    """Time until it expires."""


class ManualEntry(NamedTuple):
    """An active fault with its deadline and the handle that reverts it."""

    fault: InForce
    ends_s: float
    standing: ActiveFault


class FaultsByHand:
    """Injects, lists and reverts the ad hoc faults of an embedded cluster. Methods may advance the simulation."""

    def __init__(
        self,
        sim: Simulation,
        nodes: list[NodeRef],
        running: Mapping[str, Node],
        directory: Path,
        condition: Condition,
    ) -> None:
        self._sim = sim
        self._condition = condition
        azs = sorted({node.az for node in nodes if node.az})
        self._nodes = nodes + [NodeRef(f"client-{az}", CLIENT, az, "", "") for az in azs]
        self._ledger = CorruptionLedger(directory / LEDGER, 0.0, unrecorded, lambda: sim.now)
        roles = {node.name: node.role for node in nodes if node.role in WATCHED}
        self._watch = SimulatedWatch(sim, roles, len(azs), unrecorded, self._ledger)
        self._machine = SimulatedMachine(sim, nodes, running, canaries=False)
        self._nemesis = Nemesis(self._machine)
        self._poller: asyncio.Task[None] | None = None
        self._standing: dict[str, ManualEntry] = {}
        self._ended = False
        """Whether a fault ended since the last injection."""
        self._has_lost_disks = False
        """Whether such a fault left a node without its replicas."""

    def include(self, added: Sequence[Peer]) -> None:
        """Register nodes that were added to the cluster as possible targets of faults."""
        regions = {node.rack: node.region for node in self._nodes}
        nodes = [NodeRef(peer.name, peer.role, peer.az, peer.rack, peer.address, regions[peer.rack]) for peer in added]
        self._nodes += nodes
        self._machine.include(nodes)
        for node in nodes:
            self._watch.include(node)

    def inject(self, wanted: FaultRequest) -> InForce:
        """Check a fault's blast radius, inject it and verify it. First waits for recovery from earlier faults, or two
        consecutive zone outages would act like simultaneous ones. Raises :class:`~blackstart.errors.InputError`."""
        options = msgspec.json.encode(wanted.options).decode()  # which is YAML as well
        playbook = one_action_playbook(
            wanted.action, wanted.select, wanted.mode, wanted.lasting, options, unsafe=wanted.unsafe
        )
        plan = plan_ad_hoc(playbook, self._nodes, wanted.seed)
        if self._ended:
            self._condition.wait_until_whole(SETTLE_S, self._away())
            self._ended = False
        if self._has_lost_disks:  # the guard needs a view that is newer than the loss
            self._watch.wait_for(lambda view: not view.lost, FIRST_VIEW_S)
            self._has_lost_disks = False
        self._look()
        fault_id, standing, effect = inject_ad_hoc(playbook, plan, self._nemesis, self._watch, self._ledger)
        action, lasting_s = standing.action, playbook.safety.lease
        found = InForce(fault_id, action.kind, list(action.targets), effect.state, effect.detail, lasting_s)
        if standing.fault.damage:  # the database has to repair it
            standing.fault.heal()
        else:
            self._standing[fault_id] = ManualEntry(found, self._sim.now + lasting_s, standing)
        return found

    def verify(self, fault_id: str) -> InForce:
        """Look at a fault's effect again: one that waits for requests has none when it is injected."""
        entry = self._active(fault_id)
        effect = entry.standing.fault.verify()
        left_s = round(max(0.0, entry.ends_s - self._sim.now), 3)
        found = msgspec.structs.replace(entry.fault, state=effect.state, detail=effect.detail, ends_in_s=left_s)
        self._standing[fault_id] = entry._replace(fault=found)
        return found

    def _active(self, fault_id: str) -> ManualEntry:
        if fault_id not in self._standing:
            raise InputError(f"there is no fault {fault_id}", hint=f"Active: {', '.join(self._standing) or 'none'}.")
        return self._standing[fault_id]

    def heal(self, fault_id: str) -> InForce:
        """Revert a fault and wait until the cluster is available. Raises :class:`InputError` if it is not active."""
        self._active(fault_id)
        ended = self._end(fault_id)
        self._condition.wait_until_served(SETTLE_S, self._away())
        return ended

    def heal_all(self) -> list[InForce]:
        """Revert all faults, newest first, and wait until the cluster is available."""
        ended = [self._end(fault_id) for fault_id in reversed(list(self._standing))]
        if ended:
            self._condition.wait_until_served(SETTLE_S)
        return ended

    def heal_overdue(self) -> None:
        for fault_id, entry in list(self._standing.items()):
            if entry.ends_s <= self._sim.now:
                self._end(fault_id)

    def _end(self, fault_id: str) -> InForce:
        entry = self._standing.pop(fault_id)
        self._ended = True
        self._has_lost_disks |= bool(entry.standing.harm.hurt)
        entry.standing.fault.heal()
        return entry.fault

    def _away(self) -> set[str]:
        """The targets of all active faults."""
        return {name for entry in self._standing.values() for name in entry.fault.targets}

    def next_end_s(self) -> float:
        """When the next fault expires; infinity if none is active."""
        return min((entry.ends_s for entry in self._standing.values()), default=float("inf"))

    def in_force(self) -> list[InForce]:
        """The active faults, oldest first."""
        now = self._sim.now
        return [
            msgspec.structs.replace(entry.fault, ends_in_s=round(max(0.0, entry.ends_s - now), 3))
            for entry in self._standing.values()
        ]

    def take_events(self) -> list[dict[str, Any]]:
        """Return and clear the events recorded since the last call."""
        return self._watch.take_events()

    def _look(self) -> None:
        """Start polling the cluster on first use, and wait until a node responds."""
        if self._poller is None:
            self._poller = self._sim.loop.create_task(self._watch.poll_forever(), context=self._sim.loop.harness.copy())
            if not self._watch.wait_for(lambda view: bool(view.answering), FIRST_VIEW_S):
                raise PlatformError("no node of the cluster answers")
