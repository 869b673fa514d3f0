"""After any change of the catalog, requests on every table wait for MemDS, even if it is known to be unavailable."""

from __future__ import annotations

from cluster.node.process import Node
from cluster.node.router.node import Router
from cluster.node.routes import Routes


class _Hopeful(Routes):
    @property
    def unavailable(self) -> bool:
        return False

    def _changed_until(self, version: int) -> None:
        return None


def install(node: Node) -> None:
    if isinstance(node.role, Router):
        node.role.routes.__class__ = _Hopeful
