"""Sends notifications in the background, one worker for each receiver, so that a hanging one blocks no other.

A change is stored before it is sent, and leaves the store after the receiver has accepted it. So a crash repeats at
most the last message to each receiver.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from itertools import dropwhile, takewhile
from typing import Any, Final, Protocol

from canaries.model.host import NEVER, THIS_HOST, Host, Worker
from canaries.notify.delivery import DeliveryResult, deliver
from canaries.notify.file import NotifyFile, Receiver
from canaries.notify.labelling import Match, traits
from canaries.notify.marks import GameDayMarks
from canaries.notify.notices import Episodes, Message, Notice, Present
from canaries.notify.outbox import NoticeQueue, RepeatedAlarms
from canaries.notify.people import Pace, PeoplesQueue
from canaries.notify.store import Store
from reports.rundir import Event
from reports.rundir.events import events_of, unchecked
from reports.rundir.vocabulary.alarms import AlarmEvent, DeliveryOutcome

WATCHING: Final = "blackstart-canaries-watch"
"""The heartbeat's name among alarms."""
CLOSE_S: Final = 5.0
ALIVE_S: Final = 15.0
"""Heartbeats stop if alarms have not been evaluated for this long."""
CLEARINGS_KEPT_S: Final = 30 * 86400.0
"""Longer than a clearing waits to reach the event log, even on a full disk. Removed endpoints would add up."""


class DeliveryReport(Protocol):
    """Callback that reports the result of delivering notifications; called from several threads, one at a time."""

    def __call__(self, receiver: str, result: DeliveryOutcome, notices: Sequence[Notice], why: str) -> object: ...


Deliver = Callable[[Receiver, Message], DeliveryResult]


class Sender:
    """Delivers one receiver's messages in the background. ``send`` gives None for one that is to be left out."""

    def __init__(
        self,
        receiver: Receiver,
        outbox: NoticeQueue,
        store: Store,
        report: DeliveryReport,
        send: Callable[[Receiver, Message], DeliveryResult | None],
        host: Host,
    ) -> None:
        self.receiver = receiver
        self.is_listed = True
        """Whether the notify file still has the receiver. If not, what it has missed waits for its return."""
        self._match = Match(receiver.match)
        self._outbox = outbox
        self._store = store
        self._report = report
        self._send = send
        self._host = host
        self._failing = False
        self._dropped: list[Notice] = []
        self._closed = False
        self._worker: Worker | None = None

    def start(self) -> None:
        self._worker = self._host.worker(f"notify {self.receiver.name}", self._speak)

    def wake(self) -> None:
        if self._worker is not None:
            self._worker.wake()

    def change(self, receiver: Receiver, outbox: NoticeQueue) -> None:
        """Go on with other settings. A delivery that is under way still counts."""
        outbox.take_over(self._outbox)
        self.receiver, self._match, self._outbox = receiver, Match(receiver.match), outbox
        self.is_listed, self._failing = True, False

    def add(self, notice: Notice) -> None:
        """Queue a notification if it is meant for this receiver."""
        is_beginning = notice.state in ("fired", "began")
        is_wanted = self.receiver.takes_practice or not notice.is_withheld
        if not is_beginning or (self.is_listed and is_wanted and self._match.takes(traits(notice))):
            self._dropped += self._outbox.add(notice, self._host.now_s())

    def add_delivered(self, notice: Notice) -> None:
        """Record a firing that the receiver got from earlier canaries, so that it gets the clearing."""
        self._outbox.firing[notice.alarm] = notice

    def hurry(self) -> None:
        """Send the changes that are being gathered now."""
        with self._store.lock:
            self._outbox.hurry()
        self.wake()

    def close(self, deadline_s: float) -> None:
        """Keep delivering until the deadline, then stop and report the undelivered notifications."""
        if self._worker is not None:
            if not self._failing:
                self._worker.catch_up(max(0.0, deadline_s - self._host.now_s()))
            self._worker.stop()
        with self._store.lock:
            self._closed = True
            left = self._outbox.left()
        if left:
            self._report(self.receiver.name, "left", left, "the canaries have ended")

    def _speak(self) -> float:
        """Send what is due."""
        while True:
            with self._store.lock:
                if not self._is_open():
                    return NEVER
                message, receiver = self._outbox.take(self._host.now_s()), self.receiver
                if message is None:
                    return self._outbox.due_s()
                dropped, self._dropped = self._dropped, []
            if dropped:
                self._report(receiver.name, "given-up", dropped, "too many alarms are waiting")
            self._store.wait_until_saved()
            answer = self._send(receiver, message)
            with self._store.lock:
                if self._closed:
                    return NEVER
                reports = self._judge(message, answer)
            for result, whose in reports:
                self._report(receiver.name, result, whose, answer.why if answer else "")

    def _is_open(self) -> bool:
        return self.is_listed and not self._closed

    def _judge(self, message: Message, answer: DeliveryResult | None) -> list[tuple[DeliveryOutcome, Sequence[Notice]]]:
        """Record a delivery attempt's result in the outbox; return the outcomes to report, with their notifications."""
        now_s = self._host.now_s()
        if answer is None:
            self._outbox.told(message, now_s)
            return []
        news = self._outbox.news_in(message)
        recovered, first = answer.ok and self._failing, not answer.ok and not self._failing
        self._failing = not answer.ok
        if answer.ok:
            self._outbox.told(message, now_s)
            return [("told", news)] if news or recovered else []
        if not answer.refused:
            self._outbox.failed(now_s)
            self._outbox.pause_until(now_s + answer.retry_after_s)
        elif dropped := self._outbox.refused(message, now_s):
            return [("given-up", dropped)]
        return [("failing", news)] if first else []


class Notifier:
    """Sends a run's notifications to all receivers of a notify file. For the arguments, see :class:`Episodes`.

    A game day sends no heartbeats, since their end would page. Its alarms end with it, as its cluster does.
    Without a ``store``, notifications wait in memory. The heartbeat has the label ``place``, if there is one.
    People hear that an incident is over ``calm_s`` after its end.
    """

    def __init__(
        self,
        file: NotifyFile,
        watched: str,
        report: DeliveryReport,
        game_day: str = "",
        *,
        store: Store | None = None,
        place: str = "",
        calm_s: float = 0.0,
        host: Host = THIS_HOST,
        deliver: Deliver = deliver,
    ) -> None:
        self._host, self._deliver, self._calm_s = host, deliver, calm_s
        self._labels = {"place": place} if place else {}
        self._game_day = game_day
        self._report = report
        self._reporting = threading.Lock()
        self._closed = False
        self._store = store or Store()
        self._present = Present()
        self._has_news = False
        self._episodes = Episodes(watched, game_day)
        self._link = file.link or ""
        self._episodes.on = self._store.notices("episodes")
        self._cleared = self._store.notices("cleared")
        """The latest clearing of each alarm."""
        self._marks = GameDayMarks(watched, game_day)
        self._senders = [self._sender_of(receiver) for receiver in file.receivers]
        self._alive_s = host.now_s()

    @property
    def _of_alarms(self) -> list[Sender]:
        return [it for it in self._senders if it.receiver.grafana is None]

    @property
    def firing(self) -> set[str]:
        """The names of the alarms with an open episode."""
        with self._store.lock:
            return set(self._episodes.on)

    def resume(self, events: Sequence[Event]) -> list[AlarmEvent]:
        """Add to the store what only the event log of earlier canaries has. Call it before :meth:`start`.

        Returns the changes that only the store has, as events: the log is not synced, so a power cut takes its end.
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
        unlogged |= {name: notice for name, notice in stored.items() if name not in logged}
        for name, notice in logged.items():
            if name not in unlogged:
                stored.setdefault(name, notice)
        for sender in self._of_alarms:
            for notice in stored.values():
                sender.add(notice)
        return events_of(AlarmEvent, map(_as_event, unlogged.values()))

    def _clearings_of(self, episodes: Mapping[str, Notice]) -> dict[str, Notice]:
        """The stored clearings that have ended these episodes. The others are no longer needed."""
        for name, cleared in list(self._cleared.items()):
            # Times do not tell: an alarm may fire again at once, and the clock may have been set back.
            episode, stored = episodes.get(name), self._episodes.on.get(name)
            if episode is None or (stored and stored.id == episode.id) or episode.since_s > (cleared.cleared_s or 0.0):
                del self._cleared[name]
        return dict(self._cleared)

    def _keep_clearing(self, notice: Notice) -> None:
        self._cleared.pop(notice.alarm, None)  # so that the oldest come first
        self._cleared[notice.alarm] = notice
        since_s = (notice.cleared_s or 0.0) - CLEARINGS_KEPT_S
        for old in list(takewhile(lambda one: (one.cleared_s or 0.0) < since_s, self._cleared.values())):
            del self._cleared[old.alarm]

    def start(self) -> None:
        """Start to store and to send."""
        self._store.start()
        for sender in self._senders:
            sender.start()

    def reload(self, file: NotifyFile) -> None:
        """Go on with the receivers of another file. Each hears of the firing alarms that are new to it."""
        with self._store.lock:
            self._link = file.link or ""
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
        for sender in self._senders:
            sender.wake()

    def hear(self, event: Event) -> None:
        """Queue the notifications and annotations that a run event causes, without blocking.

        People are told at the next :meth:`follow`, so that the alarms of one moment make one message.
        """
        with self._store.lock:
            notice, mark = self._episodes.hear(event), self._marks.hear(event)
            if notice is not None and notice.state == "cleared":
                self._keep_clearing(notice)
            for sender in self._senders:
                if own := (notice if sender.receiver.grafana is None else mark):
                    sender.add(own)
                    self._has_news = True
                    if not sender.receiver.is_read_by_people:
                        sender.wake()

    def follow(self, present: Present) -> None:
        """Take what the monitor knows now. Heartbeats go on only while this is called every few seconds."""
        self._alive_s = self._host.now_s()
        if self._has_news or present != self._present:
            self._has_news, self._present = False, present
            for sender in self._senders:
                sender.wake()

    def _send(self, receiver: Receiver, message: Message) -> DeliveryResult | None:
        is_alive = self._host.now_s() - self._alive_s < ALIVE_S
        dashboard = self._present.dashboard
        link = self._link or (dashboard and f"{dashboard}/incidents/{{incident}}")
        notices = [one.as_delivered(link) for one in message.notices if is_alive or one.state != "heartbeat"]
        return self._deliver(receiver, message._replace(notices=tuple(notices))) if notices else None

    def close(self) -> None:
        """Stop the senders after a few more seconds of delivery, and report undelivered notifications; idempotent."""
        for name in list(self._episodes.on) if self._game_day else ():
            self.hear({"event": "alarm", "name": name, "state": "cleared", "wall": self._host.wall_s()})
        for sender in self._senders:
            sender.hurry()
        deadline_s = self._host.now_s() + CLOSE_S
        for sender in [] if self._closed else self._senders:
            sender.close(deadline_s)
        self._store.close()
        with self._reporting:
            self._closed = True

    def _say(self, receiver: str, result: DeliveryOutcome, notices: Sequence[Notice], why: str) -> None:
        with self._reporting:
            if self._closed:
                return
            with suppress(Exception):  # a full disk, or a text that cannot be printed, must not silence later alarms
                self._report(receiver, result, notices, why)

    def _sender_of(self, receiver: Receiver) -> Sender:
        return Sender(receiver, self._outbox_of(receiver), self._store, self._say, self._send, self._host)

    def _outbox_of(self, receiver: Receiver) -> NoticeQueue:
        heartbeat, every_s = None, NEVER
        if receiver.heartbeat_s and not self._game_day:
            heartbeat = Notice(WATCHING, "heartbeat", self._episodes.watched, self._host.wall_s(), labels=self._labels)
            every_s = receiver.heartbeat_s
        common = (self._store, receiver.name, heartbeat, every_s)
        if receiver.alertmanager is not None:
            return RepeatedAlarms(*common)
        if not receiver.is_read_by_people:
            return NoticeQueue(*common)
        pace = Pace(receiver.gather, receiver.remind or NEVER, self._calm_s)
        return PeoplesQueue(*common, pace=pace, present=lambda: self._present, wall_of=self._host.wall_of)


def _as_event(notice: Notice) -> Event:
    event: dict[str, Any] = {"event": "alarm", "name": notice.alarm, "state": notice.state, "why": notice.why}
    if notice.state == "cleared":
        return unchecked(event | {"wall": notice.cleared_s, "began": notice.began, "ended": notice.ended})
    fields = ("az", "labels", "severity", "topic", "endpoint", "title", "incident", "kind", "subject", "level")
    event |= {"game_day": notice.game_day} if notice.game_day else {}
    event |= {"withheld": True} if notice.is_withheld else {}
    return unchecked(
        event | {"wall": notice.since_s, "began": notice.began} | {name: getattr(notice, name) for name in fields}
    )


def _take_over(sender: Sender, changes: Sequence[Notice], events: Sequence[Event]) -> None:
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
