"""Runs a simulation in real time, and polls real sockets while it waits for the next event.

Simulated time follows the real one. Where the machine is too busy, or sleeps, the cluster does not see the time that it
could not use: no node takes another for dead because a laptop's lid was closed. Wall clocks are set right again.
"""

from __future__ import annotations

import selectors
import socket
import time
from collections.abc import Callable
from typing import Final

from cluster.sim.loop import SimLoop

AHEAD_S: Final = 0.001
"""Selectors wait whole milliseconds: what is due sooner is not waited for."""
BEHIND_S: Final = 0.05
"""What a simulation is behind by more than this is time that it never had."""
LOOK_S: Final = 0.001
"""Between looks at the sockets while there is always something to do."""

Watch = Callable[[int], None]
"""``watch(events)``: a socket can be read or written, as :mod:`selectors` says."""


class RealPace:
    """Real-time pacing for :attr:`cluster.sim.loop.SimLoop.pace`. Calls ``on_lost(seconds)`` when it skips time."""

    def __init__(
        self, loop: SimLoop, on_lost: Callable[[float], None], clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._loop = loop
        self._on_lost = on_lost
        self._clock = clock
        self._zero = clock() - loop.now_s
        self._selector = selectors.DefaultSelector()
        self._looked = -1.0
        self.lost_s = 0.0
        """Seconds skipped so far."""

    def begin(self) -> None:
        """Start pacing the simulation by the real clock, disregarding the time that has passed so far."""
        self._zero = self._clock() - self._loop.now_s
        self._loop.pace = self.reached

    def reached(self, when: float) -> bool:
        """Wait until simulated time ``when``. If a socket is ready first, schedule its callback and return False."""
        real = self._clock() - self._zero
        ahead = when - real
        if ahead < AHEAD_S:
            if ahead < -BEHIND_S:
                self._lose(-ahead)
            elif real - self._looked < LOOK_S:
                return True
            ahead = 0.0
        found = self._selector.select(None if ahead == float("inf") else ahead)
        self._looked = real = self._clock() - self._zero
        if not found:
            return real > when - AHEAD_S
        loop = self._loop
        loop.now_s = max(loop.now_s, min(real, when))
        for key, events in found:
            loop.call_soon(key.data, events, context=loop.harness)
        return False

    def _lose(self, seconds: float) -> None:
        self._zero += seconds
        self.lost_s += seconds
        self._on_lost(seconds)

    def watch(self, sock: socket.socket, events: int, told: Watch) -> None:
        """Register a callback for when the socket is readable or writable, replacing any earlier one."""
        if sock in self._selector.get_map():
            self._selector.modify(sock, events, told)
        else:
            self._selector.register(sock, events, told)

    def forget(self, sock: socket.socket) -> None:
        """Stop polling a socket. Call this before closing it."""
        if sock in self._selector.get_map():
            self._selector.unregister(sock)

    def close(self) -> None:
        """Close every socket that is watched. May be called again."""
        for key in list((self._selector.get_map() or {}).values()):
            if isinstance(key.fileobj, socket.socket):
                key.fileobj.close()
        self._selector.close()
