"""A node's only interface to clocks, randomness, the network and disks, whether real or simulated.

A driver in ``cluster/node`` never imports ``time``, ``random``, ``socket`` or ``os``: it is handed a :class:`World`.
In containers that is :mod:`cluster.real.world`; in the simulator it is ``cluster.sim.world``, where time is
virtual, the network loses and reorders, and disks forget what was not synced. A driver that keeps to this module runs
unchanged in both, which is what makes the simulator honest.

asyncio itself may be used by drivers (futures, events, locks, tasks through :meth:`World.spawn`): the simulator runs
an event loop of its own on virtual time. ``asyncio.wait``, ``as_completed`` and ``TaskGroup`` are banned (they
iterate over sets), and so is ``loop.time()``: deadlines go through the World, whose clocks can be skewed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, NamedTuple, Protocol, TypeVar

T = TypeVar("T")

MessageHandler = Callable[[str, bytes], None]
"""``handler(sender_node_name, payload)``; called on the event loop; must not raise for any payload."""


class DiskFailed(Exception):
    """A write or an fsync failed. What it was meant to make durable must be taken as lost; it is never retried. The
    text says what failed, and why."""


class LogFile(Protocol):
    """An append-only file with an explicit durability point. All offsets and sizes in bytes.

    Whoever opens a file that its writer has not closed may find zeros behind what was appended.
    """

    name: str

    @property
    def size(self) -> int:
        """Bytes written so far, durable or not."""
        ...

    def append(self, data: bytes, zeros: int = 0) -> None:
        """Hand bytes, and so many zeros after them, to the operating system. Not durable before :meth:`sync`. Raises
        :class:`DiskFailed`."""
        ...

    async def sync(self) -> None:
        """Return once everything appended before the call is durable. Raises :class:`DiskFailed`; never retried."""
        ...

    def read(self, offset: int, length: int) -> bytes:
        """Read a range of the log file as it is on the disk; shorter at the end of the file."""
        ...

    def read_all(self) -> bytes:
        """The whole file as it is on the disk; used in recovery, and where damage was found."""
        ...

    def truncate(self, size: int) -> None:
        """Cut to ``size`` bytes, durably; used in recovery only, to discard a torn tail."""
        ...

    def drop_cache(self) -> None:
        """Make the next reads come from the disk. Best effort: pages still dirty stay."""
        ...

    def close(self) -> None: ...


class Space(NamedTuple):
    """The free and total bytes of a file system."""

    free: int
    size: int


class LogDirectory(Protocol):
    """A flat directory of log files; creation and removal are durable on return (the directory is synced)."""

    def space(self) -> Space:
        """The free and total space of the log directory's file system. Raises :class:`DiskFailed`."""
        ...

    def prove(self) -> Space:
        """Test the disk by writing, syncing, reading back and removing a file, and return its :meth:`space`. Blocks.
        Raises :class:`DiskFailed` if any step fails."""
        ...

    def list(self) -> list[str]:
        """File names, sorted."""
        ...

    def create(self, name: str) -> LogFile: ...

    def open(self, name: str) -> LogFile: ...

    def remove(self, name: str) -> None: ...

    def write_small(self, name: str, data: bytes) -> None:
        """Replace a small file atomically and durably (write aside, sync, rename, sync the directory)."""
        ...

    def read_small(self, name: str) -> bytes | None:
        """The file's bytes, or None where it does not exist. Raises :class:`DiskFailed` on a failing disk."""
        ...


class PageFile(Protocol):
    """A random-access file for the storage engine; synchronous, so used only inside :meth:`World.offload`."""

    def read(self, offset: int, length: int) -> bytes:
        """Up to ``length`` bytes; shorter at the end of the file."""
        ...

    def write(self, offset: int, data: bytes) -> None: ...

    def truncate(self, size: int) -> None: ...

    def sync(self) -> None: ...

    def size(self) -> int: ...

    def drop_cache(self, offset: int = 0, length: int = 0) -> None:
        """Make the next reads of a range (0: to the end) come from the disk. Best effort: pages still dirty stay."""
        ...

    def close(self) -> None: ...


class PageFiles(Protocol):
    """A flat directory of page files. Creating, removing and renaming a file are atomic and durable."""

    def open(self, name: str, *, create: bool) -> PageFile: ...

    def exists(self, name: str) -> bool: ...

    def remove(self, name: str) -> None: ...

    def rename(self, name: str, to: str) -> None:
        """Rename a file, atomically replacing any file that has the new name."""
        ...

    def list(self) -> list[str]: ...


class ObjectFailed(Exception):
    """The object store did not answer, or refused. A put may have happened all the same."""


class ObjectStoreFull(ObjectFailed):
    """The object store refused a put for lack of room. It still serves reads and removals."""


class ObjectStore(Protocol):
    """A flat store of immutable objects, as S3 is. Names are like paths; every call raises :class:`ObjectFailed`."""

    async def put(self, name: str, data: bytes) -> None:
        """Store or replace an object durably; returns only once the store has proved that it holds these bytes."""
        ...

    async def get(self, name: str) -> bytes | None:
        """The object's bytes, or None where there is no such object."""
        ...

    async def remove(self, name: str) -> None:
        """Remove an object; one that is not there is no error."""
        ...

    async def list(self, prefix: str) -> list[str]:
        """Names of all objects below ``prefix`` (a whole number of path segments), sorted."""
        ...


class StoredObject(NamedTuple):
    """An entry in an object store's listing: key, size and time of upload."""

    key: str
    bytes: int
    at_s: float
    """When it was put, in seconds since the epoch."""


class ObjectFiles(Protocol):
    """The objects that the region's object store keeps on its own disk; synchronous, so used only inside
    :meth:`World.offload`, by several threads at once. Every call raises :class:`DiskFailed` where the disk does not do
    what it is asked; what was there before is there still."""

    def put(self, key: str, data: bytes, *, create: bool = False) -> bool:
        """Store an object durably and atomically: even after a crash, a key holds the complete data of one put. With
        ``create``, return False instead of replacing an existing object. Raises ValueError for a key that is not a path
        of plain names, or that conflicts with another (``a`` and ``a/b``)."""
        ...

    def get(self, key: str) -> tuple[bytes, float] | None:
        """The object's bytes and when it was put, or None where there is no such object."""
        ...

    def remove(self, key: str) -> None:
        """Remove an object durably; a missing key is not an error."""
        ...

    def list(self, prefix: str, after: str = "", *, continued: bool = False) -> Iterator[StoredObject]:
        """Lazily, in key order, the objects whose keys begin with ``prefix`` and are greater than ``after``.
        A listing that is ``continued`` may miss what was put since its first page."""
        ...


class Handle(Protocol):
    """A scheduled call."""

    def cancel(self) -> None: ...


class Rng(Protocol):
    """The part of ``random.Random`` that drivers may use."""

    def random(self) -> float: ...

    def uniform(self, a: float, b: float) -> float: ...

    def getrandbits(self, k: int) -> int: ...

    def randrange(self, start: int, stop: int) -> int: ...


class ListeningSocket(Protocol):
    """A listening socket."""

    def close(self) -> None: ...


class World(Protocol):
    """Everything a node may touch besides its own memory."""

    rng: Rng
    log: LogDirectory
    pages: PageFiles
    objects: ObjectStore | None
    """The region's object store, where this node was told of one."""
    object_files: ObjectFiles | None
    """What the region's object store keeps itself; None on any other node."""
    tick_offset_s: float
    """Shifts the node's periodic work (:mod:`cluster.node.pace`)."""
    on_disk_failed: Callable[[str], None]
    """Told why, whenever a task of this node ended by :class:`DiskFailed`. Until a node sets it, it is :meth:`exit`."""

    def now(self) -> float:
        """Seconds on the boot clock (never steps, counts suspend; may drift). Leases and deadlines use this one."""
        ...

    def wall(self) -> float:
        """Seconds since the epoch; may step. Timestamps that people see use this one."""
        ...

    def core_wait_s(self) -> float:
        """The node's recent mean wait for a CPU core each time it had work; 0.0 if unknown."""
        ...

    def call_at(self, when: float, callback: Callable[[], None]) -> Handle:
        """Run ``callback`` when :meth:`now` reaches ``when``."""
        ...

    def soon(self, callback: Callable[[], None]) -> None:
        """Run ``callback`` once what the event loop has in hand is done: after the messages that came together."""
        ...

    async def sleep(self, seconds: float) -> None: ...

    def spawn(self, coroutine: Coroutine[Any, Any, Any], name: str) -> asyncio.Task[Any]:
        """Start a task owned by this node. An uncaught exception is a bug and terminates the node, except for
        :class:`DiskFailed`, which ends the task and calls :attr:`on_disk_failed`."""
        ...

    def send(self, peer: str, payload: bytes) -> None:
        """Send a message to a node by name; never blocks. It may be lost, reordered or duplicated, but it reaches at
        most one incarnation of the node: duplicate requests are recognised in memory only."""
        ...

    def add_peer(self, peer: str, address: str) -> None:
        """Exchange messages with a node that was added to the cluster after this one started."""
        ...

    def on_message(self, handler: MessageHandler) -> None:
        """Set the one handler for messages from peers."""
        ...

    async def listen(self, port: int, factory: Callable[[], asyncio.Protocol]) -> ListeningSocket:
        """Accept byte streams (HTTP) on the node's own address."""
        ...

    async def offload(self, function: Callable[..., T], *args: Any) -> T:
        """Run a synchronous, disk-bound function off the event loop (in the simulator inline, its time charged)."""
        ...

    def event(self, event: str, **fields: Any) -> None:
        """Append to the node's event record (outside its data volume): elections, recoveries, what a report shows."""
        ...

    def probe(self, name: str, subject: object = None) -> None:
        """Mark a protocol step, at which the simulator may inject a fault or check an invariant of ``subject``
        (:mod:`cluster.sim.probes`). Real nodes do nothing."""
        ...

    def exit(self, reason: str) -> None:
        """End the node at once, without cleaning up: what it had not synced is as after a crash."""
        ...

    def restart(self, reason: str) -> None:
        """Terminate the node as :meth:`exit` does, and restart it at once with only the state on its disk."""
        ...
