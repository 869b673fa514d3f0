"""Tells whether an orchestrator has ended a fault, by restarting or evicting its targets for a reason that it names."""

from __future__ import annotations

from collections.abc import Hashable, Mapping

from blackstart._shared import timekeeping
from blackstart.machine import Machine
from chaos.machines.orchestrated import Orchestrated
from reports.rundir.clock import boot_s

NOTICE_S = 5.0
"""The orchestrator may tell the reason so long after a process has ended."""
LOOK_S = 0.25


class OrchestratorEnds:
    """Follows the ``processes`` that a fault's targets had before it, on a machine that has an orchestrator."""

    def __init__(self, machine: Machine, processes: Mapping[str, Hashable | None]) -> None:
        self.counts = False
        """Set once the fault is confirmed. One that ended before that may never have had its effect."""
        self._machine = machine
        self._processes = processes
        self._ask = {node: machine.follow(node) for node in processes} if isinstance(machine, Orchestrated) else {}
        self._causes: dict[str, str] = {}
        self._was_told = False

    def _unexplained(self) -> list[str]:
        """The targets whose processes have ended for no known reason."""
        ended = [node for node, process in self._processes.items() if self._machine.process(node) != process]
        for node in ended:
            if node not in self._causes and (cause := self._ask[node]()):
                self._causes[node] = cause
        return [node for node in ended if node not in self._causes]

    def has_just_ended_all(self) -> bool:
        """True at most once."""
        if not (self.counts and self._ask) or self._was_told:
            return False
        self._was_told = not self._unexplained() and self._causes.keys() == self._processes.keys()
        return self._was_told

    def explanation(self) -> str:
        """Why the orchestrator has ended processes; empty if it has ended none, or another has ended too."""
        if not (self.counts and self._ask):
            return ""
        deadline_s = boot_s() + NOTICE_S
        while self._unexplained():
            if boot_s() > deadline_s:
                return ""
            timekeeping.sleep(LOOK_S)
        return "; ".join(f"Kubernetes ended it on {node}: {cause}" for node, cause in self._causes.items())
