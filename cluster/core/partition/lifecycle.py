"""The life cycle of a storage replica: one state decides which requests it may serve.

::

    EMPTY ---------+           +-- TRANSFERRING
                   +-> ACTIVE <+
    UNINITIALISED -+     |     +-- SPLITTING
                         v             |
                       SPLIT <---------+

``REBUILDING`` interrupts any of these, and ``CLOSED`` ends them. The log goes on during a rebuild, so the replica may
return to a later state than the one it left. Leadership is separate: a replica votes and may lead until it is closed.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import Final, Literal

from cluster.core.splits.lineage import Split


class ReplicaState(Enum):
    EMPTY = auto()
    """A learner that has received neither log nor a snapshot."""
    UNINITIALISED = auto()
    """A child of a split that has not applied its first entry."""
    ACTIVE = auto()
    """The only state in which a leader serves writes and strong reads."""
    TRANSFERRING = auto()
    """A leader that lets its writes commit before it transfers leadership."""
    SPLITTING = auto()
    """A leader that lets its writes commit before a split, or awaits the outcome of that entry."""
    SPLIT = auto()
    """Its log has ended, and its children serve its keys."""
    REBUILDING = auto()
    """Its B-tree is unreadable or incomplete."""
    CLOSED = auto()


Pause = Literal[ReplicaState.TRANSFERRING, ReplicaState.SPLITTING]
READABLE: Final = (ReplicaState.ACTIVE, ReplicaState.TRANSFERRING, ReplicaState.SPLITTING, ReplicaState.SPLIT)
"""The rows are a valid, if stale, state of the partition."""
INACTIVE: Final = (ReplicaState.UNINITIALISED, ReplicaState.SPLITTING, ReplicaState.SPLIT)
"""Another group may own the keys."""


class Lifecycle:
    """A replica's state and its transitions. Only the methods change the attributes."""

    __slots__ = ("birth", "damage", "phase", "split", "state")

    def __init__(self, *, child: bool, empty: bool) -> None:
        self.state = ReplicaState.UNINITIALISED if child else ReplicaState.EMPTY if empty else ReplicaState.ACTIVE
        self.phase = self.state
        """The state, disregarding ``REBUILDING`` and ``CLOSED``."""
        self.damage = ""
        """Why the B-tree cannot be read."""
        self.birth: Split | None = None
        self.split: Split | None = None
        """The splits with which the group began and ended."""

    def filled(self) -> None:
        """The replica has applied log or installed a snapshot."""
        if self.phase is ReplicaState.EMPTY:
            self._enter(ReplicaState.ACTIVE)

    def initialised(self, birth: Split) -> None:
        if self.phase is ReplicaState.UNINITIALISED:
            self._enter(ReplicaState.ACTIVE)
        self.birth = self.birth or birth

    def ended(self, split: Split) -> None:
        self.split = split
        self._enter(ReplicaState.SPLIT)

    def pause(self, pause: Pause) -> None:
        assert self.phase is ReplicaState.ACTIVE, f"{pause.name} cannot follow {self.phase.name}"
        self._enter(pause)

    def resume(self, pause: Pause) -> None:
        """End a pause, unless a split has ended the group meanwhile."""
        if self.phase is pause:
            self._enter(ReplicaState.ACTIVE)

    def damaged(self, why: str) -> None:
        self.damage = why or "damaged"
        self._enter(self.phase)

    def repaired(self) -> None:
        self.damage = ""
        self._enter(self.phase)

    def close(self) -> None:
        self.state = ReplicaState.CLOSED

    def _enter(self, phase: ReplicaState) -> None:
        self.phase = phase
        if self.state is not ReplicaState.CLOSED:
            self.state = ReplicaState.REBUILDING if self.damage else phase
