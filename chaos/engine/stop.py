"""How a run is asked to end early: by a person, by a stop condition, or by trouble of our own."""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Literal, TypeVar

from reports.rundir.playing import abortable

Ended = Literal["completed", "aborted", "interrupted", "error"]
LOOK_S = 0.2
T = TypeVar("T")


class Stopped(Exception):
    """Raised in the phases that a request to stop cuts short."""


class StopRequest:
    """Set once; the first reason counts. ``hurry`` is set by a second Ctrl-C: what can be skipped is skipped."""

    def __init__(self) -> None:
        self._event = threading.Event()
        self._lock = threading.Lock()
        self.ended: Ended = "completed"
        self.reason = ""
        self.hurry = threading.Event()

    def request(self, ended: Ended, reason: str) -> None:
        """Ask the run to end; everything is healed and a verdict is written all the same."""
        with self._lock:
            if not self._event.is_set():
                self.ended, self.reason = ended, reason
                self._event.set()

    @property
    def requested(self) -> bool:
        return self._event.is_set()

    def wait(self, seconds: float) -> bool:
        """Sleep, but not past a request; whether there is one."""
        return self._event.wait(max(0.0, seconds))

    def check_hurry(self) -> None:
        """Raise :class:`Stopped` if even the final verification is to be skipped."""
        if self.hurry.is_set():
            raise Stopped("a second Ctrl-C")

    def check(self) -> None:
        """Raise :class:`Stopped` where the run was asked to end."""
        if self._event.is_set():
            raise Stopped(self.reason)

    def sleep(self, seconds: float) -> None:
        """Sleep; raise :class:`Stopped` as soon as the run is asked to end."""
        if self.wait(seconds):
            raise Stopped(self.reason)

    def outwait(self, work: Callable[[], T]) -> T | None:
        """What ``work`` returns; None as soon as the run is asked to end. The work is then left to itself."""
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
    """A person may end the run from another process, such as the live page's, just as with one Ctrl-C.
    ``also`` is asked for a further reason."""
    closing = threading.Event()

    def listen(asked: Callable[[], str]) -> None:
        last = False
        while not last:
            last = closing.wait(LOOK_S)
            if reason := asked() or also():
                stop.request("interrupted", reason)

    with abortable(run) as asked:
        thread = threading.Thread(target=listen, args=(asked,), name="aborts", daemon=True)
        thread.start()
        try:
            yield
        finally:
            closing.set()
            thread.join()


@contextmanager
def signals(stop: StopRequest) -> Iterator[None]:
    """SIGINT, SIGTERM and SIGHUP ask the run to end; a second one skips what is not healing or cleaning up.

    Under ``nohup`` a run goes on when its terminal is closed. Without it, the shell and the kernel both send a SIGHUP:
    that is no hurry.
    """

    def handler(number: int, frame: Any) -> None:
        if stop.requested and number != signal.SIGHUP:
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
