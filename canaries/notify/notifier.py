"""Sends notifications in the background, one thread per receiver, so that a hanging one blocks no other.

Results are logged as ``notify`` events, from which restarted canaries know which notifications were delivered.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final, Literal, Protocol

from canaries.notify.delivery import DeliveryResult, deliver
from canaries.notify.episodes import Episodes, Notice
from canaries.notify.file import NotifyFile, Receiver
from canaries.notify.marks import GameDayMarks
from canaries.notify.outbox import NEVER, NoticeQueue, Outbox, RepeatedAlarms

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

    def __init__(self, receiver: Receiver, outbox: Outbox, report: DeliveryReport, alive: Callable[[], bool]) -> None:
        self.receiver = receiver
        self._alive = alive
        self._outbox = outbox
        self._report = report
        self._failing = False
        self._said: set[tuple[str, str]] = set()
        """Notifications already reported as delivered or refused; Alertmanager gets repeats."""
        self._closed = False
        self._sending = self._telling = False
        """The receiver is being spoken to; its answer is being reported."""
        self._changed = threading.Condition()
        self._thread = threading.Thread(target=self._speak, name=f"notify {receiver.name}", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def add(self, notice: Notice) -> None:
        """Queue a notification; returns at once."""
        with self._changed:
            dropped = self._outbox.add(notice, time.monotonic())
            self._changed.notify_all()
        if dropped:
            self._report(self.receiver.name, "given-up", dropped, "too many alarms are waiting")

    def close(self, deadline_s: float) -> None:
        """Keep delivering until the deadline (monotonic), then stop and report the undelivered notifications."""
        with self._changed:
            # A success that nobody wrote down would be repeated by the next canaries.
            while self._telling or ((self._outbox.left() or self._sending) and not self._failing):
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
                    due = self._outbox.due_s()
                    self._changed.wait(None if due == NEVER else max(0.01, due - time.monotonic()))
                self._sending = True
            answer = deliver(self.receiver, notices)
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
        taken = () if self._closed else self._outbox.take(now_s)
        notices = tuple(it for it in taken if it.state != "heartbeat" or self._alive())
        if taken and not notices:
            self._outbox.told((), now_s)
        return notices

    def _judge(self, notices: Sequence[Notice], answer: DeliveryResult) -> list[tuple[Result, Sequence[Notice]]]:
        """Record a delivery attempt's result in the outbox; return the outcomes to report, with their notifications."""
        now_s = time.monotonic()
        news = [it for it in notices if it.alarm != WATCHING and (it.id, it.state) not in self._said]
        recovered, first = answer.ok and self._failing, not answer.ok and not self._failing
        self._failing = not answer.ok
        if answer.ok:
            self._outbox.told(notices, now_s)
            self._said = {(it.id, it.state) for it in notices if it.state == "fired"}
            return [("told", news)] if news or recovered else []
        if answer.refused:
            self._outbox.refused(notices, now_s)
            self._said = {(it.id, it.state) for it in notices}
            return [("given-up", news)] if news or first else []
        dropped = self._outbox.failed(now_s)
        found: list[tuple[Result, Sequence[Notice]]] = [("failing", news)] if first else []
        return [*found, ("given-up", dropped)] if dropped else found


class Notifier:
    """Sends a run's notifications to all receivers of a notify file. For the arguments, see :class:`Episodes`.

    A game day sends no heartbeats, since their end would page. Its alarms end with it, as its cluster does.
    There are also no heartbeats if ``watching`` is false.
    """

    def __init__(
        self,
        file: NotifyFile,
        watched: str,
        look_back_s: float,
        report: DeliveryReport,
        game_day: str = "",
        *,
        watching: bool = True,
    ) -> None:
        self._game_day = game_day
        self._report = report
        self._reporting = threading.Lock()
        self._closed = False
        self._episodes = Episodes(watched, look_back_s, game_day)
        self._marks = GameDayMarks(watched, game_day)
        beat = Notice(WATCHING, "heartbeat", watched, time.time()) if watching and not game_day else None
        self._senders = [Sender(it, outbox_of(it, beat), self._say, self._is_alive) for it in file.receivers]
        self._of_alarms = [it for it in self._senders if it.receiver.grafana is None]
        self._of_faults = [it for it in self._senders if it.receiver.grafana is not None]
        self._alive_s = time.monotonic()

    def resume(self, events: Iterable[Mapping[str, Any]]) -> None:
        """Replay the events of earlier canaries and queue undelivered notifications. Call it before :meth:`start`."""
        cleared: list[Notice] = []
        heard: dict[str, set[tuple[str, str]]] = {}
        for event in events:
            self._marks.hear(event)
            if event["event"] == "notify":
                if event["result"] == "told":
                    heard.setdefault(event["receiver"], set()).update(
                        (it["id"], it["state"]) for it in event["notices"]
                    )
            elif (notice := self._episodes.hear(event)) is not None and notice.state == "cleared":
                cleared.append(notice)
        for sender in self._of_alarms:
            knows = heard.get(sender.receiver.name, set())
            for notice in cleared:
                if (notice.id, "fired") in knows and (notice.id, "cleared") not in knows:
                    sender.add(notice)
            for notice in self._episodes.on.values():
                if (notice.id, "fired") not in knows or sender.receiver.alertmanager is not None:
                    sender.add(notice)

    def start(self) -> None:
        """Start the sender threads."""
        for sender in self._senders:
            sender.start()

    def hear(self, event: Mapping[str, Any]) -> None:
        """Queue the notifications and annotations that a run event causes, without blocking."""
        if (notice := self._episodes.hear(event)) is not None:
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
        deadline_s = time.monotonic() + CLOSE_S
        for sender in [] if self._closed else self._senders:
            sender.close(deadline_s)
        with self._reporting:
            self._closed = True

    def _say(self, receiver: str, result: Result, notices: Sequence[Notice], why: str) -> None:
        with self._reporting:
            if self._closed:
                return
            try:
                self._report(receiver, result, notices, why)
            except OSError:
                pass  # a full disk must not silence the alarms that follow


def outbox_of(receiver: Receiver, heartbeat: Notice | None) -> Outbox:
    """Create a receiver's outbox: one that repeats alarms for Alertmanager, a send-once queue for the others."""
    kind = NoticeQueue if receiver.alertmanager is None else RepeatedAlarms
    return kind() if heartbeat is None or not receiver.heartbeat_s else kind(heartbeat, receiver.heartbeat_s)
