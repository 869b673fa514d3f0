"""Aligns a node's periodic tasks so that they share wake-ups.

A node that is asked nothing costs what its wake-ups cost. So whatever is done every so many seconds, and need not be
done at one moment rather than another, is done at whole multiples of its interval on the boot clock: what has the same
interval then takes one wake-up together, and what has a multiple of it none of its own.
"""

from __future__ import annotations

from cluster.world import World


def next_turn(now: float, interval_s: float) -> float:
    """Return the time of a periodic task's next tick: the multiple of the interval nearest to one interval from
    ``now``. Ticks stay an interval apart even if one began slightly late or, through rounding, early."""
    return (round(now / interval_s) + 1) * interval_s


async def until_next_turn(world: World, interval_s: float) -> None:
    """Sleep until the next aligned tick: 0.5 to 1.5 intervals, or one interval if called right after a tick."""
    now = world.now()
    await world.sleep(next_turn(now, interval_s) - now)
