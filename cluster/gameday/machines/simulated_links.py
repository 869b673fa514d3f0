"""The faults of links between simulated nodes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from blackstart.change import Effect
from blackstart.errors import FaultRefused
from chaos.faults.kind import Simulated
from chaos.faults.network.bandwidth import Bandwidth
from chaos.faults.network.connection_refused import ConnectionRefused
from chaos.faults.network.connection_reset import ConnectionReset
from chaos.faults.network.dependency_cut import DependencyCut
from chaos.faults.network.latency import Latency
from chaos.faults.network.links import plausible, sample_size
from chaos.faults.network.packet_duplication import PacketDuplication
from chaos.faults.network.packet_loss import PacketLoss
from cluster.sim import connections

if TYPE_CHECKING:
    from cluster.sim.simulation import Simulation

PROBE = "probe"
"""A simulated peer that is sent probes and does not listen."""

Injector = Callable[[Any, "Simulation", str, Sequence[str]], Simulated]
"""``inject(fault, sim, node, peers)``."""


def worsen(sim: Simulation, links: Sequence[tuple[str, str]], **by: float) -> Callable[[], None]:
    """Degrade simulated links, as with more delay or loss, and return the undo function. Several faults add up."""

    def add(sign: int) -> None:
        for link in links:
            was = sim.network.profile(*link)
            changed = {name: round(getattr(was, name) + sign * more, 15) for name, more in by.items()}
            sim.network.shape(*link, was._replace(**changed))

    add(1)
    return lambda: add(-1)


def bandwidth(fault: Bandwidth, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    heal = worsen(sim, [(node, peer) for peer in (*peers, PROBE)], byte_s=1 / fault.bytes_per_s)
    sim.network.send(node, PROBE, bytes(fault.burst))
    return Simulated(fault.judge(sim.network.delay(node, PROBE) or 0.0), heal)


def connection_refused(fault: ConnectionRefused, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    heal = connections.refuse(sim, node, [*peers, PROBE])
    result = connections.reach(sim, node, PROBE)
    return Simulated(Effect.of(result == "refused", f"a connection was {result}"), heal)


def connection_reset(fault: ConnectionReset, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    heal = connections.reset(sim, node, [*peers, PROBE])
    result = connections.reach(sim, node, PROBE)
    return Simulated(Effect.of(result == "reset", f"a connection was {result}"), heal)


def dependency_cut(fault: DependencyCut, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    if not peers:
        raise FaultRefused("it has no such peer")
    heal = sim.network.cut([node], peers)
    cut = sum(sim.network.delay(node, peer) is None for peer in peers)
    return Simulated(Effect.of(cut == len(peers), f"no path to {cut} of {len(peers)} nodes"), heal)


def latency(fault: Latency, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    heal = worsen(
        sim, [(node, peer) for peer in (*peers, PROBE)], delay_s=fault.options.delay, jitter_s=fault.options.jitter
    )
    took_s = sim.network.delay(node, PROBE) or 0.0
    return Simulated(Effect.of(took_s >= fault.options.delay, f"a message takes {took_s * 1000:.0f} ms"), heal)


def packet_duplication(fault: PacketDuplication, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    percent, before = fault.options.percent, sim.network.counters.duplicated
    heal = worsen(sim, [(node, peer) for peer in (*peers, PROBE)], duplicate=percent / 100)
    for _ in range(sample_size(percent)):
        sim.network.send(node, PROBE, b"")
    copies = sim.network.counters.duplicated - before
    return Simulated(plausible(copies, sample_size(percent), percent, "sent twice"), heal)


def packet_loss(fault: PacketLoss, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    percent, before = fault.options.percent, sim.network.counters.lost
    heal = worsen(sim, [*((peer, node) for peer in peers), (PROBE, f"{node}/{PROBE}")], loss=percent / 100)
    for _ in range(sample_size(percent)):
        sim.network.send(PROBE, f"{node}/{PROBE}", b"")
    return Simulated(plausible(sim.network.counters.lost - before, sample_size(percent), percent, "lost"), heal)


INJECTORS: dict[type[Any], Injector] = {
    Bandwidth: bandwidth,
    ConnectionRefused: connection_refused,
    ConnectionReset: connection_reset,
    DependencyCut: dependency_cut,
    Latency: latency,
    PacketDuplication: packet_duplication,
    PacketLoss: packet_loss,
}
