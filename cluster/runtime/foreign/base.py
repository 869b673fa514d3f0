"""What containers and hosts of other people have in common."""

from __future__ import annotations

import os
from abc import abstractmethod
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from chaos.machines.record import KIND, ForeignNode, TargetRecord
from cluster.runtime.base import ClientProgram, Cluster, DeployedNode, RuntimeFailed
from cluster.runtime.state import Disk

if TYPE_CHECKING:
    from cluster.runtime.host import Host

NOWHERE = Path(os.devnull)


class HealthCheck(NamedTuple):
    """The latest result of a health check that a node's runtime runs by itself."""

    trouble: str
    """Empty if the node is healthy."""
    began_wall_s: float
    """When the latest check began; 0 if none has run."""
    delay_s: float
    """How long after the node's start the first result that counts may take."""


class ForeignCluster(Cluster):
    """The part of a cluster that faults use. It has no ``state``: no topology, keys, endpoints or events.

    ``boot`` returns once the processes were started. Whether they recover is what the game day is about.
    """

    kind = KIND

    def __init__(self, record: TargetRecord, host: Host) -> None:
        self.record = record
        self.host = host
        self.members = {member.name: member for member in record.members}
        self.nodes = {member.name: self._node_of(member) for member in record.members}

    def _node_of(self, it: ForeignNode) -> DeployedNode:
        disk = Disk(NOWHERE, it.device, 0) if it.device else None
        return DeployedNode(it.name, it.role, it.az, it.rack, it.address, it.data, disk, NOWHERE, NOWHERE, self)

    @property
    def id(self) -> str:
        return self.record.id

    @property
    def state_dir(self) -> Path:
        return self.record.directory

    def client_addresses(self, az: str) -> tuple[str, ...]:
        return ()

    def canary_addresses(self, az: str) -> tuple[str, ...]:
        return ()

    def client(self, az: str, argv: Sequence[str], **how: Any) -> ClientProgram:
        raise RuntimeFailed(f"no program of ours is started in the network of {self.record.source}")

    @abstractmethod
    def execute(self, name: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        """Run a program on a node: its exit code and output. Raises TimeoutError or :class:`RuntimeFailed`."""

    def shared_disk(self, name: str) -> str:
        """Why the file system under the node's data may not be broken; empty where it is the node's alone."""
        return "" if self.nodes[name].disk is not None else "its data has no file system of its own"

    def health_check(self, name: str) -> HealthCheck | None:
        """None if the node has no health check of its own."""
        return None

    def environment(self, name: str) -> dict[str, str]:
        """The variables that the node is started with, where they are known."""
        return {}

    def leave_unattended(self) -> None:
        """This process will end, and its faults are to last until their leases do."""

    def output(self, name: str, since_wall_s: float) -> bytes:
        """The end of what the node has logged, where that can be had."""
        return b""

    def down(self) -> None:
        """Let go of the nodes, which run on, and forget them."""
        self.host.close()
        self.record.remove()
