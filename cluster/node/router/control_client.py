"""A router's client for the control plane: finds its leader, and reports timed-out changes as indeterminate."""

from __future__ import annotations

from typing import Any

from cluster.core.errors import ApiError
from cluster.core.transactions import ENSURE_LEDGER
from cluster.node import calls
from cluster.node.config import NodeConfig
from cluster.node.router.dispatch import may_have_happened, unavailable
from cluster.node.rpc import Rpc, RpcError
from cluster.world import World

CONTROL_DEADLINE_S = 8.0
CONTROL_TIMEOUT_S = 3.0

READING = ("Describe", "Get", "List", ENSURE_LEDGER)
"""How requests to the control plane begin that change nothing, or nothing that a second one would not."""


class ControlClient:
    """Sends requests to the control plane. Its only state is which node to try first."""

    def __init__(self, world: World, config: NodeConfig, rpc: Rpc) -> None:
        self._world = world
        self._rpc = rpc
        self._admins = [peer.name for peer in config.of_role("autoadmin", near=config.az)]
        self._admin = self._admins[0] if self._admins else ""

    async def ask(self, name: str, request: dict[str, Any]) -> dict[str, Any]:
        """Execute an operation on the control plane's leader, retrying until a deadline. Raises :class:`ApiError`."""
        deadline = self._world.now() + CONTROL_DEADLINE_S
        # A change is never carried out twice: the second time it is refused. But then it was our own doing, perhaps.
        changes, doubtful = not name.startswith(READING), False
        at = 0
        while self._world.now() < deadline:
            try:
                answer: dict[str, Any] = await self._rpc.call(
                    self._admin, calls.CONTROL, (name, request), CONTROL_TIMEOUT_S
                )
                return answer
            except RpcError as error:
                if error.code == "api-error":
                    kind, message = error.detail
                    raise (may_have_happened() if doubtful else ApiError(kind, message)) from error
                doubtful = doubtful or (changes and error.code != "not-leader")
                hint = error.detail if error.code in ("not-leader", "deposed") and isinstance(error.detail, str) else ""
                at += 1
                self._admin = hint or self._admins[at % len(self._admins)]
                if not hint:
                    await self._world.sleep(0.1)
        raise may_have_happened() if doubtful else unavailable()
