"""Aligns a node's periodic tasks so that they share wake-ups.

A node that is asked nothing costs what its wake-ups cost. So whatever is done every so many seconds, and need not be
done at one moment rather than another, is done at whole multiples of its interval on the boot clock: what has the same
interval then takes one wake-up together, and what has a multiple of it none of its own. Nodes on one machine share
that clock, so each has its own offset: if all ticked at once, they would stall the requests of that moment.
"""

from __future__ import annotations

from cluster.world import World


def next_turn(world: World, interval_s: float) -> float:
    """Return the time of a periodic task's next tick: the one nearest to one interval from now. Ticks stay an interval
    apart even if one began slightly late or, through rounding, early."""
    return (round((world.now() - world.tick_offset_s) / interval_s) + 1) * interval_s + world.tick_offset_s


async def until_next_turn(world: World, interval_s: float) -> None:
    """Sleep until the next aligned tick: 0.5 to 1.5 intervals, or one interval if called right after a tick."""
    await world.sleep(next_turn(world, interval_s) - world.now())
