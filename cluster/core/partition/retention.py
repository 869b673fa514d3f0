"""Keeps a group's log from being trimmed while members catch up from a snapshot.

A snapshot is useless unless the log after it is still there when the copy ends. Without a hold, a member whose copy
takes longer than the usual tail of the log would be sent one snapshot after another for as long as writes go on.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

STALLED_S: Final = 30.0
"""A hold ends when its member has made no progress for this long."""
HELD_BYTES_MAX: Final = 32 << 20
"""For all groups of a node together: the log is in memory, and each new segment of the write-ahead log repeats it."""


class _Hold(NamedTuple):
    slot: int
    progressed_at: float


class SnapshotHolds:
    """One group's log retention holds, one per member catching up from a snapshot. True while there are any."""

    def __init__(self) -> None:
        self._holds: dict[int, _Hold] = {}

    def __bool__(self) -> bool:
        return bool(self._holds)

    def renew(self, member: int, slot: int, now: float) -> None:
        """Record that a member is reading the snapshot at ``slot``."""
        self._holds[member] = _Hold(slot, now)

    def limit(self, trimmed: int, wanted: int, acked: Callable[[int], int], now: float) -> int:
        """The slot, at most ``wanted``, up to which the log may be trimmed. It is gone up to ``trimmed`` already.

        A hold follows its member's acknowledgements. It ends once the member is within the usual tail, has stalled, or
        needs log that is gone.
        """
        for member, hold in list(self._holds.items()):
            if acked(member) > hold.slot:
                hold = self._holds[member] = _Hold(acked(member), now)
            if acked(member) >= max(wanted, hold.slot) or hold.slot < trimmed or now - hold.progressed_at > STALLED_S:
                del self._holds[member]
        return min([wanted, *(hold.slot for hold in self._holds.values())])
