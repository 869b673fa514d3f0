"""API fault injection at a router. Faults are injected by RPC, and expire on time even if the caller is gone.

While none is in, requests go straight to the router. While one is, they come here first.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cluster.core.api_faults import ApiFault, ApiFaults
from cluster.node import calls
from cluster.node.config import NodeConfig
from cluster.node.edge import Edge
from cluster.node.router.exchange import Handler
from cluster.node.rpc import Responder, Rpc
from cluster.world import World

if TYPE_CHECKING:
    from cluster.node.router.bad_answers import BadAnswers


@dataclass(frozen=True, slots=True)
class Order:
    """A fault, and how many seconds it is to last from now."""

    fault: ApiFault
    for_s: float


class ApiFaultsAtRouter:
    """Serves the RPCs ``api-fault``, ``api-fault-lift`` and ``api-faults``, which return faults and their counts."""

    def __init__(self, world: World, config: NodeConfig, rpc: Rpc, faults: ApiFaults) -> None:
        self._world = world
        self._config = config
        self._rpc = rpc
        self._faults = faults
        self._guard: Callable[[], None] = lambda: None
        self._bad: BadAnswers | None = None
        rpc.register(calls.API_FAULT, self._put, Order)
        rpc.register(calls.API_FAULT_LIFT, self._lift, list[str])
        rpc.register(calls.API_FAULTS, self._tell)

    def attach(self, edge: Edge, handler: Handler) -> None:
        """Attach to a router's HTTP server, to intercept its requests while an API fault is active."""

        def guard() -> None:
            if self._bad is None:
                # Knows every operation, which a router otherwise learns one by one as it is asked.
                from cluster.node.router.bad_answers import BadAnswers

                self._bad = BadAnswers(self._world, self._config, self._rpc, handler, self._faults)
            standing = self._faults.standing(self._world.now())
            edge.serve = self._bad.serve if standing else handler.serve
            if not standing:
                self._bad.forget()

        self._guard = guard

    def _put(self, sender: str, order: Order, responder: Responder) -> None:
        """Inject an API fault, or set a new expiry time if it is already active."""
        until = self._world.now() + order.for_s
        try:
            self._faults.put(order.fault, until)
        except ValueError as error:
            responder.refuse("invalid", str(error))
            return
        self._world.call_at(until, self._guard)
        self._guard()
        self._tell(sender, None, responder)

    def _lift(self, sender: str, ids: list[str], responder: Responder) -> None:
        """Revert API faults, and reply with their final counts."""
        told = self._faults.told(self._world.now())
        self._faults.lift(ids)
        self._guard()
        responder.reply([each for each in told if each["id"] in ids])

    def _tell(self, sender: str, params: Any, responder: Responder) -> None:
        responder.reply(self._faults.told(self._world.now()))
