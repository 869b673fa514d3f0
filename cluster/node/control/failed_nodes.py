"""Which node, of whatever role, is to be replaced because it has been silent for long [P22 §3].

Whoever can start nodes asks now and then, and only then are the nodes looked at: a cluster that nobody keeps pays
nothing. Replicas do not wait for this (:mod:`~cluster.node.control.repair`).
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from cluster.node import calls
from cluster.node.rpc import RpcError

if TYPE_CHECKING:
    from cluster.node.control.state import ControlState

ASK_TIMEOUT_S: Final = 2.0
LOOKS: Final = 5
"""A node must miss so many looks in a row: of the time between two nothing is known."""


class FailedNodes:
    """The control plane leader's failure detector, which picks unresponsive nodes for replacement."""

    def __init__(self, state: ControlState) -> None:
        self._state = state
        self._missed: dict[str, tuple[float, int]] = {}
        """By silent node: since when, and in how many looks."""

    async def next(self, after_s: float) -> str | None:
        """Probe all nodes; return the one unresponsive longest, if for at least ``after_s``. The timer restarts for its
        replacement. Drained nodes are skipped, since they are meant to be stopped."""
        state = self._state
        away = (state.config.name, *state.acting().drained)
        nodes = [peer.name for peer in state.config.peers if peer.role != "client" and peer.name not in away]
        answers = await asyncio.gather(*map(self._answers, nodes))
        now, before, self._missed = state.world.now(), self._missed, {}
        for node in [node for node, answered in zip(nodes, answers, strict=True) if not answered]:
            since, looks = before.get(node, (now, 0))
            self._missed[node] = since, looks + 1
        due = [
            (since, node) for node, (since, looks) in self._missed.items() if looks >= LOOKS and now - since >= after_s
        ]
        if not due:
            return None
        since, node = min(due)
        del self._missed[node]
        state.world.event("node-given-up", peer=node, silent_s=round(now - since, 1))
        return node

    async def _answers(self, node: str) -> bool:
        try:
            await self._state.rpc.call(node, calls.STATUS, None, ASK_TIMEOUT_S)
        except RpcError as error:
            return error.code != "timeout"
        return True
