"""A window for plants that need an old leader to be asked: routers that never learn of a new one by themselves.

Writes still find the new leader, by being refused by the old one or left without an answer.
"""

from __future__ import annotations

from typing import Any

from cluster.core.probes import Step, intercept
from cluster.core.routing import Route
from cluster.node.router.dispatch import Dispatch


def keep_routes(dispatch: Dispatch) -> None:
    """Stay with the first leader that was named for each group."""
    first: dict[str, Route] = {}

    async def planted(find: Step, table: Any, key: bytes) -> Route:
        route = await find(table, key)
        return first.setdefault(route.group, route) if route.leader else route

    intercept(dispatch, "route-find", planted)
