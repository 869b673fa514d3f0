"""The interface of all runtimes: clusters of nodes that can be started, stopped, killed and inspected.

The ``docker`` and ``local`` runtimes reduce to one notion of a node: a process id, a cgroup, a network namespace, an
address and a data volume. :class:`~chaos.machines.agent.host.Host` does what needs privileges.
"""

from __future__ import annotations

import contextlib
import json
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from chaos.machines.agent import processes
from chaos.machines.agent.processes import Process
from chaos.machines.docker.images.builder import Progress
from chaos.machines.errors import RuntimeFailed, tail
from cluster.runtime import releases
from cluster.runtime.elsewhere import Trace
from cluster.runtime.releases import Release
from cluster.runtime.state import ClusterState, Disk, NodeRecord, add_nodes

if TYPE_CHECKING:
    from chaos.machines.agent.host import Host
    from cluster.topology import Topology

PEER_PORT = 7000
HTTP_PORT = 8000
READY_TIMEOUT_S = 60.0
POLL_S = 0.02

NODE_PROGRAM = ("python", "-m", "cluster.node")
"""What a node runs, but for ``--config FILE``."""

MOUNT_OPTIONS = "noatime"
"""How a node's disk is mounted. Nodes say themselves when to sync."""


class NetworkKept(RuntimeFailed):
    """Docker cannot remove a cluster's empty network because its endpoint count is wrong. All else was removed."""


class NoSuchCluster(RuntimeFailed):
    """There is no cluster of that id on this machine."""

    exit_code = 2


class NodeFailed(RuntimeFailed):
    """A node ended, or did not become ready in time; the text has the end of its stderr."""


@dataclass(frozen=True, slots=True)
class DeployedNode:
    """A node of a running cluster.

    ``data`` is the path of its data volume as the node itself sees it; ``disk`` the file system behind that, or None
    for a role that keeps nothing. ``events`` and ``errors`` are files on the host that survive a power-off.
    """

    name: str
    role: str
    az: str
    rack: str
    address: str
    data: str
    disk: Disk | None
    events: Path
    errors: Path
    cluster: Cluster = field(repr=False, compare=False)

    def process(self) -> Process | None:
        """The node's process, or None while it is off."""
        return self.cluster.process(self.name)

    def pid(self) -> int | None:
        """The node's process id on the host, or None while it is off. ``/proc/PID/ns/net`` is its network namespace."""
        process = self.process()
        return None if process is None else process.pid

    def cgroup(self) -> str | None:
        """The host directory of the cgroup that freezes the node, or None while it is off."""
        pid = self.pid()
        return None if pid is None else self.cluster.freezer_of(self.name, pid)

    def data_mount(self) -> str | None:
        """The node's data volume as a host path (readable through :class:`Host`), or None while it is off."""
        pid = self.pid()
        return None if pid is None else f"/proc/{pid}/root{self.data}"


class ClientProgram(Protocol):
    """A program of ours (load driver, canary) in a zone's own part of the network, beside the cluster's nodes."""

    name: str
    az: str
    address: str
    log: Path
    """Its stdout and stderr."""

    def pid(self) -> int | None: ...

    def poll(self) -> int | None:
        """The client program's exit code, or None while it runs."""
        ...

    def wait(self, timeout_s: float) -> int:
        """Wait for the client program to exit and return its exit code; raises ``TimeoutError``."""
        ...

    def terminate(self) -> None:
        """Send SIGTERM to the client program, which may take a while to finish its work."""
        ...

    def kill(self) -> None: ...


class Cluster(ABC):
    """A cluster that is up, or was: nodes by name, endpoints by zone, and the way to take all of it down."""

    kind: str
    poll_s = POLL_S
    """Between two looks at nodes that are waited for."""

    def __init__(self, state: ClusterState, host: Host) -> None:
        self.state = state
        self.host = host
        self.nodes: dict[str, DeployedNode] = {name: self._node(name) for name in state.nodes}

    def _node(self, name: str) -> DeployedNode:
        record = self.state.node(name)
        return DeployedNode(
            name=record.name,
            role=record.role,
            az=record.az,
            rack=record.rack,
            address=record.address,
            data=record.data,
            disk=record.disk,
            events=self.state.events_of(name),
            errors=self.state.errors_of(name),
            cluster=self,
        )

    @property
    def id(self) -> str:
        return self.state.id

    @property
    def topology(self) -> Topology:
        return self.state.topology

    @property
    def region(self) -> str:
        return self.state.topology.region

    @property
    def endpoints(self) -> dict[str, str]:
        """Zone to the URL of its router, published on loopback."""
        return dict(self.state.endpoints)

    @property
    def access_key(self) -> str:
        return self.state.access_key

    @property
    def secret_key(self) -> str:
        return self.state.secret_key

    @property
    def key(self) -> bytes:
        """The shared secret with which the cluster's nodes and the controller authenticate each other."""
        return bytes.fromhex(self.state.key)

    @property
    def peers(self) -> Mapping[str, str | tuple[str, int]]:
        """Node name to address, with a port where it is not the usual one, as
        :class:`cluster.runtime.control.Control` wants it."""
        return {node.name: node.address for node in self.nodes.values()}

    @property
    def state_dir(self) -> Path:
        return self.state.directory

    @property
    def bridge(self) -> str:
        """The host's bridge to which every node and client is attached."""
        return self.state.bridge

    @property
    def subnet(self) -> str:
        return self.state.subnet

    def host_of(self, name: str) -> Host:
        """The interface for privileged operations on the machine that runs a node."""
        return self.host

    def host_path(self, path: Path) -> str:
        """Translate a path in the state directory to the path that host operations see."""
        return str(path)

    def by_host(self, names: Iterable[str]) -> dict[Host, list[str]]:
        """Group node names by the machine that runs them."""
        found: dict[Host, list[str]] = {}
        for name in names:
            found.setdefault(self.host_of(name), []).append(name)
        return found

    def on_bridges(self, operation: str, /, **args: Any) -> list[Any]:
        """Run a host operation on every machine with a network bridge of the cluster, and return the results."""
        return [self.host.call(operation, **args)]

    def freezer_of(self, name: str, pid: int) -> str | None:
        """The cgroup that freezes a process on the machine of that node."""
        return processes.freezer_of(pid)

    def client_addresses(self, az: str) -> tuple[str, ...]:
        """Every address that belongs to the zone's clients, used or not; a cut of the zone must list them too."""
        return tuple(self.state.address(host) for host in self.topology.client_hosts(az))

    def canary_addresses(self, az: str) -> tuple[str, ...]:
        """The client addresses that are reserved for the zone's canaries, used or not."""
        return tuple(self.state.address(host) for host in self.topology.canary_hosts(az))

    def client_places(self, az: str, *, canary: bool) -> list[tuple[str, str]]:
        """Names and addresses for the zone's canaries, or its other clients, in the order in which they are used."""
        own = self.canary_addresses(az)
        addresses = own if canary else [it for it in self.client_addresses(az) if it not in own]
        stem = f"{'canary' if canary else 'client'}-{az}"
        return [(f"{stem}-{number}" if number > 1 else stem, it) for number, it in enumerate(addresses, 1)]

    def zone_endpoints(self, az: str) -> list[str]:
        """The routers' URLs as seen inside the cluster's network, the zone's own first: for load and canaries."""
        routers = [node for node in self.nodes.values() if node.role == "router"]
        routers.sort(key=lambda node: (self.topology.remoteness(az, node.az), node.name))
        return [f"http://{node.address}:{HTTP_PORT}" for node in routers]

    def routers_in(self, az: str) -> list[str]:
        """Those of :meth:`zone_endpoints` that lie in the zone itself."""
        routers = sorted(name for name, node in self.nodes.items() if (node.role, node.az) == ("router", az))
        return [f"http://{self.nodes[name].address}:{HTTP_PORT}" for name in routers]

    @abstractmethod
    def process(self, name: str) -> Process | None:
        """The process of a node, or None while it is off."""

    @abstractmethod
    def boot(
        self, names: Sequence[str], *, timeout_s: float = READY_TIMEOUT_S, progress: Progress | None = None
    ) -> None:
        """Start the nodes at once and return when each is ready. Raises :class:`NodeFailed`."""

    @abstractmethod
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
        """Run a program in the zone's client range. ``python`` as ``argv[0]`` means the runtime's own interpreter.

        ``mounts`` are host directories that it sees, writable, under the same paths. ``log`` gets its output; it must
        lie in one of the mounts, and defaults to a file beside the nodes' events. ``canary``: at one of the addresses
        that lose their path with the zone's power.
        """

    @abstractmethod
    def down(self) -> None:
        """Remove everything the cluster has on this machine. Idempotent; works after the controller was killed."""

    def rebooted(self) -> list[str]:
        """The nodes whose machines are known to have rebooted since the last call. Waits for one that is silent."""
        return []

    def runnable(self, release: Release) -> Release:
        """Return the release, completed with what this runtime needs to run it, such as an image."""
        return release

    def assign(self, changed: Mapping[str, Release | None]) -> None:
        """Set the release that each of these stopped nodes runs from its next start."""
        before = {name: releases.assigned(self.state_dir, name) for name in self.nodes}
        releases.assign(self.state_dir, {**before, **changed})

    def environment(self, name: str) -> dict[str, str]:
        """The environment variables of a node's process; empty while the node is off."""
        process = self.process(name)
        return {} if process is None else processes.environment(process.pid)

    def figures(self, name: str, process: Process) -> dict[str, float]:
        """The uptime and resident memory of a node's process, as its host's kernel reports them."""
        return processes.figures(process.pid, process.started)

    def begin_anew(
        self, roles: Sequence[str], generation: int, *, format: int, progress: Progress | None = None
    ) -> None:
        """Start all nodes of these roles on empty disks, as the next generation; disks of earlier ones are refused from
        now on. ``format`` is that of the new disks (:mod:`cluster.core.formats`)."""
        names = [node.name for node in self.nodes.values() if node.role in roles]
        self.kill(names)
        record = self.state.on_new_disks(roles, generation)
        record.save()  # first: whatever is made can be found from it
        self.adopt(self._renewed(record, names, format, progress or (lambda what, done, total: None)))
        self.boot(names, progress=progress)

    def grow(self, racks: Sequence[str], format: int, introduce: Callable[[str], None]) -> list[str]:
        """Start a new storage node in each rack, and any that an interrupted call left unstarted; return their names.
        ``introduce`` announces a new node to the running ones."""
        self.adopt(replace(add_nodes(self.id, racks, format, self.addressed), endpoints=self.state.endpoints))
        first = {spec.name for spec in replace(self.topology, added=[]).nodes()}
        names = [name for name, node in self.nodes.items() if name not in first and not says_ready(node.events, 0)]
        for name in names:
            introduce(name)
        self._start_added(names)
        return names

    def addressed(self, node: NodeRecord) -> NodeRecord:
        """A new node with the address that the runtime gives it."""
        return node

    def adopt(self, record: ClusterState) -> None:
        """Replace the cluster's state record with a newer one, and rebuild the node list from it."""
        self.state = record
        self.nodes = {name: self._node(name) for name in record.nodes}

    def _start_added(self, names: Sequence[str]) -> None:
        raise RuntimeFailed(f"no node can be added to {self.kind} clusters")

    def _renewed(self, record: ClusterState, names: Sequence[str], format: int, progress: Progress) -> ClusterState:
        """Create new disks for these stopped nodes, and configure their next start to use those disks and ``record``.
        Return the record with the disks."""
        raise RuntimeFailed(f"nodes of {self.kind} clusters have no disks of their own")

    def kill(self, names: Sequence[str]) -> None:
        """SIGKILL the nodes and return when they are dead."""
        self.signal(names, 9)
        self.wait_dead(names, timeout_s=10.0)

    def stop(self, names: Sequence[str], *, timeout_s: float = 10.0) -> None:
        """SIGTERM the nodes and return when they have ended; SIGKILL for those that have not after the timeout."""
        self.signal(names, 15)
        try:
            self.wait_dead(names, timeout_s=timeout_s)
        except RuntimeFailed:
            self.kill(names)

    def wait_dead(self, names: Sequence[str], *, timeout_s: float) -> None:
        """Return when none of the nodes runs; raises :class:`RuntimeFailed` naming those that still do."""
        self.check_names(names)
        deadline = time.monotonic() + timeout_s
        while alive := [name for name in names if self.process(name) is not None]:
            if time.monotonic() > deadline:
                raise RuntimeFailed(f"still running after {timeout_s:g} s: {', '.join(alive)}")
            time.sleep(self.poll_s)

    def check_names(self, names: Iterable[str]) -> None:
        """Raise :class:`RuntimeFailed` for a name that is no node of this cluster."""
        unknown = [name for name in names if name not in self.nodes]
        if unknown:
            raise RuntimeFailed(f"cluster {self.id} has no node {', '.join(unknown)}; it has {', '.join(self.nodes)}")

    def signal(self, names: Sequence[str], number: int) -> None:
        """Send a signal to those of the nodes that run."""
        self.check_names(names)
        for host, there in self.by_host(names).items():
            running = filter(None, map(self.process, there))
            host.call("kill", processes=[[it.pid, it.started] for it in running], signal=number)

    def events_mark(self, names: Sequence[str]) -> dict[str, int]:
        """The current size of each node's event file: the offsets from which :meth:`wait_ready` reads."""
        return {name: _size(self.nodes[name].events) for name in names}

    def wait_ready(self, marks: Mapping[str, int], *, timeout_s: float, progress: Progress | None = None) -> None:
        """Return when each node has appended ``ready`` past its mark; raises :class:`NodeFailed` for one that ended."""
        deadline = time.monotonic() + timeout_s
        waiting = dict(marks)
        while waiting:
            for name in [n for n in waiting if says_ready(self.nodes[n].events, waiting[n])]:
                del waiting[name]
                if progress is not None:
                    progress("ready", len(marks) - len(waiting), len(marks))
            if not waiting:
                return
            for name in waiting:
                # Asked twice: it may have said ready and ended in between, which is not our failure to report.
                if self.process(name) is None and not says_ready(self.nodes[name].events, waiting[name]):
                    raise NodeFailed(f"{name} ended before it was ready\n{tail(self.nodes[name].errors)}")
            if time.monotonic() > deadline:
                name = next(iter(waiting))
                raise NodeFailed(
                    f"not ready after {timeout_s:g} s: {', '.join(waiting)}\n{tail(self.nodes[name].errors)}"
                )
            time.sleep(self.poll_s)


class Runtime(ABC):
    """One way of running clusters on this machine."""

    kind: str
    release: Release | None = None
    """What new clusters begin with, at that release's format, instead of our own code."""

    @abstractmethod
    def missing(self) -> str | None:
        """Why this runtime cannot be used here and what to do about it, or None where it can."""

    @abstractmethod
    def up(
        self,
        topology: Topology,
        *,
        cluster_id: str | None = None,
        plant: str | None = None,
        plant_path: Path | None = None,
        progress: Progress | None = None,
        labels: Mapping[str, str] | None = None,
        command: Sequence[str] | None = None,
    ) -> Cluster:
        """Start a cluster and return when every node is ready; on failure whatever was made is removed again.

        ``plant`` names a planted bug in the directory ``plant_path``. ``command`` replaces the node program (tests).
        """

    @abstractmethod
    def attach(self, cluster_id: str) -> Cluster:
        """Attach to a cluster that another process started. Raises :class:`NoSuchCluster`."""

    @abstractmethod
    def list_clusters(self) -> list[str]:
        """The ids of this runtime's clusters on this machine, including those left only as labels or cgroups."""

    def trace_of(self, cluster_id: str) -> Trace:
        """Find the owner and state directory of a cluster that another Blackstart installation started."""
        return Trace()

    @abstractmethod
    def remove(self, cluster_id: str) -> None:
        """Remove all resources of the cluster with this id, even if only remnants are left."""


class RemoteRuntime(Runtime):
    """A runtime of the entry point group ``blackstart.runtimes``. Its nodes are elsewhere, so it is never a default."""

    @abstractmethod
    def configure(self, flags: Mapping[str, str], topology: Topology) -> None:
        """Take the command's flags that say where new clusters go, and check that the topology can run there."""

    @abstractmethod
    def placement(self) -> Sequence[str]:
        """Sentences for plans and reports on where the zones are."""

    @abstractmethod
    def resources(self, cluster_id: str) -> list[str]:
        """All that exists of a cluster."""


def says_ready(path: Path, offset: int) -> bool:
    """Whether an event file has a ``ready`` event past ``offset``. A torn last line counts as not yet written."""
    try:
        with path.open("rb") as file:
            file.seek(offset)
            lines = file.read().split(b"\n")[:-1]
    except FileNotFoundError:
        return False
    for line in lines:
        with contextlib.suppress(ValueError):
            if b'"ready"' in line and json.loads(line).get("event") == "ready":
                return True
    return False


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0
