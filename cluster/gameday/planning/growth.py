"""The nodes that a playbook adds. Actions that begin later count them among their zone and rack."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from itertools import pairwise

from blackstart.errors import InputError
from blackstart.nodes import NodeRef
from chaos.planning.planned import Planned
from chaos.playbook.actions import GrowAction
from cluster.growth import Added, plan_growth

KIND = "grow"


def added_by(action: GrowAction, name: str, nodes: Sequence[NodeRef]) -> list[Added]:
    """The storage nodes that a ``grow`` action adds. Raises :class:`InputError` for an unknown or full zone or rack."""
    places = action.with_.in_ or sorted({node.az for node in nodes if node.role == "storage"})
    try:
        return plan_growth(nodes, places * action.with_.storage)
    except ValueError as error:
        raise InputError(f"'{name}': {error}") from None


def with_added(nodes: Sequence[NodeRef], actions: Iterable[Planned]) -> list[NodeRef]:
    """The given nodes, and the storage nodes that the ``grow`` actions among ``actions`` add."""
    found = {node.name: node for node in nodes}
    neighbours = {node.rack: node for node in nodes}
    for action in actions:
        for name, rack in zip(action.targets, action.options["racks"], strict=True) if action.kind == KIND else ():
            found.setdefault(name, neighbours[rack]._replace(name=name, role="storage", address=""))
    return list(found.values())


def refuse_overlap(actions: Sequence[Planned]) -> None:
    """Refuse overlapping grows (nodes are named in order) and deployments after one. ``actions`` must be sorted."""
    for first, second in pairwise(action for action in actions if action.kind == KIND):
        if second.start_s < first.end_s:
            hint = "Let it begin later, or add all nodes in one action: with: {in: [a, b]}."
            raise InputError(f"'{second.name}' begins before '{first.name}' is over", hint=hint)
    grown_s = min((action.start_s for action in actions if action.kind == KIND), default=math.inf)
    for action in actions:
        if action.kind == "deploy" and action.end_s > grown_s:
            raise InputError(f"'{action.name}' would leave out the added nodes", hint="Deploy first, and grow then.")
