"""Helpers for the control plane's access management: data format checks, and calls to identity nodes."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from cluster.core.errors import ApiError, invalid
from cluster.core.formats import ACCESS
from cluster.node.control.state import ControlState
from cluster.node.rpc import Method, P, RpcError

ASK_TIMEOUT_S = 0.7


def has_format(state: ControlState, format: int = ACCESS) -> bool:
    return max(state.acting().format, state.host.format) >= format


def require_format(state: ControlState, what: str) -> None:
    if not has_format(state):
        raise invalid(f"{what} need the newest format of the cluster: blackstart cluster activate")


async def ask_identity(state: ControlState, method: Method[P, Any], params: P) -> Any:
    """The answer of the first identity node that gives one. Raises :class:`ApiError`."""
    for peer in state.config.of_role("identity", near=state.config.az):
        with suppress(RpcError):
            return await state.rpc.call(peer.name, method, params, ASK_TIMEOUT_S)
    raise ApiError("ServiceUnavailableException", "The identity and key services do not answer.")
