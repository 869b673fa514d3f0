"""Schedules each receiver's notifications. Pure: the caller supplies monotonic time in seconds.

A :class:`NoticeQueue` is for receivers that hear once of each alarm and once of its end; a :class:`RepeatedAlarms` is
for Alertmanager, which takes an alarm for resolved unless it is told again and again. Both are bounded.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Final, NamedTuple, Protocol

from canaries.notify.episodes import Notice

PAUSE_S: Final = 1.0
PAUSE_MAX_S: Final = 60.0
WAITING_MAX: Final = 100
STALE_S: Final = 3600.0
"""An undelivered alarm is dropped once it has been cleared for this long."""
REPEAT_S: Final = 60.0
STANDS_S: Final = 4 * REPEAT_S
"""How long Alertmanager keeps an alert that is not resent."""
NEVER: Final = float("inf")


class Pauses:
    """Exponential backoff between retries."""

    def __init__(self) -> None:
        self.until_s = 0.0
        self._pause_s = 0.0

    def failed(self, now_s: float) -> None:
        """Record a failure, which doubles the delay before the next retry, up to a maximum."""
        self._pause_s = min(max(PAUSE_S, 2 * self._pause_s), PAUSE_MAX_S)
        self.until_s = now_s + self._pause_s

    def answered(self) -> None:
        """Reset the backoff, so that the next attempt is immediate."""
        self.until_s = self._pause_s = 0.0


class Outbox(Protocol):
    """One receiver's pending notifications."""

    def add(self, notice: Notice, now_s: float) -> list[Notice]:
        """Queue a notification; return any dropped to make room."""

    def due_s(self) -> float:
        """The monotonic time at which the next notification is due."""

    def take(self, now_s: float) -> tuple[Notice, ...]:
        """Return the notifications that are due to be sent in the receiver's next message."""

    def told(self, notices: Sequence[Notice], now_s: float) -> None:
        """Record that these notifications were delivered."""

    def refused(self, notices: Sequence[Notice], now_s: float) -> None:
        """Record that the receiver permanently rejected these notifications."""

    def failed(self, now_s: float) -> list[Notice]:
        """Record a failed delivery attempt; return the notifications that are dropped instead of retried."""

    def left(self) -> list[Notice]:
        """The notifications of fired or cleared alarms that are still undelivered."""


class _Waiting(NamedTuple):
    notice: Notice
    since_s: float


class NoticeQueue:
    """An outbox that sends each notification once, in order, and ``heartbeat`` every ``every_s`` seconds while idle."""

    def __init__(self, heartbeat: Notice | None = None, every_s: float = NEVER) -> None:
        self._waiting: deque[_Waiting] = deque()
        self._unknown: set[str] = set()
        """Alarms that are on and were given up: the receiver need not hear of their end."""
        self._pauses = Pauses()
        self._heartbeat = heartbeat
        self._every_s = every_s
        self._beat_s = NEVER if heartbeat is None else 0.0

    def add(self, notice: Notice, now_s: float) -> list[Notice]:
        if notice.id in self._unknown:
            self._unknown.discard(notice.id)
            return []
        self._waiting.append(_Waiting(notice, now_s))
        if len(self._waiting) <= WAITING_MAX:
            return []
        return self._give_up({self._waiting[0].notice.id})

    def due_s(self) -> float:
        return max(self._pauses.until_s, 0.0 if self._waiting else self._beat_s)

    def take(self, now_s: float) -> tuple[Notice, ...]:
        if now_s < self.due_s():
            return ()
        if self._waiting:
            return (self._waiting[0].notice,)
        assert self._heartbeat is not None
        return (self._heartbeat,)

    def told(self, notices: Sequence[Notice], now_s: float) -> None:
        self._pauses.answered()
        self._waiting = deque(each for each in self._waiting if each.notice not in notices)
        self._beat_s = now_s + self._every_s

    def refused(self, notices: Sequence[Notice], now_s: float) -> None:
        self._pauses.failed(now_s)
        self._give_up({notice.id for notice in notices if notice.state != "heartbeat"})
        self._beat_s = now_s + self._every_s

    def failed(self, now_s: float) -> list[Notice]:
        self._pauses.failed(now_s)
        over = {it.notice.id for it in self._waiting if it.notice.state == "cleared" and now_s - it.since_s > STALE_S}
        return self._give_up(over & {it.notice.id for it in self._waiting if it.notice.state == "fired"})

    def left(self) -> list[Notice]:
        return [each.notice for each in self._waiting]

    def _give_up(self, ids: set[str]) -> list[Notice]:
        """Drop and return all queued notifications with these IDs."""
        dropped = [each.notice for each in self._waiting if each.notice.id in ids]
        self._waiting = deque(each for each in self._waiting if each.notice.id not in ids)
        self._unknown |= ids - {notice.id for notice in dropped if notice.state in ("cleared", "ended")}
        return dropped


class RepeatedAlarms:
    """Resends firing alarms every minute, and cleared ones until delivered."""

    def __init__(self, heartbeat: Notice | None = None, every_s: float = REPEAT_S) -> None:
        self._on: dict[str, Notice] = {} if heartbeat is None else {heartbeat.id: heartbeat}
        self._cleared: dict[str, _Waiting] = {}
        self._unheard: dict[str, Notice] = {}
        self._pauses = Pauses()
        self._every_s = min(every_s, REPEAT_S)
        self._next_s = 0.0 if heartbeat else NEVER

    def add(self, notice: Notice, now_s: float) -> list[Notice]:
        if notice.state == "cleared":
            self._on.pop(notice.id, None)
            self._cleared[notice.id] = _Waiting(notice, now_s)
        else:
            self._on[notice.id] = notice
        self._unheard[notice.id] = notice
        self._next_s = 0.0
        return self._drop([each.notice for each in self._cleared.values()][:-WAITING_MAX])

    def due_s(self) -> float:
        return max(self._pauses.until_s, self._next_s)

    def take(self, now_s: float) -> tuple[Notice, ...]:
        if now_s < self.due_s():
            return ()
        # Before the answer comes, another alarm may ask to be told at once.
        self._next_s = now_s + self._every_s
        return (*(each.notice for each in self._cleared.values()), *self._on.values())

    def told(self, notices: Sequence[Notice], now_s: float) -> None:
        self._pauses.answered()
        self._drop([each for each in notices if each.state == "cleared"])
        for notice in notices:
            if self._unheard.get(notice.id) == notice:
                del self._unheard[notice.id]
        if not self._on and not self._cleared:
            self._next_s = NEVER

    def refused(self, notices: Sequence[Notice], now_s: float) -> None:
        """Back off after a rejection and drop cleared alarms; firing ones are still resent, as Alertmanager expects."""
        self._pauses.failed(now_s)
        self._drop([each for each in notices if each.state == "cleared"])

    def failed(self, now_s: float) -> list[Notice]:
        self._pauses.failed(now_s)
        self._next_s = 0.0
        # By then Alertmanager has resolved them by itself.
        return self._drop([each.notice for each in self._cleared.values() if now_s - each.since_s > STANDS_S])

    def left(self) -> list[Notice]:
        return list(self._unheard.values())

    def _drop(self, notices: Sequence[Notice]) -> list[Notice]:
        for notice in notices:
            self._cleared.pop(notice.id, None)
            if self._unheard.get(notice.id) == notice:
                del self._unheard[notice.id]
        return list(notices)
