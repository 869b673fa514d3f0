"""Tells periodic tasks which replicas have changed, so that idle ones cost them nothing."""

from __future__ import annotations


class ChangedGroups:
    """One task's view of the activity on a node."""

    def __init__(self) -> None:
        self._groups: dict[str, None] = {}

    def add(self, group: str) -> None:
        self._groups[group] = None

    def take(self) -> list[str]:
        """The groups added since the last call, sorted. Their replicas may be gone."""
        groups, self._groups = self._groups, {}
        return sorted(groups)


class Activity:
    """A replica is noted whenever it has a turn, finishes a digest, or is added or removed."""

    def __init__(self) -> None:
        self._subscribers: list[ChangedGroups] = []

    def subscribe(self) -> ChangedGroups:
        """Call before the node's replicas are recovered."""
        self._subscribers.append(ChangedGroups())
        return self._subscribers[-1]

    def note(self, group: str) -> None:
        for subscriber in self._subscribers:
            subscriber.add(group)
