"""The ``memory-limit`` fault: services are deployed with too little memory, and are killed whenever they start."""

from __future__ import annotations

from pydantic import Field

from blackstart.fault import Spec
from blackstart.options import Strict
from chaos.faults.changes.rollout import Rollout, services_of
from chaos.machines.docker.compose import Document
from chaos.machines.redeployable import Redeployable


class MemoryLimitOptions(Strict):
    """Options of the ``memory-limit`` fault: the limit."""

    mib: int = Field(default=6, ge=6, le=1 << 20, description="MiB of memory, without swap; Docker allows no less")


class MemoryLimit(Rollout[MemoryLimitOptions]):
    """The targets' services are deployed with a memory limit. With a restart policy, too low a one is a crash loop."""

    name = "memory-limit"
    takes = MemoryLimitOptions
    verb = "was deployed with too little memory"

    def change(self, document: Document, machine: Redeployable, spec: Spec) -> None:
        for settings in services_of(document, machine, spec).values():
            # Compose refuses a second limit, and a reservation above the limit.
            settings.pop("mem_reservation", None)
            for resources in settings.get("deploy", {}).get("resources", {}).values():
                resources.pop("memory", None)
            settings["mem_limit"] = settings["memswap_limit"] = f"{self.options.mib}m"
