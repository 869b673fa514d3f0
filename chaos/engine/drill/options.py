"""What a drill's surroundings give to its game day: people, and a way to see what they do."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple, Protocol

from reports.rundir.events import Emit


class Witness(Protocol):
    """Enters into a drill's timeline what the players do to the system."""

    def look(self) -> None: ...

    def ignore(self, nodes: Collection[str]) -> None:
        """From now on, what happens to these nodes may be the fault's doing; with none, nothing is any more."""
        ...

    def close(self) -> None:
        """Blackstart may change the system itself from now on."""
        ...


class DrillOptions(NamedTuple):
    """The settings of a drill that are not in its playbook."""

    has_players: bool = False
    """Whether people can set marks, so that the drill waits for them."""
    witness: Callable[[Emit], AbstractContextManager[Witness]] | None = None
    """Without one, only restarts of the nodes are seen."""
    is_time_up: Callable[[], bool] = lambda: False
    """Ends the incident before its time."""
    open_items: Sequence[str] = ()
    """The action items that the last drill has left open."""
