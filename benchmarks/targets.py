"""What is compared: our cluster, its earlier releases, moto server and etcd, each started for the occasion.

A target says why it cannot be had (:meth:`Target.missing`) rather than vanish from the table.
"""

from __future__ import annotations

import importlib.metadata
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import tomllib
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from loadgen.address import Address
from loadgen.dynamodb.table import Admin, ensure_table

if TYPE_CHECKING:
    from cluster.runtime.base import Cluster, Runtime

ROOT = Path(__file__).resolve().parents[1]
LATEST = "ea3fb3e"
RELEASE_COMMAND = (sys.executable, "-m", "chaos.cli")
"""Every release has it."""
START_LIMIT_S = 60.0
OWN_DISK_BYTES = 1 << 30


@dataclass(frozen=True, slots=True)
class Running:
    """A target that serves: what a job needs, and its processes by hop. ``cluster``: ours, where it is ours."""

    job: dict[str, Any]
    groups: dict[str, list[int]]
    note: str = ""
    extra: dict[str, Any] = field(default_factory=dict)
    cluster: Any = None


class Target(Protocol):
    """Something to measure."""

    name: str

    def missing(self) -> str | None: ...
    def running(self) -> Any: ...


def free_ports(count: int) -> list[int]:
    """Ports on loopback that nobody listens on now."""
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [int(listener.getsockname()[1]) for listener in sockets]
    for listener in sockets:
        listener.close()
    return ports


def end(processes: list[subprocess.Popen[bytes]]) -> None:
    """Ask them to end, and kill those that do not."""
    for process in processes:
        process.terminate()
    for process in processes:
        try:
            process.wait(10)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


class Moto:
    """moto server: a DynamoDB API in one Python process, in memory, no durability: the API peer."""

    name = "moto server"

    def missing(self) -> str | None:
        try:
            import moto.server  # noqa: F401
        except ImportError:
            return "moto is not installed: pip install 'moto[server]'"
        return None

    @contextmanager
    def running(self) -> Iterator[Running]:
        (port,) = free_ports(1)
        process = subprocess.Popen(
            [sys.executable, "-m", "moto.server", "-p", str(port)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        )
        try:
            url = f"http://127.0.0.1:{port}"
            ensure_table(Admin([url], "AK", "SK", "us-east-1"), "bench", limit_s=START_LIMIT_S)
            job = {"protocol": "dynamodb", "endpoints": [url]}
            yield Running(job, {"server": [process.pid]}, "one process, in memory, not durable")
        finally:
            end([process])


class Etcd:
    """etcd: three members on this machine, each with its own fsynced log: the consensus peer."""

    name = "etcd, 3 members"

    def __init__(self, *, own_disks: bool = False) -> None:
        """``own_disks``: each member has a disk like a node's of ours, which can lose power and is slower to sync."""
        self._own_disks = own_disks

    def missing(self) -> str | None:
        if self._own_disks and os.geteuid() != 0:
            return "only root can give etcd disks of its own"
        return None if shutil.which("etcd") else "etcd is not installed: apt-get install etcd-server"

    @contextmanager
    def running(self) -> Iterator[Running]:
        ports = free_ports(6)
        names = ["e0", "e1", "e2"]
        peers = ",".join(f"{name}=http://127.0.0.1:{port}" for name, port in zip(names, ports[3:], strict=True))
        urls = [f"http://127.0.0.1:{port}" for port in ports[:3]]
        with ExitStack() as stack:
            home = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="blackstart-etcd-")))
            for name in names if self._own_disks else ():
                stack.enter_context(_own_disk(home / name))
            processes = [self._member(home, name, ports[at], ports[3 + at], peers) for at, name in enumerate(names)]
            stack.callback(end, processes)
            _await_health(urls)
            job = {"protocol": "etcd", "endpoints": urls}
            yield Running(job, {"members": [process.pid for process in processes]}, "fsync, HTTP/JSON gateway")

    @staticmethod
    def _member(home: Path, name: str, client: int, peer: int, peers: str) -> subprocess.Popen[bytes]:
        command = ["etcd", "--name", name, "--data-dir", str(home / name), "--logger", "zap", "--log-level", "error"]
        for flag in ("--listen-client-urls", "--advertise-client-urls"):
            command += [flag, f"http://127.0.0.1:{client}"]
        for flag in ("--listen-peer-urls", "--initial-advertise-peer-urls"):
            command += [flag, f"http://127.0.0.1:{peer}"]
        command += ["--initial-cluster", peers]
        # The kernel shares the cores out among sessions, and each of our nodes has one of its own.
        return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)


@contextmanager
def _own_disk(place: Path) -> Iterator[None]:
    """A file system at ``place``, made and mounted as a node's is."""
    from chaos.machines.agent import hostops
    from cluster.runtime.base import MOUNT_OPTIONS

    images = place.with_suffix(".disk")
    images.mkdir()
    place.mkdir()
    [device] = hostops.make_disks([{"image": images / "image", "size": OWN_DISK_BYTES, "owner": [0, 0]}]).values()
    with ExitStack() as stack:
        stack.callback(hostops.release_disks, str(images))
        hostops.command(["mount", "-o", MOUNT_OPTIONS, device, str(place)])
        stack.callback(hostops.command, ["umount", str(place)])
        yield


def _await_health(urls: list[str]) -> None:
    deadline = time.monotonic() + START_LIMIT_S
    for url in urls:
        while True:
            try:
                with urllib.request.urlopen(f"{url}/health", timeout=2) as answer:
                    if b'"true"' in answer.read():
                        break
            except OSError:
                pass
            if time.monotonic() > deadline:
                raise RuntimeError(f"{url} did not become healthy within {START_LIMIT_S:.0f} s")
            time.sleep(0.1)


def _reachable(cluster: Any) -> list[str]:
    """The routers themselves where this process can reach them, else their published ports (a forwarder in between)."""
    direct: list[str] = cluster.zone_endpoints(sorted(cluster.endpoints)[0])
    try:
        for url in direct:
            address = Address.of(url)
            socket.create_connection((address.host, address.port), timeout=1).close()
    except OSError:
        return [url for _, url in sorted(cluster.endpoints.items())]
    return direct


def make_images(kind: Any) -> None:
    """Build the images of this code where there are none yet, as there are none after every change of it: starting a
    cluster is measured beside starting containers from an image that is present."""
    if kind.kind != "docker":
        return
    from chaos.machines.docker.images import native
    from chaos.machines.docker.images.builder import Images
    from cluster.runtime.image import load_image, node_image

    for image in (node_image(), load_image()):
        native.binds(kind.api, Images(kind.api).ensure(image))


class Blackstart:
    """Our small topology: three zones, 21 nodes, every write fsynced by a majority over two zones."""

    name = "blackstart"

    def __init__(self, kind: str | None = None, topology: str = "small", partitions: int | None = None) -> None:
        """``partitions``: of the table; None: as many as one on demand has."""
        self.kind = kind
        self.topology = topology
        self._partitions = partitions

    def missing(self) -> str | None:
        from cluster import runtime

        try:
            runtime.choose(self.kind)
        except runtime.RuntimeFailed as error:
            return str(error)
        return None

    @contextmanager
    def started(self, kind: Runtime) -> Iterator[Cluster]:
        from chaos.machines.claims import FOR
        from cluster import topology

        cluster = kind.up(topology.load(self.topology), labels={FOR: "benchmarks"})
        try:
            yield cluster
        finally:
            cluster.down()

    @contextmanager
    def running(self) -> Iterator[Running]:
        from cluster import runtime

        kind = runtime.choose(self.kind)
        make_images(kind)
        began = time.monotonic()
        with self.started(kind) as cluster:
            up_s = time.monotonic() - began
            urls = _reachable(cluster)
            admin = Admin(urls, cluster.access_key, cluster.secret_key, cluster.region)
            ensure_table(admin, "bench", partitions=self._partitions, limit_s=START_LIMIT_S)
            serving_s = time.monotonic() - began
            groups: dict[str, list[int]] = {}
            for node in cluster.nodes.values():
                pid = node.pid()
                if pid is not None:
                    groups.setdefault(node.role, []).append(pid)
            job = {
                "protocol": "dynamodb",
                "endpoints": urls,
                "access_key": cluster.access_key,
                "secret_key": cluster.secret_key,
                "region": cluster.region,
            }
            note = f"{len(cluster.nodes)} nodes, {cluster.kind}, fsync on two zones"
            yield Running(
                job,
                groups,
                note,
                {"up_s": up_s, "serving_s": serving_s, "kind": cluster.kind, "nodes": len(cluster.nodes)},
                cluster,
            )


def unpack(commit: str, directory: Path) -> None:
    """Put a commit's files there, with its own entry points: the installed ones name modules that it lacks."""
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, check=True, capture_output=True).stdout
    subprocess.run(["tar", "--extract"], input=archive, cwd=directory, check=True)
    project = tomllib.loads((directory / "pyproject.toml").read_text())["project"]
    lines = []
    for group, points in project.get("entry-points", {}).items():
        lines += [f"[{group}]", *(f"{name} = {value}" for name, value in points.items())]
    metadata = directory / "blackstart.dist-info"
    metadata.mkdir()
    fields = ["Name: blackstart", f"Version: {project.get('version', '0')}"]
    # Its images get what these name. It runs in today's environment, so they are today's.
    fields += [f"Requires-Dist: {requirement}" for requirement in importlib.metadata.requires("blackstart") or []]
    (metadata / "METADATA").write_text("\n".join(fields))
    (metadata / "entry_points.txt").write_text("\n".join(lines))


@contextmanager
def checkout_of(commit: str) -> Iterator[Path]:
    """A temporary directory with the files of a commit."""
    with tempfile.TemporaryDirectory(prefix="blackstart-release-") as directory:
        os.chmod(directory, 0o755)  # nodes do not run as root
        unpack(commit, Path(directory))
        yield Path(directory)


class Release(Blackstart):
    """Our cluster as an earlier commit starts and runs it."""

    def __init__(self, commit: str, kind: str | None, topology: str = "small", partitions: int | None = None) -> None:
        super().__init__(kind, topology, partitions)
        self.name = commit

    @contextmanager
    def started(self, kind: Runtime) -> Iterator[Cluster]:
        from cluster import runtime

        with checkout_of(self.name) as code:
            up = [*RELEASE_COMMAND, "cluster", "up", f"--runtime={kind.kind}", f"--topology={self.topology}", "--json"]
            made = json.loads(subprocess.check_output(up, cwd=code, env=os.environ | {"PYTHONPATH": str(code)}))
            try:
                yield runtime.attach(made["cluster"])
            finally:
                runtime.remove(made["cluster"])
