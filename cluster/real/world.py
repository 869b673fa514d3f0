"""The World of a node that runs as a process: TCP, the kernel's clocks, files on a volume of its own.

Everything that can end a node early ends it the same way: an event with the reason, then the process is gone without
cleaning up. What has to survive that is on the disk already, or was never promised to anyone.
"""

from __future__ import annotations

import asyncio
import math
import os
import random
import sys
import time
import traceback
from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path
from typing import Any, Final, NoReturn, TypeVar

import msgspec

from cluster.node.config import NodeConfig
from cluster.real.core_wait import CoreWait
from cluster.real.fdatasync import KernelSync
from cluster.real.network import PeerNetwork, PeerOptions
from cluster.real.threads import OffloadThreads
from cluster.real.wall_clock import WallClock
from cluster.store.files import RealLogDirectory, RealPageFiles
from cluster.wire.frames import PeerIdentity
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

T = TypeVar("T")

PEER_PORT: Final = 7000
OBJECT_STORE: Final = "archive"
"""The role of the node that is the object store, instead of having one."""
OFFLOAD_THREADS: Final = 4
GOLDEN_RATIO: Final = (1 + math.sqrt(5)) / 2
"""The fractional parts of its multiples are evenly spread, however many are taken."""
STRAY_ERRORS_MAX: Final = 100
"""Recorded in one life; the first tell the story, and a record must not fill a disk."""
EXIT_STATUS: Final = 70
"""Of a process that ended itself (EX_SOFTWARE): a bug, a failed disk, a refusal to go on."""

_to_json = msgspec.json.Encoder(enc_hook=str).encode


class EventFile:
    """A node's event log in JSON Lines. Each line is a single write, so a killed node leaves no partial line."""

    def __init__(self, path: str, node: str) -> None:
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        self._descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o644)
        self._node = node

    def append(self, boot_s: float, wall_s: float, event: str, fields: dict[str, Any]) -> None:
        line = _to_json({"boot": boot_s, "wall": wall_s, "node": self._node, "event": event} | fields)
        try:
            os.write(self._descriptor, line + b"\n")
        except OSError as error:
            # The record lies outside the data volume: without it the node still serves, and says so where it can.
            print(f"event {event!r} could not be recorded: {error}", file=sys.stderr, flush=True)


class RealHandle:
    """A timer on the boot clock. Rearms itself if the event loop, which has its own millisecond clock, fires early."""

    __slots__ = ("_callback", "_timer", "_when", "_world")

    def __init__(self, world: RealWorld, when: float, callback: Callable[[], None]) -> None:
        self._world = world
        self._when = when
        self._callback: Callable[[], None] | None = callback
        self._timer = self._arm()

    def _arm(self) -> asyncio.TimerHandle:
        world = self._world
        delay = max(0.0, self._when - world.now())
        # Loops count whole milliseconds from the last time they looked, which may be one ago: a call that comes early
        # has to be made again.
        return world.loop.call_later((math.ceil(delay * 1000) + 1) / 1000 if delay else 0.0, self._fire)

    def _fire(self) -> None:
        callback = self._callback
        if callback is None:
            return
        if self._world.now() < self._when:
            self._timer = self._arm()
            return
        self._callback = None
        self._world.guarded(callback)

    def cancel(self) -> None:
        self._callback = None
        self._timer.cancel()


class RealWorld:
    """Implements :class:`cluster.world.World`. Make it on the running event loop, then ``await start()``."""

    def __init__(self, config: NodeConfig, *, options: PeerOptions | None = None, port: int = PEER_PORT) -> None:
        self.config = config
        self.loop = asyncio.get_running_loop()
        self.rng: Rng = random.Random(os.urandom(16))
        self.wall_clock = WallClock(config.events)
        # No methods of ours stand before these: a request asks for the time half a dozen times.
        self.now: Callable[[], float] = partial(time.clock_gettime, time.CLOCK_BOOTTIME)
        self.wall: Callable[[], float] = self.wall_clock.now
        self.tick_offset_s = sum(peer.name < config.name for peer in config.peers) * GOLDEN_RATIO % 1.0
        self._core_wait = CoreWait()
        self._port = port
        self.on_disk_failed: Callable[[str], None] = self.exit
        self._tasks: dict[asyncio.Task[Any], None] = {}
        self._stray_errors = 0
        self.loop.set_exception_handler(self._on_stray_error)
        self._events = EventFile(config.events, config.name)
        self._threads = OffloadThreads(self.loop, OFFLOAD_THREADS)
        data = Path(config.data)
        self._kernel_sync = KernelSync.open(self.loop)
        begin_sync = self._kernel_sync.begin if self._kernel_sync is not None else None
        self.log: LogDirectory = RealLogDirectory(data / "log", self.offload, begin_sync)
        self.pages: PageFiles = RealPageFiles(data / "pages")
        self.objects: ObjectStore | None = _objects_of(config)
        self.object_files: ObjectFiles | None = _object_files_of(config)
        # Only to tell a node's lives apart in a record; the incarnation that leases count on is on the disk.
        incarnation = time.time_ns()
        self._latencies = config.latencies()
        self._network = PeerNetwork(
            PeerIdentity(config.cluster, config.name, incarnation),
            bytes.fromhex(config.key),
            {peer.name: (peer.address, port) for peer in config.peers},
            self.rng.random,
            options,
        )
        self.send: Callable[[str, bytes], None] = self._send_far if self._latencies else self._network.send

    async def start(self) -> int:
        """Open the peer port; returns its number. Set the message handler first, so that no message is lost."""
        return await self._network.start(self.config.listen, self._port)

    def stop(self) -> None:
        """Close the node's ports and connections and cancel its tasks; for a clean shutdown, and for tests."""
        self._network.stop()
        for task in list(self._tasks):
            task.cancel()
        self._threads.stop()
        self._core_wait.close()
        if self._kernel_sync is not None:
            self._kernel_sync.close()
            self._kernel_sync = None

    def core_wait_s(self) -> float:
        return self._core_wait.mean_s(self.now())

    def call_at(self, when: float, callback: Callable[[], None]) -> RealHandle:
        return RealHandle(self, when, callback)

    def soon(self, callback: Callable[[], None]) -> None:
        self.loop.call_soon(self.guarded, callback)

    async def sleep(self, seconds: float) -> None:
        future: asyncio.Future[None] = self.loop.create_future()
        handle = self.call_at(self.now() + seconds, partial(_wake, future))
        try:
            await future
        finally:
            handle.cancel()

    def spawn(self, coroutine: Coroutine[Any, Any, Any], name: str) -> asyncio.Task[Any]:
        task = self.loop.create_task(coroutine, name=name)
        self._tasks[task] = None
        task.add_done_callback(self._task_done)
        return task

    def _task_done(self, task: asyncio.Task[Any]) -> None:
        self._tasks.pop(task, None)
        if task.cancelled():
            return
        error = task.exception()
        if isinstance(error, DiskFailed):
            self.on_disk_failed(str(error))
        elif error is not None:
            self._crash(error, f"task {task.get_name()}")

    def _send_far(self, peer: str, payload: bytes) -> None:
        if peer in self._latencies:  # the regions share one machine, and not every kernel can delay packets
            self.loop.call_later(self._latencies[peer], self._network.send, peer, payload)
        else:
            self._network.send(peer, payload)

    def add_peer(self, peer: str, address: str) -> None:
        self._network.add_peer(peer, address, self._port)

    def on_message(self, handler: MessageHandler) -> None:
        def guard(sender: str, payload: bytes) -> None:
            try:
                handler(sender, payload)
            except Exception as error:
                self._crash(error, f"message from {sender}")

        self._network.set_handler(guard)

    def on_backlog(self, handler: Callable[[], None]) -> None:
        """Have ``handler`` called whenever several messages of a peer were waiting at once."""
        self._network.on_backlog = handler

    async def listen(self, port: int, factory: Callable[[], asyncio.Protocol]) -> ListeningSocket:
        return await self.loop.create_server(factory, self.config.listen, port, backlog=1024)

    async def offload(self, function: Callable[..., T], *args: Any) -> T:
        result: T = await self._threads.run(function, args)
        return result

    def event(self, event: str, **fields: Any) -> None:
        self._events.append(self.now(), self.wall(), event, fields)

    def probe(self, name: str, subject: object = None) -> None:
        """Do nothing: only the simulator observes probes."""

    def guarded(self, callback: Callable[[], None]) -> None:
        """Run a driver's callback; an exception that escapes it is a bug and ends the node."""
        try:
            callback()
        except Exception as error:
            self._crash(error, "timer")

    def _on_stray_error(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Log an unhandled error of a protocol or an unawaited future. It costs one connection, and is not fatal."""
        self._stray_errors += 1
        if self._stray_errors > STRAY_ERRORS_MAX:
            return
        error = context.get("exception")
        trace = "".join(traceback.format_exception(error)) if isinstance(error, BaseException) else ""
        print(f"{context.get('message')}\n{trace}", file=sys.stderr, flush=True)
        self.event("stray-error", message=str(context.get("message")), trace=trace)

    def _crash(self, error: BaseException, where: str) -> NoReturn:
        trace = "".join(traceback.format_exception(error))
        print(trace, file=sys.stderr, flush=True)
        self.event("crash", where=where, error=f"{type(error).__name__}: {error}", trace=trace)
        self._end()

    def exit(self, reason: str) -> NoReturn:
        self.event("exit", reason=reason)
        print(f"exit: {reason}", file=sys.stderr, flush=True)
        self._end()

    def restart(self, reason: str) -> NoReturn:
        """Restart the node by ``exec`` of the same program and arguments, so that its parent still sees the same
        process. The kernel closes all files and connections, and ends all threads."""
        self.event("restart", reason=reason)
        print(f"restart: {reason}", file=sys.stderr, flush=True)
        sys.stdout.flush()
        try:
            os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])
        except OSError as error:
            self.exit(f"the node cannot begin anew: {error}")

    def _end(self) -> NoReturn:
        sys.stdout.flush()
        # Threads that are in the middle of a write are of no account: a crash would not have waited for them either.
        os._exit(EXIT_STATUS)


def _objects_of(config: NodeConfig) -> ObjectStore | None:
    if config.archive is None or config.role == OBJECT_STORE:
        return None
    from cluster.store.objects import Objects  # 16 MB of code that most nodes never need

    where = config.archive
    region = where.region or config.region
    return Objects(where.url, where.access_key, where.secret_key, region, token=where.token, proxy=where.proxy)


def _object_files_of(config: NodeConfig) -> ObjectFiles | None:
    if config.role != OBJECT_STORE:
        return None
    from cluster.store.object_files import DiskObjects

    return DiskObjects(Path(config.data))


def _wake(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)
