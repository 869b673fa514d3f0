"""The simulator's timer queue: a heap of the timers due soon, and unsorted time slots for all later ones.

A message arrives within a millisecond and a call that is answered cancels its time limit of seconds. In one heap each
message would be sorted in among hundreds of limits; here a limit waits in the slot of its time, and most are cancelled
by the time that the slot is sorted.
"""

from __future__ import annotations

from collections.abc import Callable
from heapq import heapify, heappop, heappush
from typing import Final, Generic, TypeVar

T = TypeVar("T")

SLOTS_PER_S: Final = 16.0
"""A power of two, so that no rounding puts a time into one slot and compares it with another."""
_FOREVER_S: Final = 1e15
_SCAN_MIN: Final = 4096


class Timers(Generic[T]):
    """A timer queue of ``(when, sequence, what)`` entries, ordered by time and then by sequence. ``is_dead`` tells
    whether an entry can be discarded.

    ``near`` is the heap of all entries before ``until``. Who puts a new entry in compares for himself, since that is
    done for every message: ``heappush(near, entry)`` if it is before ``until``, else :meth:`put_later`.
    """

    __slots__ = ("_is_dead", "_later", "_slots", "_waiting", "_waiting_max", "near", "until")

    def __init__(self, is_dead: Callable[[T], bool]) -> None:
        self.near: list[tuple[float, int, T]] = []
        self.until = 0.0
        self._is_dead = is_dead
        self._slots: dict[int, list[tuple[float, int, T]]] = {}
        self._later: list[int] = []
        """A heap of the slots that there are."""
        self._waiting = 0
        self._waiting_max = _SCAN_MIN

    def put(self, entry: tuple[float, int, T]) -> None:
        """Add a timer with any due time to the queue."""
        if entry[0] < self.until:
            heappush(self.near, entry)
        else:
            self.put_later(entry)

    def put_later(self, entry: tuple[float, int, T]) -> None:
        """Add a timer that is due at or after ``until`` to its unsorted time slot."""
        when = entry[0]
        number = int((when if when < _FOREVER_S else _FOREVER_S) * SLOTS_PER_S)
        slot = self._slots.get(number)
        if slot is None:
            slot = self._slots[number] = []
            heappush(self._later, number)
        slot.append(entry)
        self._waiting += 1
        if self._waiting > self._waiting_max:
            self._drop_dead()

    def advance(self) -> bool:
        """Move the next non-empty slot of timers into the empty ``near`` heap; return whether there was one."""
        while self._later and not self.near:
            number = heappop(self._later)
            slot = self._slots.pop(number)
            self._waiting -= len(slot)
            self.near += slot
            self.until = (number + 1) / SLOTS_PER_S
        heapify(self.near)
        return bool(self.near)

    def retreat(self, now: float) -> None:
        """When the loop pauses, return the heap's timers to their slot if it lies ahead, so earlier ones sort apart."""
        if self.until - 1 / SLOTS_PER_S > now:
            entries = self.near[:]
            self.near.clear()
            self.until = 0.0
            for entry in entries:
                self.put_later(entry)

    def clear(self) -> None:
        self.near.clear()
        self._slots.clear()
        self._later.clear()
        self._waiting = 0

    def _drop_dead(self) -> None:
        """Purge timers that will never fire: the long timeouts of answered calls would otherwise accumulate."""
        for slot in self._slots.values():
            slot[:] = [entry for entry in slot if not self._is_dead(entry[2])]
        self._waiting = sum(map(len, self._slots.values()))
        self._waiting_max = max(_SCAN_MIN, 2 * self._waiting)
