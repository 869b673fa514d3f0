"""How long a leader lets writes gather after it has proposed an entry, where cores are scarce.

An entry costs three syncs and a dozen wake-ups, whether it holds one write or ten. On a machine that cannot keep up,
a write waits for a core at each of them, and meets too few others anywhere. If it waits for as long in one place,
before the log, entries grow and the queues for the cores shrink: more is written, and sooner. With cores to spare
nobody waits for one, so nothing lingers; nor does a writer who is alone.
"""

from __future__ import annotations

from typing import Final

CORE_WAITS: Final = 20
"""An entry follows the one before after so many waits for a core: about as many as a write meets on its way."""
LINGER_S_MIN: Final = 0.002
"""Timers are no finer."""
LINGER_S_MAX: Final = 0.04


def linger_s(core_wait_s: float) -> float:
    """Seconds to batch writes before the next log entry, given :meth:`cluster.world.World.core_wait_s`; may be 0."""
    seconds = CORE_WAITS * core_wait_s
    return min(seconds, LINGER_S_MAX) if seconds >= LINGER_S_MIN else 0.0
