"""The kernel's batch scheduling class, for as long as messages queue up for a node.

A process that is woken usually takes the core from the one that woke it. Where nodes share few cores, each then handles
one message at a time with cold caches. One of the batch class waits for its turn, and finds several. A lone request
gains nothing by that, and on a busy machine it would wait at every hop, so the class ends with the backlog.
"""

from __future__ import annotations

import contextlib
import os

from cluster.world import World

CALM_S = 0.2
"""A node that has seen no backlog for so long is scheduled as usual again."""


class BatchScheduling:
    """Switches the event loop's thread to ``SCHED_BATCH`` while the node has a message backlog."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._until: float | None = None

    def backlog(self) -> None:
        """Start or extend batch scheduling, because several messages were waiting at once."""
        calm = self._until is None
        self._until = self._world.now() + CALM_S
        if calm:
            _change(os.SCHED_OTHER, os.SCHED_BATCH)
            self._look()

    def _look(self) -> None:
        if self._until is not None and self._world.now() < self._until:
            self._world.call_at(self._until, self._look)
        else:
            self._until = None
            _change(os.SCHED_BATCH, os.SCHED_OTHER)


def _change(before: int, after: int) -> None:
    """Change the thread's scheduling class only if it is ``before``: any other was chosen. A sandbox may refuse."""
    with contextlib.suppress(OSError):
        if os.sched_getscheduler(0) == before:
            os.sched_setscheduler(0, after, os.sched_param(0))
