"""A router forgets a secret as soon as it cannot refresh it: in the middle of an outage of identity."""

from __future__ import annotations

from cluster.core.probes import Step, intercept
from cluster.node.access.client import IdentityUnavailable
from cluster.node.process import Node
from cluster.node.router.node import Router


def install(node: Node) -> None:
    if not isinstance(node.role, Router):
        return
    credentials = node.role._credentials

    async def refresh(_: Step, access_key: str, entry: object) -> None:
        try:
            await credentials.fetch(access_key)
        except IdentityUnavailable:
            credentials._entries.pop(access_key, None)

    intercept(credentials, "secret-refresh", refresh)
