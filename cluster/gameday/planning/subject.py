"""A topology as the subject of a playbook."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from chaos.planning.subject import Subject, offered_text
from chaos.playbook.model import LoadSpec
from cluster.topology import Topology


@dataclass(frozen=True)
class Database(Subject):
    topology: Topology

    noun = "topology"

    @property
    def name(self) -> str:
        return self.topology.name

    @property
    def region(self) -> str:
        return self.topology.region

    @property
    def has_history(self) -> bool:
        return not self.topology.regions

    def load_text(self, load: LoadSpec, *, on_copy: bool) -> str:
        loads = []
        if load.locustfile:
            loads.append(f"Locust runs {load.locustfile} with up to {load.locust_users} users")
        if load.rate:
            loads.append(f"{offered_text(load, load.profile)} of {load.item_bytes} bytes")
        return "; the open loop: ".join(loads)

    def canary_words(self) -> tuple[str, str]:
        return "in every zone", "the routers in turn"

    def as_data(self) -> Mapping[str, Any]:
        return self.topology.as_data()
