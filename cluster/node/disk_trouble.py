"""Handling of a failing or full disk: the node transfers leadership, restarts, and rejoins once the disk works.

After a failed write or fsync nobody knows what is on the disk. The kernel may have dropped the pages it could not write
and call them clean, so that a second fsync succeeds and proves nothing. Recovery does know: it reads the log from the
disk, past the cache, and states what it found in a new file before the node says anything. So the node begins a new
life, by a restart of its process, instead of closing and reopening everything within the old one. A restart leaves
nothing behind that could still believe in what was lost, and there is no second way of recovering to be proved right:
every power cut tests this one.

1. Leaders hand over, as at a clean stop, so that nobody waits for a lease. That needs no disk: what a dead log is given
   is never durable, and no vote leaves a node before it is.
2. The new life asks the disk for a proof before it reads anything. While there is none it answers nothing but
   ``status``. To its peers it is a node that is off.
3. Once the disk works, the node begins anew, and recovers.

A disk that something else fills up is noticed while there is some room left (:mod:`cluster.core.capacity.room`), which
is what recovery needs to state everything once more. A node that waits for room deletes its retired log if that helps.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from cluster.core.capacity.room import TO_RETURN, TO_RUN
from cluster.core.paxos import causes
from cluster.node import calls
from cluster.node.rpc import Rpc
from cluster.store.clean_up import make_room
from cluster.world import DiskFailed, World

LOOK_S = 1.0
"""Between proofs that are asked of a disk in trouble."""
HAND_OVER_MAX_S = 1.5
"""After this a node begins anew although it has not stopped in order: its disk may never answer."""


def disk_usage(world: World) -> dict[str, int]:
    """The free space and size of a node's disk, for its ``status``; zeros if the disk cannot be examined."""
    try:
        free, size = world.log.space()
    except DiskFailed:
        free = size = 0
    return {"disk_free_bytes": free, "disk_bytes": size}


class DiskTrouble:
    """Monitors one node's disk. ``what`` describes the current problem, and is empty while the disk is healthy."""

    def __init__(self, world: World, rpc: Rpc, stop: Callable[[str], Awaitable[None]]) -> None:
        """``stop(reason)`` is the callback that transfers leadership of the node's replication groups."""
        self.what = ""
        self.serving = False
        """Whether the node has something to hand over."""
        self._world = world
        self._rpc = rpc
        self._stop = stop
        world.on_disk_failed = self.step_aside

    def status(self) -> dict[str, Any]:
        """Return the disk's current problem, free space and size, for the node's ``status``."""
        return {"disk_trouble": self.what, **disk_usage(self._world)}

    async def wait_until_sound(self) -> None:
        """Return at once if the disk works. Otherwise wait until it does, then restart the node."""
        self._notice(self._ask(TO_RUN))
        if not self.what:
            return
        self._rpc.only(calls.STATUS)
        while what := await self._world.offload(self._ask, TO_RETURN):
            self._notice(what)
            await self._world.sleep(LOOK_S)
        self._world.restart("the disk works again")

    def step_aside(self, what: str) -> None:
        """React to a disk failure: transfer leadership of this node's groups, then restart the node."""
        if self.what:
            return  # already on its way
        self._notice(what)
        self._world.spawn(self._begin_anew(), "step-aside")

    async def _begin_anew(self) -> None:
        world, why = self._world, f"the disk is in trouble: {self.what}"
        world.call_at(world.now() + HAND_OVER_MAX_S, lambda: world.restart(why))
        if self.serving:
            with suppress(DiskFailed):  # it cannot close its log
                await self._stop(causes.DISK)
        else:
            self._rpc.only(calls.STATUS)
            await world.sleep(LOOK_S)  # a proof was given, but recovery asked for more
        world.restart(why)

    def _ask(self, share: float) -> str:
        """Probe the disk and describe its failure, or the lack of that share of free space; empty if it is healthy."""
        try:
            use = make_room(self._world.log, self._world.pages)
            self._world.log.prove()
        except DiskFailed as error:
            return str(error)
        return "" if use.has_free(share) or use.can_return else use.lack(share)

    def _notice(self, what: str) -> None:
        if what and what != self.what:
            self.what = what
            self._world.event("disk-trouble", what=what)
