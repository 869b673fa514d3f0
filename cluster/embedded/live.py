"""A simulation that runs on the machine's clock, and the ports through which it is reached."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from cluster.embedded.gate import Gate, Way
from cluster.embedded.kept import KeptFiles
from cluster.embedded.pace import RealPace
from cluster.embedded.sockets import LOOPBACK
from cluster.sim.network import LinkProfile
from cluster.sim.simulation import Factory, SimNode, Simulation
from cluster.store.memory import Copies

if TYPE_CHECKING:
    from cluster.node.process import Node

LINK: Final = LinkProfile(delay_s=0.000002, jitter_s=0.0)
SYNC_S: Final = 0.0001
"""Real time is spent by computing; what network and disks add is hardly anything, until a fault makes them slow."""
TO_STORAGE_S: Final = 0.00002
"""Storage nodes are farther away than the rest. So the answer to a write leaves before followers hear that it is
decided, and they apply it while the client reads. The client's next request still reaches them after that."""
HTTP_PORT: Final = 8000


def client_of(az: str) -> str:
    """Where the clients of a zone stand in the simulated network."""
    return f"client-{az}"


class LiveSimulation(Simulation):
    """Its time jumps, as any simulation's, until :meth:`go_live`."""

    def __init__(self, seed: int, data: Path | None = None) -> None:
        """``data`` is where the nodes' disks are kept, a directory for each."""
        super().__init__(seed, epoch_s=time.time())
        self._data = data
        self.network.default = LINK
        self.pace = RealPace(self.loop, self._set_wall_clocks)
        self._gates: list[Gate] = []
        self.programs: Mapping[str, Node] = {}
        """What runs on the nodes, by name."""
        self.on_wall_set: list[Callable[[float], None]] = []
        """Are told by how many seconds the wall clocks have just jumped."""

    def add_node(self, name: str, factory: Factory, *, start: bool = True) -> SimNode:
        if name.startswith("storage-"):
            self.network.farther[name] = TO_STORAGE_S
        node = super().add_node(name, factory, start=start)
        profile = node.disk.profile
        profile.sync_min_s = profile.sync_max_s = SYNC_S
        profile.stall_probability = 0.0
        return node

    def kept_of(self, name: str) -> tuple[Copies, Copies] | None:
        if self._data is None:
            return None
        return KeptFiles(self._data / name / "log"), KeptFiles(self._data / name / "pages")

    def publish(self, place: str, node: str, port: int = 0, address: str = LOOPBACK) -> int:
        """Let clients that stand at ``place`` reach a router's HTTP port; returns the port. Raises
        ``OSError`` where it is taken."""
        return self.publish_any([Way(place, node)], port, address)

    def publish_any(self, ways: Sequence[Way], port: int = 0, address: str = LOOPBACK) -> int:
        """As :meth:`publish`, for several routers: the first that lives takes a connection."""
        gate = Gate(self, self.pace, ways, HTTP_PORT, port, address)
        self._gates.append(gate)
        return gate.port

    def go_live(self) -> None:
        """From now on time passes as the machine's does."""
        self.pace.begin()
        self._set_wall_clocks()

    def _set_wall_clocks(self, lost_s: float = 0.0) -> None:
        """Time was skipped, or ran ahead: every wall clock is put right, and keeps its own small error."""
        step = time.time() - self.epoch_s - self.now
        self.epoch_s += step
        for node in self.nodes.values():
            node.clock.jump_wall(step)
        for program in self.programs.values():  # or writes would bear the old time until the next heartbeat
            if (host := getattr(program.role, "host", None)) is not None:
                host.clocks.all_set(step)
        for told in self.on_wall_set:
            told(step)

    def close(self) -> None:
        super().close()
        self.pace.close()
