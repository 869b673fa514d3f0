"""The time of a group: the median of its members' wall clocks, so that one wrong clock dates no entry. Pure.

Heartbeats carry the sender's wall clock. A node keeps each reading as its distance from the own boot clock, which never
steps. The clock was read after the heartbeat that it answers was sent, and before it arrived, which gives an interval
(Cristian, 1989). Within it the point nearest to the own clock counts, so a slow network does not make time late.
A member that falls silent keeps its last reading: it still decides between two others that disagree.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from math import inf

READINGS_KEPT = 4


class WallClocks:
    """One node's estimates of its peers' wall clocks, used with its own to compute a median time."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._readings: dict[str, deque[tuple[float, float]]] = {}
        self.version = 0
        """Rises with every reading; 0 while there is none."""

    def heard(self, peer: str, wall: float, asked: float, now: float) -> None:
        """Record a peer's wall clock reading, taken between boot-clock times ``asked`` (0: unknown) and ``now``."""
        readings = self._readings.get(peer)
        if readings is None:
            readings = self._readings[peer] = deque(maxlen=READINGS_KEPT)
        readings.append((wall - now, wall - asked if 0 < asked <= now else inf))
        self.version += 1

    def all_set(self, step: float) -> None:
        """Shift all peers' wall clock readings by ``step``, as when the process that hosts all nodes was paused."""
        for peer, readings in self._readings.items():
            self._readings[peer] = deque(((low + step, high + step) for low, high in readings), READINGS_KEPT)
            self.version += 1

    def median(self, members: Sequence[str], own: float, logged: float = -inf) -> float:
        """The median offset of these nodes' wall clocks from the boot clock. ``own`` is this node's offset, and
        ``logged`` that of a clock which shows the time of the group's last entry."""
        peers = [node for node in members if node != self._node and node in self._readings]
        known = sorted([own, *(_nearest(self._readings[node], own) for node in peers)])
        low, high = known[(len(known) - 1) // 2], known[len(known) // 2]
        if low == high:
            return low
        # Two in the middle: the other nodes break the tie, or else the log does.
        everybody = sorted([own, *(_nearest(readings, own) for readings in self._readings.values())])
        earlier, later = everybody[(len(everybody) - 1) // 2], everybody[len(everybody) // 2]
        return min(max(later if logged > (earlier + later) / 2 else earlier, low), high)


def _nearest(readings: deque[tuple[float, float]], own: float) -> float:
    low, high = -inf, inf
    for least, most in reversed(readings):
        if least > high or most < low:
            break  # the clock was set since
        low, high = max(low, least), min(high, most)
    return low if high == inf else min(max(own, low), high)
