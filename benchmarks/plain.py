"""A cluster's nodes as plain processes on loopback addresses of their own: no container, no privileges, no router.

For what is measured inside the nodes. They share the machine's network and disk, so no fault can be put into them; they
can be killed and started again.
"""

from __future__ import annotations

import secrets
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import msgspec

from cluster.core.formats import NEWEST
from cluster.node.config import ArchiveConfig, NodeConfig, Peer, ScrubConfig
from cluster.runtime.control import Control, ControlError
from cluster.topology import ScrubSpec

ZONES = ("a", "b", "c")
ARCHIVE_PORT = 9000
POLL_S = 0.05
START_LIMIT_S = 60.0


def _peers(network: str) -> list[Peer]:
    """Six storage nodes, and who places, routes and archives for them."""
    spots = [(f"storage-{zone}{n}", "storage", zone, f"{zone}{n}") for zone in ZONES for n in (1, 2)]
    spots += [(f"autoadmin-{zone}", "autoadmin", zone, f"{zone}2") for zone in ZONES]
    spots += [(f"memds-{zone}", "memds", zone, f"{zone}1") for zone in ZONES]
    spots += [("archive", "archive", "", "")]
    return [Peer(*spot, f"{network}.{host}") for host, spot in enumerate(spots, start=1)]


class PlainCluster:
    """Started by :func:`running`."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.key = secrets.token_bytes(32)
        self.id = "bs" + secrets.token_hex(3)
        self.peers = _peers(f"127.{64 + secrets.randbelow(64)}.{secrets.randbelow(256)}")
        self.control = Control({peer.name: peer.address for peer in self.peers}, self.key, self.id)
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def of_role(self, role: str) -> list[str]:
        return [peer.name for peer in self.peers if peer.role == role]

    def start(self, name: str) -> None:
        """Start a node, which may have run before: it finds its disk as it left it."""
        path = self.home / f"{name}.json"
        path.write_bytes(msgspec.json.encode(self._config(name)))
        with (self.home / f"{name}.log").open("ab") as said:
            self.processes[name] = subprocess.Popen(
                [sys.executable, "-m", "cluster.node", "--config", str(path)], stdout=said, stderr=said
            )

    def _config(self, name: str) -> NodeConfig:
        peer = next(peer for peer in self.peers if peer.name == name)
        store = next(peer for peer in self.peers if peer.role == "archive")
        archive = ArchiveConfig(f"http://{store.address}:{ARCHIVE_PORT}/log", "BENCHMARK", "benchmark")
        scrub = ScrubSpec()
        return NodeConfig(
            self.id, "benchmark", name, peer.role, peer.az, peer.rack, peer.address, str(self.home / name),
            str(self.home / f"{name}.jsonl"), self.key.hex(), self.peers,
            archive=archive if peer.role in ("storage", "archive") else None,
            scrub=ScrubConfig(scrub.rate, scrub.every) if peer.role == "storage" else ScrubConfig(),
            format=NEWEST,
        )  # fmt: skip

    def kill(self, name: str) -> None:
        """End a node at once, as it is."""
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def status(self, name: str, timeout_s: float = 10.0) -> dict[str, Any]:
        answer: dict[str, Any] = self.control.call(name, "status", timeout_s=timeout_s)
        return answer

    def ask_acting(self, method: str, params: Any, timeout_s: float = 10.0) -> Any:
        """Call whichever control-plane node acts. Raises :class:`ControlError` where none does."""
        failed: ControlError | None = None
        for name in self.of_role("autoadmin"):
            try:
                return self.control.call(name, method, params, timeout_s)
            except ControlError as error:
                failed = failed if failed is not None and "not-leader" in str(error) else error
        assert failed is not None
        raise failed

    def stop(self) -> None:
        self.control.close()
        for process in self.processes.values():
            process.kill()
        for process in self.processes.values():
            process.wait()


def until(ask: Callable[[], Any], limit_s: float, what: str) -> Any:
    """What ``ask`` answers, once that is something. Raises ``RuntimeError`` when time is up."""
    deadline = time.monotonic() + limit_s
    while True:
        try:
            if found := ask():
                return found
        except ControlError as error:
            what = f"{what} ({error})" if "(" not in what else what
        if time.monotonic() > deadline:
            raise RuntimeError(f"not within {limit_s:.0f} s: {what}")
        time.sleep(POLL_S)


@contextmanager
def running(home: Path) -> Iterator[PlainCluster]:
    """A cluster below ``home`` whose control plane acts, until the end of the block."""
    cluster = PlainCluster(home)
    try:
        for peer in cluster.peers:
            (home / peer.name).mkdir()
            cluster.start(peer.name)
        until(lambda: cluster.ask_acting("map", None), START_LIMIT_S, "a control plane that acts")
        yield cluster
    finally:
        cluster.stop()
