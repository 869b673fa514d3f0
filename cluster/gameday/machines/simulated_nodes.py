"""The faults of a simulated node's process, disk and clock."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from blackstart.change import ENDED, Effect
from blackstart.errors import FaultRefused
from chaos.faults.kind import Simulated
from chaos.faults.node.broken_disk import BrokenDisk
from chaos.faults.node.clock_drift import TICK_S, ClockDrift
from chaos.faults.node.clock_skew import ClockSkew
from chaos.faults.node.cpu_pressure import PERIOD_US, CpuPressure
from chaos.faults.node.fd_exhaustion import FdExhaustion
from chaos.faults.node.pause import Pause
from chaos.faults.node.slow_disk import SlowDisk
from cluster.gameday.machines.simulated_links import PROBE, Injector
from cluster.sim import connections
from cluster.sim.loop import Life, SimHandle
from cluster.sim.objects import ROLE
from cluster.world import DiskFailed

if TYPE_CHECKING:
    from cluster.sim.simulation import Simulation


def life_of(sim: Simulation, node: str) -> Life:
    """The node's current incarnation. Raises :class:`FaultRefused` unless it is running."""
    simulated = sim.nodes[node]
    if node == ROLE:
        raise FaultRefused("the simulated object store is no process")
    if simulated.life is None or simulated.state != "running":
        raise FaultRefused(f"it is {simulated.state}")
    return simulated.life


def broken_disk(fault: BrokenDisk[Any], sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    disk = sim.nodes[node].disk.memory
    if getattr(disk, fault.switch()):
        raise FaultRefused("its disk fails already in that way", hint="End that fault first.")
    setattr(disk, fault.switch(), True)
    try:
        disk.log.prove()
        effect = Effect("mismatch", "it wrote and synced a file")
    except DiskFailed:
        effect = Effect("confirmed", "a file could not be written and synced")
    return Simulated(effect, lambda: setattr(disk, fault.switch(), False))


def clock_drift(fault: ClockDrift, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    clock, ticks, over = sim.nodes[node].clock, 0, False

    def tick() -> None:
        nonlocal ticks
        if not over:
            ticks += 1
            clock.jump_wall(fault.gain * TICK_S)
            sim.loop.call_later(TICK_S, tick, context=sim.loop.harness)

    def heal() -> None:
        nonlocal over
        over = True
        clock.jump_wall(-fault.gain * TICK_S * ticks)

    before = clock.wall()
    tick()
    moved = clock.wall() - before
    return Simulated(Effect.of(moved * fault.gain > 0, f"its clock gains {moved / TICK_S:+.2f} s a second"), heal)


def clock_skew(fault: ClockSkew, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    clock = sim.nodes[node].clock
    before = clock.wall()
    clock.jump_wall(fault.step_s)
    moved = clock.wall() - before
    return Simulated(fault.judge(moved, moved), lambda: clock.jump_wall(-fault.step_s))


def cpu_pressure(fault: CpuPressure, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    """Throttle a simulated node: run it for its share of each period, and pause it for the rest. Simulated code
    takes no time, so this gives the delays of throttling, but no limit on throughput."""
    life, loop, left = life_of(sim, node), sim.loop, fault.options.left_percent
    percent_s = PERIOD_US / 1e6 / 100
    timers: list[SimHandle] = []
    punctual: list[bool] = []

    def go_on() -> None:
        if sim.nodes[node].state == "running":
            loop.resume(life)

    def period() -> None:
        go_on()
        timers[:] = [
            loop.call_later(left * percent_s, life.pause, context=loop.harness),
            loop.call_later(100 * percent_s, period, context=loop.harness),
        ]

    def heal() -> None:
        for timer in timers:
            timer.cancel()
        go_on()

    period()
    for due in (sim.now + (percent + 0.5) * percent_s for percent in range(100)):
        loop.call_at(due, lambda due: punctual.append(sim.now == due), due, context=life.context)
    sim.run_for(100 * percent_s)
    effect = Effect.of(sum(punctual) <= left, f"it ran for {sum(punctual)}% of a period")
    return Simulated(ENDED if life.over else effect, heal)


def fd_exhaustion(fault: FdExhaustion, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    """Stop a simulated node from creating files and connections. Existing files can still be opened."""
    life_of(sim, node)
    disk = sim.nodes[node].disk.memory
    if disk.no_descriptors:
        raise FaultRefused("it has none left already", hint="End that fault first.")
    disk.no_descriptors = True
    reconnect = connections.refuse(sim, node, [*peers, PROBE])

    def heal() -> None:
        disk.no_descriptors = False
        reconnect()
        if sim.nodes[node].state == "exited":
            sim.restart(node)

    result = connections.reach(sim, node, PROBE)
    try:
        disk.prove()
    except DiskFailed:
        return Simulated(Effect.of(result == "refused", f"it can make no file; a connection was {result}"), heal)
    return Simulated(Effect("mismatch", "it made a file"), heal)


def pause(fault: Pause, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    def heal() -> None:
        if sim.nodes[node].state == "paused":
            sim.resume(node)

    if sim.nodes[node].state != "running":
        raise FaultRefused(f"it is {sim.nodes[node].state}")
    sim.pause(node)
    return Simulated(Effect.of(node not in sim.running(), f"it is {sim.nodes[node].state}"), heal)


def slow_disk(fault: SlowDisk, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
    disk, lag_s = sim.nodes[node].disk, fault.options.lag

    def heal() -> None:
        disk.lag_s -= lag_s

    disk.lag_s += lag_s
    took_s = disk.sync_duration()
    return Simulated(Effect.of(took_s >= lag_s, f"a sync takes {took_s * 1000:.0f} ms"), heal)


INJECTORS: dict[type[Any], Injector] = {
    BrokenDisk: broken_disk,
    ClockDrift: clock_drift,
    ClockSkew: clock_skew,
    CpuPressure: cpu_pressure,
    FdExhaustion: fd_exhaustion,
    Pause: pause,
    SlowDisk: slow_disk,
}
