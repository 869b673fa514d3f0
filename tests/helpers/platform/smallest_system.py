"""The smallest system that plays a whole game day: a dictionary that is on or off, on virtual time.

It shows what a system that is not ours has to bring (:mod:`chaos.engine.system`), and lets tests break each part of it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from blackstart.capabilities import Damage
from blackstart.change import Effect
from blackstart.fault import Spec
from blackstart.nodes import NodeRef
from chaos.engine.game import GameDay
from chaos.engine.stop import StopRequest
from chaos.engine.system import About, InstrumentedSystem, Parts, RunOptions, Targets
from chaos.engine.view import EMPTY, View
from cluster.gameday.machines.simulated import SimulatedMachine
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.simulated.clock import HostClock, VirtualTime
from cluster.sim.simulation import Simulation
from reports.judges.checkers.registry import checks
from reports.rundir import HistoryWriter, RunDir

PLAYBOOK = """
version: 1
title: A dictionary loses power
topology: small
canaries: {enabled: false}
targets: {b: {select: az=b}, c: {select: az=c}}
safety: {budget: {az: 3}}
method:
  - {name: first, action: power-off, targets: b, at: 1s, for: 9s}
  - {name: second, action: power-off, targets: c, at: 2s, for: 3s}
report: {before: 1s, after: 1s}
"""


class Store:
    """The system under test, and who reads and writes it."""

    def __init__(self, sim: Simulation, run: RunDir) -> None:
        self.off: list[str] = []
        self.started = False
        self._clock = HostClock(sim)
        self._history = HistoryWriter(run.history / "only.log", "only")

    def _perform(self, op: str, value: str | None) -> None:
        identity = self._history.invoke(op, "load", "k", value, az="a", t_ns=self._clock.boot_ns())
        seen = "only.1" if op == "final" else None
        self._history.complete(identity, "ok", status=200, value=seen, t_ns=self._clock.boot_ns())

    def start(self) -> None:
        self.started = True
        self._perform("put", "only.1")

    def stop(self) -> list[str]:
        return []

    def recent(self, seconds: float) -> list[dict[str, Any]]:
        return []

    def died(self) -> str | None:
        return None

    def sweep(self, limit_s: float, check: Callable[[], None]) -> dict[str, Any]:
        self._perform("final", None)
        return {"keys": 1, "answered": 1, "problems": []}

    def close(self) -> None:
        self._history.close()


class Eye:
    """There are no replication groups to see."""

    view: View = EMPTY
    redundancy = 1.0

    def __init__(self) -> None:
        self.roles: dict[str, str] = {}

    def wait_for(self, what: Callable[[View], bool], limit_s: float, stop: Callable[[], bool]) -> bool:
        return what(self.view)


class Switches:
    """One switch for each fault."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.stuck = 0
        """How many attempts to turn something on again fail."""

    def preflight(self, kind: str, spec: Spec) -> None:
        assert kind == "power-off"

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> Switch:
        return Switch(self, spec.name)

    def close(self) -> None:
        pass


class Switch:
    damage: Sequence[Damage] = ()
    no_path: Sequence[str] = ()

    def __init__(self, switches: Switches, name: str) -> None:
        self.switches = switches
        self.name = name

    def inject(self) -> str:
        self.switches.store.off.append(self.name)
        return "off"

    def verify(self) -> Effect:
        return Effect("confirmed", "it is off")

    def heal(self) -> Effect | None:
        if self.switches.stuck:
            self.switches.stuck -= 1
            raise OSError("stuck")
        self.switches.store.off.remove(self.name)
        return None


class SmallestSystem(InstrumentedSystem):
    def __init__(self, nodes: Sequence[NodeRef], stop: StopRequest) -> None:
        self.sim = Simulation(1)
        self.about = About("dictionary", "none", (), frozenset(checks()) - {"durability", "linearizability"})
        self.clock = self.scheduler = VirtualTime(self.sim, stop)
        self.planned_nodes = nodes
        self.machine = SimulatedMachine(self.sim, (), {})
        self.downs = 0
        self.store: Store
        self.switches: Switches

    def health(self, node: str) -> str:
        return ""

    def set_up(self) -> None:
        self.store = Store(self.sim, self.records.run)
        self.switches = Switches(self.store)

    def warm_up(self) -> Parts:
        return Parts(Targets(self.planned_nodes, Eye(), self.switches), self.store)

    def tear_down(self) -> None:
        self.downs += 1
        self.store.close()
        self.sim.close()


def game_day(tmp_path: Path, playbook: str = "") -> tuple[GameDay, SmallestSystem, list[dict[str, Any]]]:
    """A game day that is ready to be played, its system, and the events that it will tell."""
    path = tmp_path / "dictionary.yaml"
    path.write_text(playbook or PLAYBOOK)
    prepared, stop, told = prepare(str(path), seed=1), StopRequest(), list[dict[str, Any]]()
    system = SmallestSystem(prepared.plan.nodes, stop)
    return GameDay(prepared, RunOptions(out=tmp_path / "runs"), stop, told.append, system), system, told
