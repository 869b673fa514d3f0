"""A cluster on several engines: whatever is asked of a node goes to the engine that has it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

from chaos.machines.agent.host import Host, Several
from chaos.machines.agent.outpost import FILES
from chaos.machines.agent.processes import Process
from chaos.machines.docker.engine import LABEL, at_once, remove
from chaos.machines.docker.images.builder import Progress
from chaos.machines.errors import RuntimeFailed
from cluster.runtime.base import PEER_PORT, READY_TIMEOUT_S, ClientProgram, Cluster
from cluster.runtime.state import ClusterState
from cluster.runtime.swarm import link
from cluster.runtime.swarm.dial import connect, naming
from cluster.runtime.swarm.share import OutpostHost, Share


class LinkedCluster(Cluster):
    """A cluster on other machines, reached through a proxy here and an agent on each."""

    poll_s = Share.poll_s

    @property
    def peers(self) -> Mapping[str, tuple[str, int]]:
        return {name: self.state.way_to(name, PEER_PORT) for name in self.nodes}

    def freezer_of(self, name: str, pid: int) -> str | None:
        found: str | None = self.host_of(name).call("freezer_of", pid=pid)
        return found

    def environment(self, name: str) -> dict[str, str]:
        process = self.process(name)
        return {} if process is None else dict(self.host_of(name).call("environment", pid=process.pid))

    def figures(self, name: str, process: Process) -> dict[str, float]:
        return dict(self.host_of(name).call("figures", pid=process.pid, started=process.started))


class SwarmCluster(LinkedCluster):
    """A cluster on several Docker engines. Each is connected on first use, so one that is down blocks no other."""

    kind = "docker"

    def __init__(self, record: ClusterState) -> None:
        self.outposts = {place: OutpostHost(record, place) for place in record.topology.engine_places}
        self._shares: dict[str, Share] = {}
        super().__init__(record, Several(self.outposts))

    def share(self, place: str) -> Share:
        if place not in self._shares:
            self._shares[place] = Share(self.state, connect(place), self.outposts[place])
        return self._shares[place]

    def _place_of(self, name: str) -> str:
        return self.topology.engine_of(self.nodes[name].az)

    def host_of(self, name: str) -> Host:
        return self.outposts[self._place_of(name)]

    def host_path(self, path: Path) -> str:
        return f"{FILES}{path}"

    def on_bridges(self, operation: str, /, **args: Any) -> list[Any]:
        return at_once(lambda host: host.call("on_bridge", call=operation, args=args), self.outposts.values())

    def process(self, name: str) -> Process | None:
        return self.share(self._place_of(name)).process(name)

    def boot(
        self, names: Sequence[str], *, timeout_s: float = READY_TIMEOUT_S, progress: Progress | None = None
    ) -> None:
        self.check_names(names)
        ready: list[str] = []

        def one_more(what: str, done: int, total: int) -> None:
            ready.append(what)
            if progress is not None:
                progress(what, len(ready), len(names))

        def boot(there: list[str]) -> None:
            self.share(self._place_of(there[0])).boot(there, timeout_s=timeout_s, progress=one_more)

        at_once(boot, self.by_host(names).values())

    def client(self, az: str, argv: Sequence[str], **how: Any) -> ClientProgram:
        return self.share(self.topology.engine_of(az)).client(az, argv, **how)

    def down(self) -> None:
        self.host.close()
        for share in self._shares.values():
            share.api.close()
        self._shares.clear()
        try:
            at_once(self._clear, self.outposts)
        except RuntimeFailed as error:
            raise RuntimeFailed(f"{error}\nTo remove what is left: blackstart cluster down {self.id}") from error
        finally:
            link.end(self.state)
        self.state.remove()

    def _clear(self, place: str) -> None:
        """Remove the cluster's containers and volumes on one engine; loop devices, bridge and rules go with them."""
        with closing(connect(place)) as api, naming(place):
            containers, volumes = things_of(api, self.id)
            at_once(lambda name: remove(api.remove_container, name, force=True), containers)
            at_once(lambda name: remove(api.remove_volume, name, force=True), volumes)


def things_of(api: Any, cluster_id: str) -> tuple[list[str], list[str]]:
    """The names of a cluster's containers and volumes on one engine."""
    ours = {"label": f"{LABEL}={cluster_id}"}
    containers = [(it["Names"] or [it["Id"]])[0].lstrip("/") for it in api.containers(all=True, filters=ours)]
    return containers, [it["Name"] for it in api.volumes(filters=ours)["Volumes"] or []]
