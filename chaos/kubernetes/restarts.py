"""Restarts the workloads that the target file names, so that a run's last reads get past their caches."""

from __future__ import annotations

import time
from collections.abc import Callable
from http import HTTPStatus

from chaos.kubernetes.api import ApiError
from chaos.kubernetes.pods import Pod, evict
from chaos.kubernetes.site import Site
from chaos.machines.errors import RuntimeFailed

POD_S = 180.0
"""For each pod's eviction and replacement, besides its grace period."""
LOOK_S = 0.25


def replace_pod(site: Site, node: str, pod_of: Callable[[str], Pod | None], check: Callable[[], None]) -> None:
    """Evict a node's pod, within its disruption budget, and wait for a ready one. Raises :class:`RuntimeFailed`."""
    old = pod_of(node)
    if old is None or not old.controller:
        raise RuntimeFailed(f"{node} has no pod that a workload would replace")
    deadline = time.monotonic() + POD_S + old.spec["terminationGracePeriodSeconds"]

    def wait_until(condition: Callable[[], bool], failure: str) -> None:
        while not condition():
            check()
            if time.monotonic() > deadline:
                raise RuntimeFailed(f"{node} {failure}")
            time.sleep(LOOK_S)

    def is_evicted() -> bool:
        try:
            evict(site.api, old, {"preconditions": {"uid": old.uid}})
        except ApiError as error:
            if error.status != HTTPStatus.TOO_MANY_REQUESTS:
                raise
            return False
        return True

    def is_replaced() -> bool:
        new = pod_of(node)
        return new is not None and new.ready and old.uid not in site.watch().pods()

    wait_until(is_evicted, "cannot be evicted within its disruption budget")
    wait_until(is_replaced, "has no new pod that is ready")
