"""A snapshot of the health of a system's nodes and replication groups."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from blackstart.nodes import GroupView

SYSTEM = "system"


@dataclass(frozen=True, slots=True)
class WatchedGroup:
    """One replication group as its members see it."""

    view: GroupView
    full: bool
    """It has a leader, and as many durable voters as it should: they answer and have what the leader had committed. Log
    replicas count like any."""
    commit: int
    why: str
    """What is missing where it is not full."""
    whole: bool = False
    """All of that with storage replicas alone: nobody has to stand in for one."""
    behind: bool = False
    """All that is missing is that a voter, who answers, has not yet what was committed a round ago."""
    log_from_start: bool = False
    """Every voter's log still reaches back to the group's first entry, so that each could fill an image by itself."""


@dataclass(frozen=True, slots=True)
class View:
    """The cluster at one moment."""

    answering: frozenset[str]
    groups: tuple[WatchedGroup, ...]
    aside: tuple[tuple[str, str], ...] = ()
    """Nodes that answer, but stand aside until their disk works again; and what is wrong with it."""
    split: tuple[str, ...] = ()
    """Groups that were first seen to have ended in this round."""
    heat: Mapping[str, Any] | None = None
    """What the acting control plane says of its partitions."""
    drained: tuple[str, ...] = ()
    """Nodes that leaders and replicas are to leave, as the control plane last said."""

    @property
    def below(self) -> int:
        """Groups with fewer durable voters than they should have."""
        return sum(1 for group in self.groups if not group.full)

    @property
    def lacking(self) -> int:
        """Groups that lack a storage replica, whether or not log replicas stand in for it."""
        return sum(1 for group in self.groups if not group.whole)

    @property
    def redundancy(self) -> float:
        """The share of groups that are full; 0 where there are none."""
        return 1 - self.below / len(self.groups) if self.groups else 0.0

    @property
    def whole(self) -> bool:
        """Whether there are groups, and each has all its storage replicas."""
        return bool(self.groups) and self.lacking == 0

    def serves(self, partitions: int) -> bool:
        """Whether all groups are whole, and there are enough of them for a table of so many partitions."""
        data = [group for group in self.groups if group.view.table not in (SYSTEM, "")]
        return self.lacking == 0 and len(data) >= partitions

    def group_views(self) -> list[GroupView]:
        """The groups as targets and the guard see them."""
        return [group.view for group in self.groups]


EMPTY = View(frozenset(), ())
