"""A recovery takes what stands behind a hole in the archive for all there was, and tells nobody."""

from __future__ import annotations

from cluster.core.archive import ChainOwner, Manifest
from cluster.core.probes import Step, intercept
from cluster.core.remains import RestoreSource, remains_of
from cluster.node.process import Node
from cluster.node.storage.restore import Restorer


def install(node: Node) -> None:
    restorer = getattr(node.role, "restorer", None)
    if not isinstance(restorer, Restorer):
        return
    manifests = restorer._manifests

    async def planted(_: Step, place: ChainOwner, source: RestoreSource) -> tuple[Manifest, ...]:
        return remains_of(place, await manifests(place), {}).steps

    intercept(restorer, "restore-plan", planted)
