"""The action ``grow``: adds storage nodes. Actions that begin later count them among their zone and rack."""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import pairwise
from typing import ClassVar, Literal

from pydantic import Field

from blackstart.errors import InputError
from blackstart.nodes import NodeRef
from blackstart.options import Strict
from chaos.actions import Planned, SystemAction
from chaos.faults.fields import Duration

KIND = "grow"


class GrowOptions(Strict):
    """Options of the ``grow`` action: how many storage nodes to add, and in which zones or racks."""

    storage: int = Field(default=1, ge=1, le=16, description="storage nodes for each of the places")
    in_: list[str] = Field(default=[], max_length=16, description="zones or racks, as [a, b2]; every zone by default")


class GrowAction(SystemAction):
    """Storage nodes are added, and stay. Later faults of their zone or rack hit them, too."""

    undone: ClassVar[str] = "nothing: the nodes stay"
    open_ended: ClassVar[bool] = True
    builds_up: ClassVar[bool] = True

    action: Literal["grow"]
    for_: Duration = Field(default=20.0, description="by when each must hold a replica")
    with_: GrowOptions = GrowOptions()

    def complete(self, planned: Planned, nodes: Sequence[NodeRef]) -> Planned:
        from cluster.growth import plan_growth  # it imports the topology, which other playbooks do not need

        places = self.with_.in_ or sorted({node.az for node in nodes if node.role == "storage"})
        try:
            added = plan_growth(nodes, places * self.with_.storage)
        except ValueError as error:  # an unknown or full zone or rack
            raise InputError(f"'{planned.name}': {error}") from None
        names = tuple(node.name for node in added)
        return planned._replace(targets=names, options={"racks": [node.rack for node in added]})

    @classmethod
    def nodes_after(cls, planned: Planned, nodes: Sequence[NodeRef]) -> Sequence[NodeRef]:
        found = {node.name: node for node in nodes}
        neighbours = {node.rack: node for node in nodes}
        for name, rack in zip(planned.targets, planned.options["racks"], strict=True):
            found.setdefault(name, neighbours[rack]._replace(name=name, role="storage", address=""))
        return list(found.values())

    @classmethod
    def check_schedule(cls, actions: Sequence[Planned]) -> None:
        """Refuse grows that overlap, because nodes are named in order, and deployments after one."""
        grows = [action for action in actions if action.kind == KIND]
        for first, second in pairwise(grows):
            if second.start_s < first.end_s:
                hint = "Let it begin later, or add all nodes in one action: with: {in: [a, b]}."
                raise InputError(f"'{second.name}' begins before '{first.name}' is over", hint=hint)
        grown_s = min((action.start_s for action in grows), default=math.inf)
        for action in actions:
            if action.kind == "deploy" and action.end_s > grown_s:
                raise InputError(
                    f"'{action.name}' would leave out the added nodes", hint="Deploy first, and grow then."
                )
