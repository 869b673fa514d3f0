"""A snapshot of the health of a system's nodes and replication groups."""

from __future__ import annotations

from dataclasses import dataclass, field

from blackstart.nodes import GroupView, Hurt


@dataclass(frozen=True, slots=True)
class WatchedGroup:
    """The observed state of one replication group (the replicas of one partition), as its members see it."""

    view: GroupView
    full: bool
    """It has a leader and enough durable voters, which respond and have the leader's committed entries. Log replicas
    count."""
    commit: int
    why: str
    """The reason if it is under-replicated."""
    whole: bool = False
    """Fully replicated by storage replicas alone, without log replicas."""
    behind: bool = False
    """The only problem is a responding voter that lacks entries committed one poll ago."""
    log_from_start: bool = False
    """Every voter's log still reaches back to the group's first entry, so that each could rebuild its B-tree."""


@dataclass(frozen=True, slots=True)
class View:
    """A snapshot of the cluster's state: the nodes that respond, and the health of each replication group."""

    answering: frozenset[str]
    groups: tuple[WatchedGroup, ...]
    lost: frozenset[Hurt] = field(default=frozenset(), kw_only=True)
    """The replicas that responding nodes have lost with their disks, while their groups still count them as voters."""
    out_of_service: frozenset[str] = field(default=frozenset(), kw_only=True)
    """The nodes that respond, but neither vote nor report their replicas."""

    @property
    def below(self) -> int:
        """The number of replication groups with fewer durable voters than they should have."""
        return sum(1 for group in self.groups if not group.full)

    @property
    def lacking(self) -> int:
        """The number of groups that lack a storage replica, whether or not a log replica substitutes for it."""
        return sum(1 for group in self.groups if not group.whole)

    @property
    def redundancy(self) -> float:
        """The share of replication groups that have a leader and enough durable voters; 0 without groups."""
        return 1 - self.below / len(self.groups) if self.groups else 0.0

    @property
    def whole(self) -> bool:
        """Whether there are groups, and each has all its storage replicas."""
        return bool(self.groups) and self.lacking == 0

    def group_views(self) -> list[GroupView]:
        """Each replication group's voters and leader, for target selection and the blast-radius check."""
        return [group.view for group in self.groups]


EMPTY = View(frozenset(), ())
