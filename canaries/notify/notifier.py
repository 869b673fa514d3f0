"""Sends notifications in the background, one thread per receiver, so that a hanging one blocks no other.

A change is stored before it is sent, and leaves the store after the receiver has accepted it. So a crash repeats at
most the last message to each receiver.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from itertools import dropwhile
from typing import Any, Final, Literal, Protocol

from canaries.notify.delivery import DeliveryResult, deliver
from canaries.notify.episodes import Episodes, Notice
from canaries.notify.file import NotifyFile, Receiver
from canaries.notify.labelling import Match, traits
from canaries.notify.marks import GameDayMarks
from canaries.notify.outbox import NEVER, Digests, IncidentDigests, NoticeQueue, RepeatedAlarms
from canaries.notify.store import Store

WATCHING: Final = "blackstart-canaries-watch"
"""The heartbeat's name among alarms."""
CLOSE_S: Final = 5.0
ALIVE_S: Final = 15.0
"""Heartbeats stop if alarms have not been evaluated for this long."""
Result = Literal["told", "failing", "given-up", "left"]
"""``failing`` is reported once, then retried; ``left`` was undelivered when the canaries ended."""


class DeliveryReport(Protocol):
    """Callback that reports the result of delivering notifications; called from several threads, one at a time."""

    def __call__(self, receiver: str, result: Result, notices: Sequence[Notice], why: str) -> object: ...


class Sender:
    """Delivers one receiver's queued notifications from a background thread."""

    def __init__(
        self, receiver: Receiver, outbox: NoticeQueue, store: Store, report: DeliveryReport, alive: Callable[[], bool]
    ) -> None:
        self.receiver = receiver
        self.is_listed = True
        """Whether the notify file still has the receiver. If not, what it has missed waits for its return."""
        self._match = Match(receiver.match)
        self._alive = alive
        self._outbox = outbox
        self._store = store
        self._report = report
        self._failing = False
        self._dropped: list[Notice] = []
        self._closed = False
        self._sending = self._telling = False
        """The receiver is being spoken to; its answer is being reported."""
        self._changed = threading.Condition(store.lock)
        self._thread = threading.Thread(target=self._speak, name=f"notify {receiver.name}", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def change(self, receiver: Receiver, outbox: NoticeQueue) -> None:
        """Go on with other settings, and try at once. A delivery that is under way still counts."""
        with self._changed:
            outbox.take_over(self._outbox)
            self.receiver, self._match, self._outbox = receiver, Match(receiver.match), outbox
            self.is_listed, self._failing = True, False
            self._changed.notify_all()

    def add(self, notice: Notice) -> None:
        """Queue a notification if it is meant for this receiver; returns at once."""
        is_beginning = notice.state in ("fired", "began")
        if is_beginning and not (self.is_listed and self._match.takes(traits(notice))):
            return
        with self._changed:
            self._dropped += self._outbox.add(notice, time.monotonic())
            self._changed.notify_all()

    def add_delivered(self, notice: Notice) -> None:
        """Record a firing that the receiver got from earlier canaries, so that it gets the clearing."""
        self._outbox.firing[notice.alarm] = notice

    def hurry(self) -> None:
        """Send the changes that are being gathered now."""
        with self._changed:
            self._outbox.hurry()
            self._changed.notify_all()

    def close(self, deadline_s: float) -> None:
        """Keep delivering until the deadline (monotonic), then stop and report the undelivered notifications."""
        with self._changed:
            # A success that nobody wrote down would be repeated by the next canaries.
            while self._telling or ((self._sending or self._outbox.left()) and self.is_listed and not self._failing):
                if not self._changed.wait(max(0.0, deadline_s - time.monotonic())):
                    break
            self._closed = True
            self._changed.notify_all()
            left = self._outbox.left()
        if left:
            self._report(self.receiver.name, "left", left, "the canaries have ended")

    def _speak(self) -> None:
        while True:
            with self._changed:
                while not (notices := self._next()):
                    if self._closed:
                        return
                    due = self._outbox.due_s() if self.is_listed else NEVER
                    self._changed.wait(None if due == NEVER else max(0.01, due - time.monotonic()))
                self._sending, receiver = True, self.receiver
                dropped, self._dropped = self._dropped, []
            if dropped:
                self._report(self.receiver.name, "given-up", dropped, "too many alarms are waiting")
            self._store.wait_until_saved()
            answer = deliver(receiver, notices)
            with self._changed:
                if self._closed:
                    return
                self._sending, self._telling = False, True
                reports = self._judge(notices, answer)
            for result, whose in reports:
                self._report(self.receiver.name, result, whose, answer.why)
            with self._changed:
                self._telling = False
                self._changed.notify_all()

    def _next(self) -> tuple[Notice, ...]:
        """Take the notifications that are due from the outbox, omitting heartbeats if alarm evaluation has stalled."""
        now_s = time.monotonic()
        taken = () if self._closed or not self.is_listed else self._outbox.take(now_s)
        notices = tuple(it for it in taken if it.state != "heartbeat" or self._alive())
        if taken and not notices:
            self._outbox.told((), now_s)
        return notices

    def _judge(self, notices: Sequence[Notice], answer: DeliveryResult) -> list[tuple[Result, Sequence[Notice]]]:
        """Record a delivery attempt's result in the outbox; return the outcomes to report, with their notifications."""
        now_s = time.monotonic()
        news = [notice for notice in notices if self._outbox.is_waiting(notice)]
        recovered, first = answer.ok and self._failing, not answer.ok and not self._failing
        self._failing = not answer.ok
        if answer.ok:
            self._outbox.told(notices, now_s)
            return [("told", news)] if news or recovered else []
        if not answer.refused:
            self._outbox.failed(now_s)
            self._outbox.pause_until(now_s + answer.retry_after_s)
        elif dropped := self._outbox.refused(notices, now_s):
            return [("given-up", dropped)]
        return [("failing", news)] if first else []


class Notifier:
    """Sends a run's notifications to all receivers of a notify file. For the arguments, see :class:`Episodes`.

    A game day sends no heartbeats, since their end would page. Its alarms end with it, as its cluster does.
    Without a ``store``, notifications wait in memory. The heartbeat has the label ``place``, if there is one.
    """

    def __init__(
        self,
        file: NotifyFile,
        watched: str,
        look_back_s: float,
        report: DeliveryReport,
        game_day: str = "",
        *,
        store: Store | None = None,
        place: str = "",
    ) -> None:
        self._labels = {"place": place} if place else {}
        self._game_day = game_day
        self._report = report
        self._reporting = threading.Lock()
        self._closed = False
        self._store = store or Store()
        self._muted: set[str] = set()
        self._episodes = Episodes(watched, look_back_s, game_day, file.link or "")
        self._episodes.on = self._store.notices("episodes")
        self._cleared = self._store.notices("cleared")
        """The latest clearing of each alarm."""
        self._marks = GameDayMarks(watched, game_day)
        self._senders = [self._sender_of(receiver) for receiver in file.receivers]
        self._alive_s = time.monotonic()

    @property
    def _of_alarms(self) -> list[Sender]:
        return [it for it in self._senders if it.receiver.grafana is None]

    @property
    def _of_faults(self) -> list[Sender]:
        return [it for it in self._senders if it.receiver.grafana is not None]

    @property
    def firing(self) -> set[str]:
        """The names of the alarms with an open episode."""
        with self._store.lock:
            return set(self._episodes.on)

    def resume(self, events: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
        """Add to the store what only the event log of earlier canaries has. Call it before :meth:`start`.

        Returns the clearings that only the store has, as events: the log is not synced, so a power cut takes its end.
        """
        # The log is replayed beside the stored episodes, since it may lack any event.
        stored, self._episodes.on = self._episodes.on, {}
        changes = []
        for event in events:
            self._marks.hear(event)
            if notice := self._episodes.hear(event):
                changes.append(notice)
        logged, self._episodes.on = self._episodes.on, stored
        if not self._store.restored:
            for sender in self._of_alarms:
                _take_over(sender, changes, events)
        for notice in changes:
            episode = stored.get(notice.alarm)
            if notice.state == "cleared" and episode and episode.id == notice.id:
                self.hear(_as_event(notice))
        unlogged = self._clearings_of(logged)
        for name, notice in logged.items():
            if name not in unlogged:
                stored.setdefault(name, notice)
        for sender in self._of_alarms:
            for notice in stored.values():
                sender.add(notice)
        return list(map(_as_event, unlogged.values()))

    def _clearings_of(self, episodes: Mapping[str, Notice]) -> dict[str, Notice]:
        """The stored clearings that have ended these episodes. The others are no longer needed."""
        for name, cleared in list(self._cleared.items()):
            if name not in episodes or episodes[name].since_s > (cleared.cleared_s or 0.0):
                del self._cleared[name]
        return dict(self._cleared)

    def start(self) -> None:
        """Start the threads that store and send."""
        self._store.start()
        for sender in self._senders:
            sender.start()

    def reload(self, file: NotifyFile) -> None:
        """Go on with the receivers of another file. Each hears of the firing alarms that are new to it."""
        with self._store.lock:
            self._episodes.link = file.link or ""
            unlisted = {sender.receiver.name: sender for sender in self._senders}
            for receiver in file.receivers:
                sender = unlisted.pop(receiver.name, None)
                if sender is None:
                    self._senders.append(self._sender_of(receiver))
                    self._senders[-1].start()
                elif sender.receiver != receiver or not sender.is_listed:
                    sender.change(receiver, self._outbox_of(receiver))
            for sender in unlisted.values():
                sender.is_listed = False
            for sender in self._of_alarms:
                for notice in self._episodes.on.values():
                    sender.add(notice)

    def hear(self, event: Mapping[str, Any]) -> None:
        """Queue the notifications and annotations that a run event causes, without blocking."""
        with self._store.lock:
            if event["event"] == "muted":
                self._muted.clear()
                self._muted.update(event["alarms"])
            if (notice := self._episodes.hear(event)) is not None:
                if notice.state == "cleared":
                    self._cleared[notice.alarm] = notice
                for sender in self._of_alarms:
                    sender.add(notice)
            if (mark := self._marks.hear(event)) is not None:
                for sender in self._of_faults:
                    sender.add(mark)

    def alive(self) -> None:
        """Record that alarms are being evaluated, so that heartbeats continue; call it at least every few seconds."""
        self._alive_s = time.monotonic()

    def _is_alive(self) -> bool:
        return time.monotonic() - self._alive_s < ALIVE_S

    def close(self) -> None:
        """Stop the senders after a few more seconds of delivery, and report undelivered notifications; idempotent."""
        for name in list(self._episodes.on) if self._game_day else ():
            self.hear({"event": "alarm", "name": name, "state": "cleared", "wall": time.time()})
        for sender in self._senders:
            sender.hurry()
        deadline_s = time.monotonic() + CLOSE_S
        for sender in [] if self._closed else self._senders:
            sender.close(deadline_s)
        self._store.close()
        with self._reporting:
            self._closed = True

    def _say(self, receiver: str, result: Result, notices: Sequence[Notice], why: str) -> None:
        with self._reporting:
            if self._closed:
                return
            with suppress(Exception):  # a full disk, or a text that cannot be printed, must not silence later alarms
                self._report(receiver, result, notices, why)

    def _sender_of(self, receiver: Receiver) -> Sender:
        return Sender(receiver, self._outbox_of(receiver), self._store, self._say, self._is_alive)

    def _outbox_of(self, receiver: Receiver) -> NoticeQueue:
        heartbeat, every_s = None, NEVER
        if receiver.heartbeat_s and not self._game_day:
            heartbeat = Notice(WATCHING, "heartbeat", self._episodes.watched, time.time(), labels=self._labels)
            every_s = receiver.heartbeat_s
        common = (self._store, receiver.name, heartbeat, every_s)
        if receiver.alertmanager is not None:
            return RepeatedAlarms(*common)
        if not receiver.is_read_by_people:
            return NoticeQueue(*common)
        settings: dict[str, Any] = {
            "gather_s": receiver.gather,
            "remind_s": receiver.remind or NEVER,
            "muted": self._muted,
            "epoch_s": time.time() - time.monotonic(),
        }
        if receiver.is_pagerduty:
            return IncidentDigests(self._store, receiver.name, **settings)
        return Digests(*common, **settings)


def _as_event(cleared: Notice) -> dict[str, Any]:
    return {"event": "alarm", "name": cleared.alarm, "state": "cleared", "wall": cleared.cleared_s, "why": cleared.why}


def _take_over(sender: Sender, changes: Sequence[Notice], events: Sequence[Mapping[str, Any]]) -> None:
    """Queue the changes that the event log shows as undelivered, for want of a store that can be read."""
    reports = [event for event in events if event["event"] == "notify" and event["receiver"] == sender.receiver.name]
    mentioned, delivered = set(), set()
    for report in reports:
        for entry in report["notices"]:
            mentioned.add(entry["id"])
            if report["result"] == "told":
                delivered.add((entry["id"], entry["state"]))
    # What is older than the first attempt at this receiver comes from before the receiver was added.
    for notice in dropwhile(lambda notice: notice.id not in mentioned, changes):
        if (notice.id, "cleared") in delivered:
            continue
        if (notice.id, notice.state) in delivered:
            sender.add_delivered(notice)
        else:
            sender.add(notice)
