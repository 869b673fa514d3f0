"""The part of a cluster on one remote Docker engine: the same containers as locally, using copies of their files."""

from __future__ import annotations

import secrets
import threading
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

from chaos.machines import state_dir
from chaos.machines.agent.host import HostError, SocketHost
from chaos.machines.agent.mirror import PAUSE_S, ClientFiles, Mirror, offset_of
from chaos.machines.agent.outpost import FILES
from chaos.machines.agent.processes import Process
from chaos.machines.docker import engine
from cluster.runtime.base import ClientProgram
from cluster.runtime.docker import DockerClient, DockerCluster, container_of, pid_of
from cluster.runtime.state import ClusterState
from cluster.runtime.swarm import link
from cluster.runtime.swarm.dial import naming

VOLUME = "files"


class OutpostHost(SocketHost):
    """Runs privileged operations through the agent on a remote Docker engine; errors name the engine."""

    def __init__(self, record: ClusterState, place: str) -> None:
        super().__init__(link.socket_of(record, place))
        self.place = place

    def call(self, operation: str, /, **args: Any) -> Any:
        try:
            return super().call(operation, **args)
        except HostError as error:
            lost = f"no connection to its agent; see {self.path.with_name(link.LOG)}"
            reason = lost if str(self.path) in error.reason else error.reason
            raise HostError(operation, f"engine {self.place}: {reason}") from error


class Share(DockerCluster):
    """The nodes and clients of one engine."""

    poll_s = PAUSE_S

    def __init__(self, record: ClusterState, api: Any, host: OutpostHost) -> None:
        assert record.topology.engines is not None
        own = {name: it for name, it in record.nodes.items() if record.topology.engine_of(it.az) == host.place}
        super().__init__(replace(record, nodes=own, endpoints={}), api, host)  # the link publishes routers
        self.place = host.place
        self.network = record.topology.engines.network

    @cached_property
    def _files(self) -> str:
        """The path on the engine's host of the volume that the agent container mounts at :data:`FILES`."""
        return str(self.api.inspect_volume(container_of(self.id, VOLUME))["Mountpoint"])

    def _image_files(self, image: str) -> dict[str, dict[str, str]]:
        return {}

    def _host_config(self, cgroup_parent: str, **settings: Any) -> Any:
        binds = {(self._files + it if it.startswith("/") else it): to for it, to in settings.pop("binds").items()}
        return super()._host_config(cgroup_parent, binds=binds, **settings)

    def create_nodes(self) -> None:
        """Upload the nodes' configurations and any seeded bugs to the engine, and create their containers."""
        record = self.state
        Mirror(self.host, FILES, record.events).push(map(record.config_of, self.nodes))
        if record.plant_path is not None:
            Mirror(self.host, FILES, record.plant_path).push(record.plant_path.rglob("*"))
        with naming(self.place):
            engine.at_once(self.create_node, self.nodes)

    def process(self, name: str) -> Process | None:
        known = self._known.get(name)
        if known is not None and self.host.call("start_time", pid=known.pid) == known.started:
            return known
        pid = pid_of(self.api, container_of(self.id, name))
        if pid is None or (started := self.host.call("start_time", pid=pid)) is None:
            return None
        self._known[name] = found = Process(pid, started)
        return found

    def client(
        self,
        az: str,
        argv: Sequence[str],
        *,
        mounts: Iterable[Path] = (),
        env: Mapping[str, str] | None = None,
        log: Path | None = None,
        canary: bool = False,
    ) -> ClientProgram:
        own = f"/clients/{secrets.token_hex(4)}"
        output = (log or self.state.events / f"client-{az}.log").resolve()
        paths = [*(path.resolve() for path in mounts), *([] if log else [self.state.events])]
        files = ClientFiles(self.host, FILES + own, paths, output)
        environment = {**(env or {}), **offset_of(self.host).environment()}
        with naming(self.place):
            with state_dir.lock():
                name, address = self._free_client(az, canary)
                binds = {f"{own}{path}": {"bind": str(path), "mode": "rw"} for path in paths}
                self._create_client(az, name, address, argv, output, binds, environment)
            self.api.start(container_of(self.id, name))
        return FarClient(files, self.api, container_of(self.id, name), az, name, address, output)


class FarClient(DockerClient):
    """A client container on a remote engine. It counts as exited only once all its output has been fetched."""

    def __init__(self, files: ClientFiles, *container: Any) -> None:
        super().__init__(*container)
        self._files = files
        threading.Thread(target=files.follow, name=f"files of {self.name}", daemon=True).start()

    def poll(self) -> int | None:
        if (code := super().poll()) is not None:
            self._files.close()
        return code

    def wait(self, timeout_s: float) -> int:
        code = super().wait(timeout_s)
        self._files.close()
        return code

    def kill(self) -> None:
        super().kill()
        self._files.close()
