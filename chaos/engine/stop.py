"""Requests to end a run early: from the user, a stop condition or a platform error."""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

from blackstart._shared import timekeeping
from blackstart._shared.background import in_background
from reports.rundir.playing import abortable
from reports.rundir.vocabulary.game_days import Ended

LOOK_S = 0.2
T = TypeVar("T")


class Stopped(Exception):
    """Raised in the phases that a request to stop cuts short."""


class StopRequest:
    """A request to end the run; the first reason wins. A second Ctrl-C sets ``hurry``, which skips optional steps."""

    def __init__(self) -> None:
        self._event = timekeeping.event()
        self._lock = threading.Lock()
        self.ended: Ended = "completed"
        self.reason = ""
        self.hurry = timekeeping.event()

    def request(self, ended: Ended, reason: str) -> None:
        """Ask the run to end. Faults are still reverted and a verdict is written."""
        with self._lock:
            if not self._event.is_set():
                self.ended, self.reason = ended, reason
                self._event.set()

    @property
    def requested(self) -> bool:
        return self._event.is_set()

    def wait(self, seconds: float) -> bool:
        """Sleep, waking early on a stop request; return whether there is one."""
        return self._event.wait(max(0.0, seconds))

    def check_hurry(self) -> None:
        """Raise :class:`Stopped` if even the final verification is to be skipped."""
        if self.hurry.is_set():
            raise Stopped("a second Ctrl-C")

    def check(self) -> None:
        """Raise :class:`Stopped` if the run was asked to end."""
        if self._event.is_set():
            raise Stopped(self.reason)

    def sleep(self, seconds: float) -> None:
        """Sleep; raise :class:`Stopped` as soon as the run is asked to end."""
        if self.wait(seconds):
            raise Stopped(self.reason)

    def outwait(self, work: Callable[[], T]) -> T | None:
        """Run ``work`` in a thread and return its result. On a stop request, abandon it and return None."""
        result: Future[T] = Future()

        def run() -> None:
            try:
                result.set_result(work())
            except Exception as error:
                result.set_exception(error)

        threading.Thread(target=run, daemon=True).start()
        while not wait([result], LOOK_S).done:
            if self.requested:
                return None
        return result.result()


@contextmanager
def aborts(stop: StopRequest, run: Path, also: Callable[[], str] = str) -> Iterator[None]:
    """Treat an abort from another process, such as the live page, like one Ctrl-C. ``also`` is polled for other reasons
    to stop."""

    def listen(closing: threading.Event) -> None:
        last = False
        while not last:
            last = closing.wait(LOOK_S)
            if reason := asked() or also():
                stop.request("interrupted", reason)

    with abortable(run) as asked, in_background(listen, "aborts"):
        yield


@contextmanager
def following(leader: StopRequest, stop: StopRequest) -> Iterator[None]:
    """Within the block, pass on to ``stop`` what is asked of ``leader``, which outlives it."""

    def follow(closing: threading.Event) -> None:
        while not closing.wait(LOOK_S):
            if leader.requested:
                stop.request(leader.ended, leader.reason)
            if leader.hurry.is_set():
                stop.hurry.set()

    with in_background(follow, "following"):
        yield


class _Supervision:
    """The one hook that Python has for a thread's crash, shared by the runs that this process plays side by side."""

    def __init__(self) -> None:
        self._runs: list[StopRequest] = []
        self._previous = threading.excepthook
        self._lock = threading.Lock()

    def add(self, stop: StopRequest) -> None:
        with self._lock:
            if not self._runs:
                self._previous, threading.excepthook = threading.excepthook, self._crashed
            self._runs.append(stop)

    def remove(self, stop: StopRequest) -> None:
        with self._lock:
            self._runs.remove(stop)
            if not self._runs:
                threading.excepthook = self._previous

    def _crashed(self, crash: threading.ExceptHookArgs) -> None:
        name = crash.thread.name if crash.thread else "?"
        for stop in list(self._runs):  # a thread does not say which run it belongs to
            stop.request("error", f"the thread '{name}' failed: {crash.exc_type.__name__}: {crash.exc_value}")
        self._previous(crash)


_SUPERVISION = _Supervision()


@contextmanager
def thread_crashes(stop: StopRequest) -> Iterator[None]:
    """Within the block, stop the run if a thread crashes: a dead observer would keep its last good state."""
    _SUPERVISION.add(stop)
    try:
        yield
    finally:
        _SUPERVISION.remove(stop)


@contextmanager
def signals(stop: StopRequest, *, at_once: bool = False) -> Iterator[None]:
    """Make SIGINT, SIGTERM and SIGHUP stop the run in this block; a second skips all but rollback and cleanup.

    With ``at_once`` the first one does, for a run whose verdict nobody would read.

    Under ``nohup`` a run survives its terminal. Otherwise the shell and the kernel both send SIGHUP, so SIGHUP never
    counts as a second signal.
    """

    def handler(number: int, frame: Any) -> None:
        if at_once or (stop.requested and number != signal.SIGHUP):
            stop.hurry.set()
        stop.request("interrupted", f"a person stopped the run ({signal.Signals(number).name})")

    heeded = [signal.SIGINT, signal.SIGTERM]
    if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        heeded.append(signal.SIGHUP)
    before = {number: signal.signal(number, handler) for number in heeded}
    try:
        yield
    finally:
        for number, old in before.items():
            signal.signal(number, old)
