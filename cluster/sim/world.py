"""The World interface (clocks, network, disk and tasks) for one incarnation of a simulated node."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Coroutine
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

from cluster.sim.clock import SimClock
from cluster.sim.disk import SimDisk
from cluster.sim.loop import Life, Nap, NodeEnded, SimHandle, SimLoop
from cluster.sim.network import SimEndpoint, SimNetwork
from cluster.sim.objects import ROLE, SimObjects
from cluster.sim.probes import LOST
from cluster.sim.streams import StreamHub
from cluster.wire.frames import FrameError, FrameReader
from cluster.world import (
    DiskFailed,
    ListeningSocket,
    LogDirectory,
    MessageHandler,
    ObjectFiles,
    ObjectStore,
    PageFiles,
    Rng,
)

if TYPE_CHECKING:
    from cluster.sim.simulation import Simulation

T = TypeVar("T")


class SimWorld:
    """A simulated node's :class:`cluster.world.World`. Once the node stops, its actions raise :class:`NodeEnded`."""

    def __init__(
        self, simulation: Simulation, name: str, life: Life, clock: SimClock, disk: SimDisk, seed: str
    ) -> None:
        self._simulation = simulation
        self.name = name
        self.life = life
        self.clock = clock
        self.now: Callable[[], float] = clock.boot
        self.wall: Callable[[], float] = clock.wall
        self.loop: SimLoop = simulation.loop
        self._network: SimNetwork = simulation.network
        self._streams: StreamHub = simulation.streams
        self._probes = simulation.probes
        self._disk = disk
        self._memory = disk.memory
        self.tick_offset_s = 0.0  # simulated nodes do not compete for cores
        self.rng: Rng = Random(seed)
        self.log: LogDirectory = disk.memory.log
        self.pages: PageFiles = disk.memory.pages
        self.objects: ObjectStore | None = SimObjects(simulation, self) if ROLE in simulation.nodes else None
        self.object_files: ObjectFiles | None = None  # the simulated store is no process: see cluster/sim/objects.py
        self.on_disk_failed: Callable[[str], None] = self.exit
        self.frame_reader: Callable[[], FrameReader] = FrameReader
        self._offload_rng = Random(seed + "/offload")

    def check_alive(self) -> None:
        if self.life.over:
            raise NodeEnded(f"{self.name} is not running any more")

    def core_wait_s(self) -> float:
        return self._simulation.core_wait_s

    def call_at(self, when: float, callback: Callable[[], None]) -> SimHandle:
        life = self.life
        if life.over:
            self.check_alive()
        loop = self.loop
        true = self.clock.true_time_of(when)
        handle = loop.post(true if true > loop.now_s else loop.now_s, (), life.context)
        handle.call = (self._due, handle, when, callback)
        return handle

    def _due(self, handle: SimHandle, when: float, callback: Callable[[], None]) -> None:
        """Run a timer's callback, or reschedule it if the node's clock was changed and has not yet reached ``when``."""
        if self.clock.boot() < when:
            self.loop.post_again(self._later(when), handle)
            return
        handle.call = ()  # or the handle would be held by itself, until the garbage collector comes by
        callback()

    def _later(self, when: float) -> float:
        """Return the true time, always after now, to retry a timer that a slowed clock or rounding made fire early."""
        return max(self.clock.true_time_of(when), math.nextafter(self.loop.now_s, math.inf))

    def soon(self, callback: Callable[[], None]) -> None:
        life = self.life
        if life.over:
            self.check_alive()
        self.loop.soon((callback,), life)

    async def sleep(self, seconds: float) -> None:
        self.check_alive()
        clock, loop = self.clock, self.loop
        when = clock.boot() + max(0.0, seconds)
        await Nap(loop, max(clock.true_time_of(when), loop.now_s))
        while clock.boot() < when:
            await Nap(loop, self._later(when))

    def spawn(self, coroutine: Coroutine[Any, Any, Any], name: str) -> asyncio.Task[Any]:
        if self.life.over:
            coroutine.close()
            raise NodeEnded(f"{self.name} is not running any more")
        # A task must not share the life's own context: it would be entered twice.
        task = self.loop.create_task(coroutine, name=name, context=self.life.context.copy())
        task.add_done_callback(self._task_done)
        return task

    def _task_done(self, task: asyncio.Task[Any]) -> None:
        if task.cancelled():
            return
        error = task.exception()
        if isinstance(error, DiskFailed):
            if not self.life.over:
                self.on_disk_failed(str(error))
        elif isinstance(error, Exception):
            self._simulation.on_escape(self.life, error)

    def send(self, peer: str, payload: bytes) -> None:
        if self.life.over:
            self.check_alive()
        if self._probes is None or not (delay_s := self._probes.message(self.name, payload)):
            self._network.send(self.name, peer, payload)
        elif delay_s != LOST:
            self.loop.call_later(delay_s, self._network.send, self.name, peer, payload, context=self.loop.harness)

    def add_peer(self, peer: str, address: str) -> None:
        """Do nothing: the simulated network routes by node name and needs no peer addresses."""

    def on_message(self, handler: MessageHandler) -> None:
        self.check_alive()
        self._network.attach(SimEndpoint(self.name, self.life, handler, partial(self._read_damaged, handler)))

    def _read_damaged(self, handler: MessageHandler, sender: str, data: bytes) -> None:
        """Read a damaged frame with the code of real nodes. Those also close the connection, and make a new one."""
        self.event("message-damaged", sender=sender)
        try:
            frames = self.frame_reader().feed(data)
        except FrameError as error:
            self.event("message-refused", sender=sender, why=str(error))
            return
        for frame in frames:
            handler(sender, frame.payload)

    async def listen(self, port: int, factory: Callable[[], asyncio.Protocol]) -> ListeningSocket:
        self.check_alive()
        return self._streams.listen(self.name, self.life, port, factory)

    async def offload(self, function: Callable[..., T], *args: Any) -> T:
        """Run a blocking function at one instant within its simulated duration; a crash can precede or follow it."""
        self.check_alive()
        disk = self._disk
        delay_s = self._probes.disk_work(self.name, function) if self._probes is not None else 0.0
        # On true time: what hardware does knows nothing of a node's clocks.
        await self.loop.after(self._offload_rng.random() * disk.profile.call_s + delay_s / 2)
        before = self._memory.syncs
        result = function(*args)
        await self.loop.after(disk.charge(self._memory.syncs - before) + delay_s / 2)
        return result

    def event(self, event: str, **fields: Any) -> None:
        self.check_alive()
        self._simulation.record(self.name, self.now(), self.wall(), event, fields)
        self.probe("event:" + event)

    def probe(self, name: str, subject: object = None) -> None:
        if self._probes is not None:
            self._probes.hit(self.name, name, subject)

    def exit(self, reason: str) -> NoReturn:
        self.check_alive()
        self.event("exit", reason=reason)
        self._simulation.node_exited(self.name, self.life, reason)
        raise NodeEnded(reason)

    def restart(self, reason: str) -> NoReturn:
        self.check_alive()
        self.event("restart", reason=reason)
        self._simulation.node_restarts(self.name, self.life)
        raise NodeEnded(reason)
