"""Schedules each receiver's notifications. Pure: the caller supplies monotonic time in seconds.

A :class:`NoticeQueue` is for receivers that hear once of each alarm and once of its end; a :class:`RepeatedAlarms` is
for Alertmanager, which takes an alarm for resolved unless it is told again and again; a :class:`Digests` is for
people, who want one message for one outage; an :class:`IncidentDigests` is for PagerDuty.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Any, Final

from canaries.alarms.evaluation import REGIONAL
from canaries.notify.episodes import Notice
from canaries.notify.store import Store

PAUSE_S: Final = 1.0
PAUSE_MAX_S: Final = 60.0
WAITING_MAX: Final = 100_000
"""Beyond this, an episode is dropped if it ends before the receiver has heard of it."""
AGGREGATE_LAG_S: Final = 900.0
"""For this long after an endpoint has recovered, its outage still explains the aggregate alarm."""
FOLLOWER_LAG_S: Final = 120.0
"""The same for an alarm that has followed another: by then it has cleared, unless it is an outage of its own."""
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


class NoticeQueue:
    """An outbox that sends each notification once, in order, and ``heartbeat`` every ``every_s`` seconds."""

    def __init__(self, store: Store, name: str, heartbeat: Notice | None = None, every_s: float = NEVER) -> None:
        self.firing = store.notices(f"firing/{name}")
        """The open episodes that were queued for this receiver, by alarm."""
        self._waiting = store.notices(f"waiting/{name}")
        self._taken: set[str] = set()
        """IDs in the latest attempt, which may have arrived."""
        self._passed_over: set[str] = set()
        """Alarms with a refused notification, which let the others go first."""
        self._accepted = 0
        self._accepted_at_refusal: dict[str, int] = {}
        self._pauses = Pauses()
        self._heartbeat = () if heartbeat is None else (heartbeat,)
        self._every_s = every_s
        self._beat_s = NEVER if heartbeat is None else 0.0

    def add(self, notice: Notice, now_s: float) -> list[Notice]:
        """Queue a firing unless it was queued before, and a clearing if its firing was; return what is dropped."""
        if notice.state == "fired":
            if notice.alarm in self.firing:
                return []
            self.firing[notice.alarm] = notice
        elif notice.state == "cleared" and self.firing.pop(notice.alarm, None) is None:
            return []
        self._waiting[notice.key] = notice
        if len(self._waiting) > WAITING_MAX and notice.cleared_s is not None:
            return self._drop_unheard(notice)
        return []

    def due_s(self) -> float:
        """The monotonic time at which the next notification is due."""
        return max(self._pauses.until_s, 0.0 if self._waiting else self._beat_s)

    def take(self, now_s: float) -> tuple[Notice, ...]:
        """Return the notifications that are due to be sent in the receiver's next message."""
        if now_s < self.due_s():
            return ()
        notices = self._message(now_s)
        self._taken = {notice.id for notice in notices}
        return notices

    def told(self, notices: Sequence[Notice], now_s: float) -> None:
        """Record that these notifications were delivered."""
        self._pauses.answered()
        self._accepted += len(notices)
        if not self._remove(notices):  # a flow of alarms must not put the heartbeat off
            self._beat_s = now_s + self._every_s

    def failed(self, now_s: float) -> None:
        """Record a failed delivery attempt, which is retried for as long as it takes."""
        self._pauses.failed(now_s)

    def pause_until(self, until_s: float) -> None:
        """Send nothing before the time that the receiver has asked for."""
        self._pauses.until_s = max(self._pauses.until_s, until_s)

    def take_over(self, earlier: NoticeQueue) -> None:
        """Go on from the outbox that the receiver had before its settings changed. Both share the stored lists."""
        self._taken = earlier._taken

    def refused(self, notices: Sequence[Notice], now_s: float) -> list[Notice]:
        """Record that the receiver rejected the content of a message; return the notifications that are dropped.

        A broken receiver rejects everything, so a message is only to blame if another was accepted between two tries.
        """
        first = notices[0]
        if self._accepted_at_refusal.setdefault(first.key, self._accepted) < self._accepted:
            return self._remove(notices)
        is_repeated = first.alarm in self._passed_over
        self._passed_over.add(first.alarm)
        # One pause for each round: with one for each rejected message, a new page could wait for hours.
        if is_repeated or all(notice.alarm in self._passed_over for notice in self._waiting.values()):
            self.failed(now_s)
        return []

    def is_waiting(self, notice: Notice) -> bool:
        """Whether a notification is undelivered, and no repetition or heartbeat."""
        return notice.key in self._waiting

    def left(self) -> list[Notice]:
        """The notifications of fired or cleared alarms that are still undelivered."""
        return list(self._waiting.values())

    def hurry(self) -> None:
        """Stop waiting for more alarms to put into a message, since the run ends."""

    def _message(self, now_s: float) -> tuple[Notice, ...]:
        if not self._waiting:
            return self._heartbeat
        for notice in self._waiting.values():
            if notice.alarm not in self._passed_over:
                return (notice,)
        self._passed_over.clear()
        return (next(iter(self._waiting.values())),)

    def _remove(self, notices: Sequence[Notice]) -> list[Notice]:
        for notice in notices:
            self._accepted_at_refusal.pop(notice.key, None)
        return [self._waiting.pop(notice.key) for notice in notices if self.is_waiting(notice)]

    def _drop_unheard(self, end: Notice) -> list[Notice]:
        """Drop and return both notifications of an episode, if the receiver has not heard of its beginning."""
        beginning = replace(end, state="fired" if end.state == "cleared" else "began")
        if end.id in self._taken or not self.is_waiting(beginning):
            return []
        return self._remove([beginning, end])


class RepeatedAlarms(NoticeQueue):
    """An outbox that sends many changes in one message, and all firing alarms again every minute."""

    def __init__(self, store: Store, name: str, heartbeat: Notice | None = None, every_s: float = NEVER) -> None:
        super().__init__(store, name, heartbeat, min(every_s, REPEAT_S))
        self._beat_s = 0.0

    def told(self, notices: Sequence[Notice], now_s: float) -> None:
        # A steady flow of changes must not put off the repetition.
        self._pauses.answered()
        self._remove(notices)

    def failed(self, now_s: float) -> None:
        super().failed(now_s)
        self._beat_s = 0.0

    def refused(self, notices: Sequence[Notice], now_s: float) -> list[Notice]:
        """Alertmanager keeps the valid alerts of a message that it rejects. Firing alarms are still repeated."""
        self.failed(now_s)
        return self._remove(notices)

    def _message(self, now_s: float) -> tuple[Notice, ...]:
        changes: dict[str, Notice] = {}
        for notice in self._waiting.values():
            if notice.alarm in changes:
                return tuple(changes.values())  # within one message, two changes of an alarm have no order
            changes[notice.alarm] = notice
        if now_s < self._beat_s:
            return tuple(changes.values())
        self._beat_s = now_s + self._every_s
        return (*self._heartbeat, *{**changes, **self.firing}.values())


class Digests(NoticeQueue):
    """An outbox that gathers changes for ``gather_s`` into one message, and reminds of alarms that are not ``muted``.

    Unless ``gather_s`` is 0, it waits longer while every change says that more will follow.
    An alarm stays in the queue while others explain it, and is dropped if it clears meanwhile: the aggregate alarm
    beside those of endpoints, and one that follows another.
    ``epoch_s`` is the Unix time at which the monotonic clock was 0.
    """

    def __init__(
        self,
        store: Store,
        name: str,
        heartbeat: Notice | None = None,
        every_s: float = NEVER,
        *,
        gather_s: float,
        remind_s: float,
        muted: Collection[str],
        epoch_s: float,
    ) -> None:
        super().__init__(store, name, heartbeat, every_s)
        self._recovered = store.notices(f"recovered/{name}")
        self._gather_s = self._wait_s = gather_s
        self._remind_s = remind_s
        self._muted = muted
        self._epoch_s = epoch_s
        self._gathered_s = self._reminder_s = 0.0

    def add(self, notice: Notice, now_s: float) -> list[Notice]:
        wait_s = self._gather_s + notice.more_within_s if self._gather_s else 0.0
        if self._changes_due_s() > now_s + wait_s:
            self._gathered_s, self._wait_s = now_s + wait_s, wait_s
        if not self.firing:
            self._reminder_s = now_s + self._remind_s
        is_end = notice.state == "cleared" and notice.alarm in self.firing
        is_explained = is_end and now_s < self._explained_until_s(self.firing[notice.alarm])
        dropped = super().add(notice, now_s)
        if is_end and notice.is_endpoint_outage:
            self._recovered["last"] = notice
        if is_end and any(other.follows == notice.alarm for other in self._waiting.values()):
            self._recovered["leader"] = notice
        if is_explained:
            self._drop_unheard(notice)
        return dropped

    def due_s(self) -> float:
        reminder_s = self._reminder_s if self.firing else NEVER
        return max(self._pauses.until_s, min(self._changes_due_s(), reminder_s, self._beat_s))

    def told(self, notices: Sequence[Notice], now_s: float) -> None:
        super().told(notices, now_s)
        if notices and notices[0].state == "firing":
            self._reminder_s = now_s + self._remind_s
        elif notices and notices[0].state != "heartbeat":
            self._gathered_s = now_s + self._gather_s  # for changes that came during the delivery

    def left(self) -> list[Notice]:
        return [notice for notice in self._waiting.values() if self._explained_until_s(notice) <= self._gathered_s]

    def hurry(self) -> None:
        self._gathered_s -= self._wait_s
        self._gather_s = self._wait_s = 0.0

    def _message(self, now_s: float) -> tuple[Notice, ...]:
        if now_s >= self._changes_due_s():
            self._gathered_s = now_s
            return tuple(self.left())
        if now_s >= self._reminder_s:
            known = [notice for notice in self.firing.values() if not self.is_waiting(notice)]
            reminders = tuple(replace(notice, state="firing") for notice in known if notice.alarm not in self._muted)
            if reminders and self._reminder_s:  # 0 after a restart, which is no reason to remind
                return reminders
            self._reminder_s = now_s + self._remind_s
        return self._heartbeat if now_s >= self._beat_s else ()

    def _changes_due_s(self) -> float:
        due_s = NEVER
        for notice in self._waiting.values():
            due_s = min(due_s, self._explained_until_s(notice))
            if due_s <= self._gathered_s:
                return self._gathered_s
        return due_s

    def _explained_until_s(self, notice: Notice) -> float:
        """Until when an alarm that still fires would only repeat what others have said."""
        episode = self.firing.get(notice.alarm)
        if notice.state != "fired" or episode is None or episode.id != notice.id:
            return -NEVER
        if notice.alarm == REGIONAL:
            if any(other.is_endpoint_outage for other in self.firing.values()):
                return NEVER
            return self._after(self._recovered.get("last"), AGGREGATE_LAG_S)
        if leader := self.firing.get(notice.follows):
            return -NEVER if self.is_waiting(leader) else NEVER
        leader = self._recovered.get("leader")
        return self._after(leader, FOLLOWER_LAG_S) if leader and leader.alarm == notice.follows else -NEVER

    def _after(self, cleared: Notice | None, lag_s: float) -> float:
        if cleared is None or cleared.cleared_s is None:
            return -NEVER
        return cleared.cleared_s - self._epoch_s + lag_s


class IncidentDigests(Digests):
    """An outbox in which each message of firings opens one incident, which the last of their clearings resolves."""

    def __init__(self, store: Store, name: str, **settings: Any) -> None:
        super().__init__(store, name, **settings)
        self._open = store.notices(f"incidents/{name}")
        """The delivered firings whose incidents wait for their clearing, by ID."""
        self._has_more = False

    def told(self, notices: Sequence[Notice], now_s: float) -> None:
        super().told(notices, now_s)
        for notice in notices:
            if notice.state == "fired":
                self._open[notice.id] = notice
            elif notice.state == "cleared":
                self._open.pop(notice.id, None)
        if self._has_more:
            self._gathered_s = now_s

    def _message(self, now_s: float) -> tuple[Notice, ...]:
        due = super()._message(now_s)
        message = self._of_one_incident(due) if due else ()
        self._has_more = len(message) < len(due)
        return message

    def _of_one_incident(self, due: Sequence[Notice]) -> tuple[Notice, ...]:
        if firings := [notice for notice in due if notice.state == "fired"]:
            # A retry must name the same incident, and the aggregate alarm is not in every attempt.
            first = min(firings, key=lambda notice: notice.alarm == REGIONAL)
            return tuple(replace(notice, incident=first.id) for notice in firings)
        incident = self._incident_of(due[0])
        members = {notice.id: notice for notice in due if self._incident_of(notice) == incident}
        others_fire = any(it.incident == incident and it.id not in members for it in self._open.values())
        if others_fire and due[0].state == "cleared":
            incident = ""
        return tuple(replace(notice, incident=incident) for notice in members.values())

    def _incident_of(self, notice: Notice) -> str:
        """The incident of an episode; empty if an earlier release has opened it, which gave it no name."""
        firing = self._open.get(notice.id)
        return firing.incident if firing else ""
