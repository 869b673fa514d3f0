"""The nodes of a docker or local cluster, as a deployment sees them."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

from blackstart.errors import InputError
from blackstart.nodes import CLIENT, NodeRef
from cluster.gameday.planning.prepare import node_refs
from cluster.gameday.releases import build
from cluster.gameday.releases.health import Health
from cluster.runtime import releases
from cluster.runtime.base import Cluster
from cluster.runtime.control import Control, ControlError
from cluster.runtime.image import node_files
from cluster.runtime.releases import ORIGINAL, Release

STATUS_S: Final = 1.0
WORKERS: Final = 8


def running_on(cluster: Cluster) -> dict[str, str]:
    """The release name of each running node."""
    found = {node: cluster.environment(node) for node in cluster.nodes}
    return {node: there.get(releases.VARIABLE, ORIGINAL) for node, there in found.items() if there}


class RealFleet:
    """Restarts a real cluster's nodes with other releases."""

    def __init__(self, cluster: Cluster, control: Control) -> None:
        self.original: Release | None = None
        """Their first release, which is detected unless it is set."""
        self._cluster = cluster
        self._control = control

    @property
    def nodes(self) -> list[NodeRef]:
        return [node for node in node_refs(self._cluster) if node.role != CLIENT]

    def now(self) -> float:
        return time.monotonic()

    def pause(self, seconds: float) -> None:
        time.sleep(seconds)

    def build(self, source: str, name: str = "", flaw: str | None = None) -> Release:
        return self._cluster.runnable(build.build(source, name, flaw, getattr(self._cluster, "api", None)))

    def assigned(self, node: str) -> Release:
        if (release := releases.assigned(self._cluster.state_dir, node)) is not None:
            return release
        self.original = self.original or self._found_on(node)
        return self.original

    def _found_on(self, node: str) -> Release:
        """Save a node's current release for rollback."""
        status = self.ask(node, "status", {}, STATUS_S)
        if status is None:
            raise InputError(f"{node} does not answer", hint="A deployment needs a healthy cluster.")
        if image := self._cluster.state.images.get("node"):
            return Release(ORIGINAL, status["reads_format"], image=image)
        root, started = Path(self._cluster.environment(node)["PYTHONPATH"]), time.time() - status["uptime_s"]
        files = node_files(root)
        if not files or any(path.stat().st_mtime > started for path in files.values()):
            raise InputError(
                f"the code in {root} has changed since {node} was started, so there is nothing to go back to",
                hint="Name the release that the cluster runs with --previous.",
            )
        return build.of_code(build.contents(files), ORIGINAL)

    def running(self) -> dict[str, str]:
        return running_on(self._cluster)

    def look(self) -> Health:
        cluster = self._cluster
        ended = [node for node in cluster.nodes if cluster.process(node) is None]

        def status(node: str) -> Any:
            if node in ended:
                return None
            return {} if cluster.nodes[node].role == "archive" else self.ask(node, "status", {}, STATUS_S)

        with ThreadPoolExecutor(WORKERS) as pool:
            said = dict(zip(cluster.nodes, pool.map(status, cluster.nodes), strict=True))
        return Health(said, ended, cluster.topology.timing.lease + cluster.topology.timing.renewal)

    def ask(self, node: str, method: str, params: Any, timeout_s: float) -> Any:
        try:
            return self._control.call(node, method, params, timeout_s)
        except ControlError:
            return None

    def divert(self, routers: Mapping[str, str]) -> None:
        nodes = self._cluster.nodes
        releases.divert(
            self._cluster.state_dir, {nodes[away].address: nodes[to].address for away, to in routers.items()}
        )

    def stop(self, nodes: Sequence[str]) -> None:
        self._cluster.stop(nodes)

    def start(self, releases: Mapping[str, Release]) -> None:
        self._cluster.assign(releases)
        self._cluster.boot(list(releases))
