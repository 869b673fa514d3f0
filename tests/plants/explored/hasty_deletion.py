"""DeleteTable is answered at once, and decided later: what the control plane loses in between never happens."""

from __future__ import annotations

from typing import Any

from cluster.core.errors import ApiError
from cluster.core.probes import Step, intercept
from cluster.node.control.node import ControlPlaneNode
from cluster.node.control.state import NotActing
from cluster.node.process import Node

HELD_BACK_S = 5.0
"""How long the decision is held back, so that a power cut meets some."""


def install(node: Node) -> None:
    if not isinstance(node.role, ControlPlaneNode):
        return
    world, tables = node.world, node.role.admin._tables

    async def decide(honest: Step, name: str) -> None:
        await world.sleep(HELD_BACK_S)
        try:
            await honest(name)
        except (ApiError, NotActing):
            pass

    async def delete(honest: Step, name: str) -> dict[str, Any]:
        record = tables._find(name)
        if record.status != "ACTIVE":
            return await honest(name)
        world.spawn(decide(honest, name), "hasty-deletion")
        return {"description": tables._describe(record)}

    intercept(tables, "table-delete", delete)
