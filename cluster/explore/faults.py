"""Runs the actions of a scenario on a cluster, and reverts them.

An action may be impossible when it is due: its group has no leader, say, or its node is off. It is tried again, for
which a schedule may run into overtime, and in the end skipped and counted.
"""

from __future__ import annotations

import heapq
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any, Final

from msgspec.structs import replace

from blackstart.errors import InputError
from blackstart.fault import Spec
from blackstart.nodes import NodeRef, matches
from chaos.faults.fields import TABLE
from chaos.nemesis.nemesis import Nemesis, PreparedFault
from chaos.search.result import Coverage, struck
from cluster.explore.cluster import ExploredCluster
from cluster.explore.scenario import HIT, LEADER, Action, Skipped
from cluster.explore.side_loads.triggers import Armed, Triggers
from cluster.gameday.machines.simulated import SimulatedMachine
from cluster.sim.simulation import ConditionNotMet

RETRY_S: Final = 0.2
LAST_FAULT_S: Final = 1.0
"""A schedule runs into overtime so that its last fault lasts this long, unless that is shorter anyway."""
ON_ANY_NODE: Final = ("power-off", "pause", "partition", "latency:both-ways")
"""The kinds of action that may target whichever node hit a probe. The others need a storage node."""

Undo = Callable[[], object]
Injection = Callable[["ExploredFaults", Action, list[str]], Undo | None]


class _Options(dict[str, Any]):
    """An action's ``with``, which may have been written by hand."""

    def __init__(self, action: Action) -> None:
        super().__init__(action.with_)
        self._action = action.action

    def __missing__(self, name: str) -> Any:
        raise InputError(f"the action {self._action} needs 'with: {{{name}: ...}}'")


class ExploredFaults:
    """Injects faults into one cluster. ``applied`` and ``skipped`` count by fault."""

    def __init__(self, cluster: ExploredCluster, injections: Callable[[Action], Injection]) -> None:
        self.cluster = cluster
        self.sim = cluster.sim
        self.began_s = 0.0
        self.end_s = 0.0
        """When the present schedule ends at the earliest."""
        self._latest_end_s = 0.0
        self._late: set[int] = set()
        """The numbers of the actions that are due, and that will be tried before long."""
        self._injections = injections
        self.applied: Counter[str] = Counter()
        self.skipped: Counter[str] = Counter()
        self.covered = Coverage()
        self.done: list[tuple[int, float, float, list[str]]] = []
        """(number of the action from 1, from, until, nodes) in true time, for reports."""
        self.without_probe: set[int] = set()
        """The numbers of the actions that were tried because their probe had not come in time."""
        self.rotten = ""
        """The one node whose files may be damaged."""
        self.wiped: set[tuple[str, int]] = set()
        """The group and id of each replica that was on a lost disk."""
        self.messages_left: dict[str, int] = {}
        """For each target of ``power-off:after-messages``, the number of messages left before it loses power."""
        self._due: list[tuple[float, int, Callable[[], object]]] = []
        self._count = 0
        self.triggers = Triggers(self.sim)
        cluster.probes.listeners.append(self.triggers)
        self._lasting: list[PreparedFault] = []

    def nodes(self) -> list[NodeRef]:
        """All nodes at this moment. Those of a second region have no configuration here; their names tell the role."""
        known = {it.name: NodeRef(it.name, it.role, it.az, it.rack) for it in self.cluster.configs}
        return [known.get(name) or NodeRef(name, name.partition("-")[0], "", "") for name in self.sim.nodes]

    def machine(self) -> SimulatedMachine:
        return SimulatedMachine(self.sim, self.nodes(), self.cluster.nodes, canaries=False)

    def inject(self, kind: str, targets: Sequence[str], options: dict[str, Any], **spec: Any) -> PreparedFault:
        """Inject a fault of game days. ``spec`` has further fields of :class:`Spec`. Raises :class:`Skipped`."""
        if not targets:
            raise Skipped
        try:
            fault = Nemesis(self.machine()).prepare(
                kind, f"f{len(self.done)}", Spec(kind, tuple(targets), options, **spec)
            )
            fault.inject()
        except InputError as refusal:
            raise Skipped from refusal
        return fault

    def undo_of(self, fault: PreparedFault) -> Undo:
        """Register an active fault so that :meth:`heal` reverts it; return a function that reverts it earlier."""
        self._lasting.append(fault)

        def undo() -> None:
            self._lasting.remove(fault)
            fault.heal()

        return undo

    def play(self, method: Iterable[Action], until_s: float, retries: int = 0, overtime_s: float = 0.0) -> None:
        """Inject and revert the scheduled faults, running the simulation for ``until_s`` seconds."""
        sim, triggers = self.sim, self.triggers
        for number, action in enumerate(method, 1):
            self.at(sim.now + action.at, partial(self._begin, number, action, retries))
        self.end_s = sim.now + until_s
        self._latest_end_s = self.end_s + overtime_s
        while True:
            end_s = self._latest_end_s if self._late else self.end_s
            due = bool(self._due) and self._due[0][0] <= end_s
            self._run_to(self._due[0][0] if due else end_s)
            if triggers.fired:
                fire, node = triggers.fired.pop(0)
                fire(node)
            elif due:
                heapq.heappop(self._due)[2]()
            else:
                triggers.armed.clear()
                self._late.clear()
                return

    def _begin(self, number: int, action: Action, retries: int) -> None:
        """Inject an action that is due, or let it wait for its probe."""
        apply, trigger = partial(self.apply, number, action, retries), action.when
        if trigger is None:
            apply()
            return
        armed = Armed(trigger.probe, trigger.hit, apply, partial(self._can_fire, action))
        self.triggers.armed.append(armed)
        if trigger.within is None:
            return

        def give_up() -> None:
            if armed not in self.triggers.armed:
                return
            self.triggers.armed.remove(armed)
            self._late.discard(number)
            if trigger.otherwise == "inject":
                self.without_probe.add(number)
                apply()

        self._late.add(number)
        self.at(self.sim.now + trigger.within, give_up)

    def _can_fire(self, action: Action, node: str) -> bool:
        """Whether a node that has hit the action's probe can have its fault, if it is to."""
        if action.targets != [HIT]:
            return True
        role = self.cluster.roles().get(node)
        return role == "storage" or (role != "client" and action.kind in ON_ANY_NODE)

    def _run_to(self, when: float) -> None:
        """Run until a time, or to the end of the instant in which a trigger fires."""
        seconds, fired = max(0.0, when - self.sim.now), self.triggers.fired
        if not (self.triggers.armed or fired):
            self.sim.run_for(seconds)
            return
        with suppress(ConditionNotMet):
            self.sim.loop.call_later(seconds + 1, lambda: None)  # or a cluster without power would count as deadlocked
            self.sim.run_until(lambda: bool(fired), seconds)

    def play_aside(self, actions: Sequence[Action], until_s: float) -> None:
        """Play a schedule other than the scenario's method, and revert what is still active at its end."""
        done = self.done[:]
        self.play(actions, until_s)
        while self._due:
            heapq.heappop(self._due)[2]()
        self.done = done

    def at(self, when: float, work: Callable[[], object]) -> None:
        """Schedule work at a simulation time, unless the safety phase ends first."""
        self._count += 1
        heapq.heappush(self._due, (when, self._count, work))

    def apply(self, number: int, action: Action, retries: int = 0, hit_by: str = "") -> None:
        """Inject one action now, and schedule its undo. ``hit_by`` is the node that fired its trigger."""
        kind = action.kind
        try:
            targets = self.resolve(action, hit_by)
            undo = self._injections(action)(self, replace(action, with_=_Options(action)), targets)
        except Skipped:
            if retries > 0:
                self._late.add(number)
                self.at(self.sim.now + RETRY_S, partial(self.apply, number, action, retries - 1, hit_by))
            else:
                self._late.discard(number)
                self.skipped[kind] += 1
            return
        self._late.discard(number)
        self.end_s = self.end_with(action)
        self.applied[kind] += 1
        self.covered.count_fault(kind, self._struck(action, targets), "probe" if hit_by else None)
        self.triggers.injected(kind, action.for_)
        self.sim.note("fault", kind=kind, targets=targets)
        self.done.append((number, self.sim.now, self.sim.now + action.for_, targets))
        if undo is not None:
            self.at(self.sim.now + action.for_, undo)

    def end_with(self, action: Action) -> float:
        """When the schedule ends at the earliest, if this action is injected now."""
        wanted_s = self.sim.now + min(action.for_, LAST_FAULT_S)
        return min(max(self.end_s, wanted_s), self._latest_end_s)

    def _struck(self, action: Action, targets: list[str]) -> str:
        if action.targets == [LEADER]:
            return f"leader of {TABLE}"
        nodes = self.nodes()
        return struck([node for node in nodes if node.name in targets], nodes) if targets else "the cluster"

    def resolve(self, action: Action, hit_by: str) -> list[str]:
        """The action's targets. Raises :class:`Skipped` if none exists (no leader, or a smaller cluster)."""
        if action.targets == [HIT]:
            return [hit_by or self._instead_of_a_hit(action)]
        if action.targets != [LEADER]:
            there = [name for name in action.targets if name in self.sim.nodes]
            if action.targets and not there:
                raise Skipped
            return there
        leader = self.cluster.leader(action.group or 0)
        if leader is None:
            raise Skipped
        return [leader]

    def _instead_of_a_hit(self, action: Action) -> str:
        """The target of an action whose probe has not come: some storage node that runs."""
        roles = self.cluster.roles()
        running = [name for name in self.sim.running() if roles.get(name) == "storage"]
        if action.when is None or not running:
            raise Skipped
        return Random(f"{self.sim.seed}/{self.sim.now}/{len(self.done)}").choice(running)

    def heal(self, dark: str = "") -> None:
        """Revert all faults. The zone or node ``dark`` is powered off instead, if every group has a quorum without
        it."""
        if dark and not self.cluster.can_spare(dark):
            dark = ""
        self._due.clear()
        while self._lasting:
            self._lasting.pop().heal()
        self.messages_left.clear()
        self.cluster.probes.buggify = None
        sim = self.sim
        sim.heal_network()
        sim.network.default = sim.network.default._replace(loss=0.0, duplicate=0.0, reorder=0.0)
        for config in self.cluster.configs:
            name, node = config.name, sim.nodes[config.name]
            if config.role == "client":
                continue
            node.disk.memory.works()
            node.disk.profile = self.cluster.calm_disk()
            self.resume(name)
            if dark and dark in (config.az, name):
                self.crash(name, lose=True)
            else:
                self.boot(name)
        for name in self.cluster.second_region.nodes if self.cluster.second_region is not None else ():
            self.resume(name)
            self.boot(name)

    # --- primitives for injections ---

    def crash(self, name: str, *, lose: bool) -> bool:
        """Power off or kill a node; return whether it was on."""
        if self.sim.nodes[name].state not in ("running", "paused"):
            return False
        self.sim.crash(name, lose_unsynced=lose)
        return True

    def boot(self, name: str) -> None:
        """Start a node if it is off."""
        if self.sim.nodes[name].state in ("off", "exited"):
            self.sim.restart(name)

    def resume(self, name: str) -> None:
        """Resume a node if it is paused."""
        if self.sim.nodes[name].state == "paused":
            self.sim.resume(name)

    def others(self, targets: list[str], selector: str | None = None) -> list[str]:
        """The nodes to partition the targets from: all others, or those that are selected."""
        others = [node for node in self.nodes() if node.name not in targets]
        return [node.name for node in others if selector is None or matches(selector, node)]

    def pairs(self, targets: list[str]) -> Iterator[tuple[str, str]]:
        """Every ordered pair of a target and another node."""
        for target in targets:
            for other in self.others(targets):
                yield target, other
                yield other, target
