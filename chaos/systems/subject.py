"""A target file and its discovered nodes, as the subject of a playbook."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from blackstart._shared.phrases import counted
from blackstart.nodes import NodeRef, select
from chaos.machines.record import TargetRecord
from chaos.planning.random_faults import FaultSpace
from chaos.planning.subject import Subject, floor_text, offered_text
from chaos.playbook.model import LoadSpec
from chaos.playbook.questions import ADDRESS
from chaos.systems import file
from chaos.systems.access import REAL, Access
from chaos.systems.health import groups_of
from chaos.systems.moments import observable
from reports.judges.checkers.workloads.registry import DEFAULT


@dataclass(frozen=True)
class ResolvedTargets(Subject):
    path: Path
    targets: file.TargetFile
    record: TargetRecord
    access: Access = REAL

    noun = "targets"
    can_pass_by_luck = True

    @property
    def name(self) -> str:
        return self.targets.compose or self.path.stem

    @property
    def fault_space(self) -> FaultSpace:
        survives = self.targets.explore.survives if self.targets.explore else ()
        return FaultSpace(survives, groups_of(self.record.members, self.targets.roles), observable(self.targets))

    @property
    def has_journeys(self) -> bool:
        return bool(self.targets.load and self.targets.load.journey)

    @property
    def has_history(self) -> bool:
        return self.has_journeys or bool(self.targets.load and self.targets.load.client)

    def facts(self) -> list[tuple[str, str]]:
        # The target file does not show where these are.
        placed = [node for node in self.record.members if self.record.machine and node.container]
        facts = [("", f"{node.name}: {node.container} on {node.rack} in zone {node.az}") for node in placed]
        if self.targets.system:
            facts.append(("system", f"{self.targets.system} is set up on these nodes, and torn down afterwards"))
        return facts

    def load_text(self, load: LoadSpec, *, on_copy: bool) -> str:
        own = self.targets.load
        if own is None:
            return "none"
        if own.journey:
            beside = f" and {counted(len(own.urls), 'URL')}" if own.urls else ""
            host = self._host_by_name(own) + (" on the private copy" if on_copy else "")
            return f"{', '.join(own.journey)}{beside}, {load.rate:g} a second{floor_text(load)}; it WRITES to {host}"
        if own.urls:
            return f"{counted(len(own.urls), 'URL')}, {load.rate:g} requests/s{floor_text(load)}"
        if own.locustfile:
            return f"{own.locustfile} with {load.users} users"
        mix = load.profile if self.targets.workload == DEFAULT else self.targets.workload
        return f"{own.client}: {offered_text(load, mix)}" if own.client else "none"

    def _host_by_name(self, own: file.OwnLoad) -> str:
        """The load's host, with a node's name in place of its address."""
        first = next((node.name for node in select(own.select, nodes_of(self.record))), ADDRESS)
        return (own.host or "").replace(ADDRESS, first)

    def canary_words(self) -> tuple[str, str]:
        return "in every zone " * self.record.clients_in_zones + "with your client", "each node"

    def plan_fields(self) -> dict[str, Any]:
        return {"targets": str(self.path.resolve()), "partitions": 1}


def nodes_of(record: TargetRecord) -> list[NodeRef]:
    return [NodeRef(it.name, it.role, it.az, it.rack, it.address) for it in record.members]
