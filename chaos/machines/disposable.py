"""The capability to destroy a node's data. It is not public: only machines whose disks Blackstart has made have it."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Hashable, Sequence

from blackstart.capabilities import Power
from blackstart.change import Change


class Disposable(Power):
    """The capability of a machine to give its nodes new, empty disks. What the old ones held is gone for good."""

    @abstractmethod
    def disk_identity(self, node: str) -> Hashable:
        """A value that only a new disk changes. Raises ``FaultRefused`` unless Blackstart has made the node's disk."""

    @abstractmethod
    def replace_disks(self, nodes: Sequence[str]) -> Change:
        """Prepare a change that replaces the disks of nodes that are off by then. Its undo brings no data back."""


class Restorable(Disposable):
    """The capability of a machine to put its nodes' disks back to an earlier state."""

    @abstractmethod
    def roll_back_disks(self, nodes: Sequence[str]) -> tuple[Change, Change]:
        """Prepare two changes: one takes snapshots of the running nodes' disks, and one restores them later."""

    @abstractmethod
    def is_rolled_back(self, node: str) -> bool:
        """Whether the disk of a node that is off equals its snapshot."""
