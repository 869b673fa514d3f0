"""The base of Linux machines, which have a privileged agent on each host (:mod:`chaos.machines.agent.hostops`)."""

from __future__ import annotations

import socket
from abc import abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice
from typing import Any, TypeVar

from blackstart.capabilities import Damage, Disk, Kill, Network, Power
from blackstart.change import Change, Lease, Step, step
from blackstart.errors import FaultRefused, TargetChanged
from chaos.machines import files
from chaos.machines.agent.host import Host, HostError
from chaos.machines.agent.processes import Process
from chaos.machines.agent.targetops.probing import dial

THREADS = 8
DYING_S = 2.0
PROBE_TIMEOUT_S = 0.6
MARK = ".blackstart-unsynced"
"""A file that is written but not synced just before a power-off. Its content must be gone afterwards."""

K = TypeVar("K")
T = TypeVar("T")
CLOSED_PORT = 9


def for_each(items: Iterable[K], work: Callable[[K], T]) -> dict[K, T]:
    """Call ``work`` for all items concurrently. The first exception is raised after all calls have ended."""
    with ThreadPoolExecutor(THREADS) as pool:
        futures = {item: pool.submit(work, item) for item in items}
    return {item: future.result() for item, future in futures.items()}


def carry_out(host: Host, steps: Iterable[Step], **more: Any) -> None:
    for operation, args in steps:
        host.call(operation, **args, **more)


@dataclass(frozen=True, slots=True)
class Route:
    """A port of a virtual address, such as a Kubernetes Service's, with the addresses and ports that it leads to."""

    address: str
    port: int
    is_tcp: bool
    endpoints: Sequence[tuple[str, int]]


def no_routes(name: str, address: str) -> Sequence[Route]:
    return ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Victim:
    """A running node, container or service on a host, as a single-node fault sees it."""

    host: Host
    """Carries out privileged operations on its machine."""
    name: str
    tag: str
    """The name of the resources that the fault creates for this node: letters, digits and underscores."""
    process: Sequence[int]
    """Id and start time of its first process."""
    network: Sequence[int] | None
    """The process whose network namespace it has; None on a host, where it has the machine's."""
    cgroup: str | None = None
    """The control group that holds it alone, if there is one."""
    data: str = ""
    peers: Sequence[str] | None = None
    """The addresses that :meth:`Kind.peers` selects; None for all traffic."""
    bypass: str = ""
    """An address by which it may reach those peers without the fault, since that also leads to others."""
    others: Sequence[tuple[str, int]] = ()
    """Running peers that may be probed: address, and a port that it listens on, or 0."""
    routes: Callable[[str, str], Sequence[Route] | None] = no_routes
    """For a name and its address: the ports of that address if it is virtual; None if they cannot be found out."""
    spared: tuple[str, int] | None = None
    """The controller's address and the port of sshd, between which no packet may be harmed."""
    also_spared: Sequence[str] = ()
    """The networks and port numbers that carry that connection, such as a VPN's."""
    service: Mapping[str, Any] | None = None
    """On a host: its unit, or its pidfile and start command."""
    clock_file: str = ""
    """Where a node of our own database reads the offset of its clock."""
    env: Mapping[str, str] | None = None
    """A container's settings for libfaketime."""
    lease_s: float = 0.0
    may_be_repaired: bool = False
    """Whether people must be able to stop and restart it during the fault."""


class Linux(Kill, Power, Network, Disk):
    """A machine whose nodes are Linux processes."""

    @abstractmethod
    def process(self, node: str) -> Process | None: ...

    @abstractmethod
    def host_of(self, node: str) -> Host:
        """The agent that runs privileged operations on the node's host."""

    @abstractmethod
    def remove_filler(self, nodes: Sequence[str], file: str) -> list[Step]:
        """The undo steps that delete the file with which :meth:`fill` filled the nodes' disks."""

    def addresses(self, node: str) -> Sequence[str]:
        """All IP addresses of a node; a network partition must block each of them."""
        return [self.address(node)]

    def open_connection(self, node: str, port: int, timeout_s: float) -> socket.socket:
        """As a probe, so that no fault takes a health check for the application's own traffic."""
        return dial(self.address(node), port, timeout_s)

    def by_host(self, nodes: Iterable[str]) -> dict[Host, list[str]]:
        found: dict[Host, list[str]] = {}
        for node in nodes:
            found.setdefault(self.host_of(node), []).append(node)
        return found

    def identity(self, node: str) -> list[int]:
        """The node's process as the agent identifies it: id and start time. Empty while the node is down."""
        process = self.process(node)
        return [] if process is None else [process.pid, process.started]

    def tag(self, lease: Lease, node: str) -> str:
        """The name of the resources that a fault creates for this node."""
        return f"{self.id}_{lease.id}_{list(self.nodes).index(node)}"

    def extend(self, lease: Lease, node: str) -> bool:
        """Extend a fault's lease on the node's host, if it keeps one. False if the host has reverted the fault."""
        return True

    def renew_each(self, lease: Lease, part: str, nodes: Collection[str], renew: Callable[[str], object]) -> None:
        """Call ``renew`` for each node. ``part`` tells apart the things that one fault renews on a node."""
        for_each(nodes, renew)

    def victim(self, lease: Lease, node: str, peers: Sequence[str], *, everybody: bool) -> Victim:
        """Describe a node as the target of a single-node fault on its links to ``peers``, or to ``everybody``."""
        process = self.identity(node)
        running = (peer for peer in peers if peer in self.nodes and self.process(peer) is not None)
        return Victim(
            host=self.host_of(node),
            name=node,
            tag=self.tag(lease, node),
            process=process,
            network=process,
            data=self.nodes[node].data,
            peers=None if everybody else [address for peer in peers for address in self.addresses(peer)],
            others=[(self.address(peer), self.nodes[peer].port) for peer in islice(running, 2)],
            lease_s=lease.seconds,
        )

    def drop_tables(self) -> list[str]:
        """Delete the nftables tables that faults have left outside the nodes, and return their names."""
        return []

    def on_nodes(self, steps: Mapping[str, Sequence[Step]]) -> None:
        """Undo step: have the agent of each node run these operations."""
        for_each(steps, lambda node: carry_out(self.host_of(node), steps[node]))

    def kill(self, nodes: Sequence[str]) -> None:
        running = {node: process for node in nodes if (process := self.identity(node))}
        for_each(running, lambda node: self.host_of(node).call("kill_family", process=running[node]))

    # Disk.

    def data_path(self, node: str) -> str:
        """The node's data directory as its agent sees it."""
        if (process := self.process(node)) is None:
            raise FaultRefused(f"{node} is off, and its disk is mounted only while it runs")
        return f"/proc/{process.pid}/root{self.nodes[node].data}"

    def files(self, node: str) -> files.MountedFiles:
        return files.MountedFiles(self.host_of(node), self.data_path(node))

    def free_bytes(self, node: str) -> int | None:
        return self._unless_dead(node, lambda: files.free_bytes(self.host_of(node), self.data_path(node)))

    def _filler(self, lease: Lease, stem: str = "filler") -> str:
        return f"{stem}-{self.id}_{lease.id}"

    def fill(self, lease: Lease, nodes: Sequence[str], left_bytes: int, stem: str = "filler") -> Change:
        """``stem`` is the beginning of the file's name."""
        file = self._filler(lease, stem)
        paths = {node: f"{self.data_path(node)}/{file}" for node in nodes}

        def fill(node: str) -> str:
            size = self._unless_dead(node, lambda: files.fill(self.host_of(node), paths[node], left_bytes))
            return (
                f"{node} ended while its disk was being filled" if size is None else f"{size >> 20} MiB taken on {node}"
            )

        def keep_full(node: str) -> None:
            with suppress(FaultRefused):  # it is off
                path = f"{self.data_path(node)}/{file}"
                self.host_of(node).call("grow_filler", path=path, left=left_bytes, at_most=files.TEMPORARY_BYTES)

        undo = self.remove_filler(list(nodes), file)
        return Change(lambda: "; ".join(for_each(nodes, fill).values()), undo, lambda: for_each(nodes, keep_full))

    def flap_filler(self, lease: Lease, nodes: Sequence[str], left_bytes: int, every_s: float) -> Change:
        """Prepare a change that frees the disks which :meth:`fill` has filled, and fills them again, over and over."""
        start, end = {}, {}
        for node in nodes:
            tag, path = self.tag(lease, node), f"{self.data_path(node)}/{self._filler(lease)}"
            timing = {"every_s": every_s, "lease_s": lease.seconds}
            start[node] = [step("apart", call="flap_filler", tag=tag, path=path, left=left_bytes, **timing)]
            end[node] = [step("end_program", tag=tag)]

        def renew(node: str) -> None:
            self.host_of(node).call("renew_program", tag=self.tag(lease, node), lease_s=lease.seconds)

        undo = [step("on_nodes", steps=end)]
        return Change(lambda: self.on_nodes(start), undo, lambda: self.renew_each(lease, "filler", nodes, renew))

    def count_fills(self, node: str, full_at: int, wanted: int, timeout_s: float) -> int | None:
        """How often a node's free bytes are seen to fall to ``full_at``, up to ``wanted``; None if the node is down."""

        def count() -> int:
            terms = {"full_at": full_at, "wanted": wanted, "timeout_s": timeout_s}
            return int(self.host_of(node).call("count_fills", directory=self.data_path(node), **terms))

        return self._unless_dead(node, count)

    def _unless_dead(self, node: str, work: Callable[[], T]) -> T | None:
        """Run ``work``. Returns None if it fails and the node, through which its disk is reached, has exited."""
        try:
            return work()
        except (HostError, FaultRefused):
            if self.running([node], DYING_S):
                raise
            return None

    def corrupt(self, damage: Sequence[Damage]) -> Change:
        def apply() -> None:
            for number, (host, nodes) in enumerate(self.by_host(one.node for one in damage).items()):
                try:
                    self._overwrite(host, [one for one in damage if one.node in nodes])
                except HostError as error:
                    if "changed:" in str(error) and not number:  # otherwise another host is damaged already
                        raise TargetChanged(str(error)) from error
                    raise

        return Change(apply)

    def _overwrite(self, host: Host, damage: Sequence[Damage]) -> None:
        places = [
            {"path": f"{self.data_path(one.node)}/{one.file}", "offset": one.offset, "length": one.length,
             "old": one.old, "data": one.data}
            for one in damage
        ]  # fmt: skip
        seen = host.call("damage", places=places)
        if wrong := [one.file for one, now in zip(damage, seen, strict=True) if now != one.new]:
            raise RuntimeError(f"what was read back is not what was written: {', '.join(wrong)}")
