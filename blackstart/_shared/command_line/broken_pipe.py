"""Output streams that survive a broken pipe or a closed terminal.

A game day must still revert faults and tear down (``2>&1 | head``), but ``rich`` exits on the first failed write. The
exit code must remain the verdict's (``--json | head -1``), but ``click`` would make it 1.
"""

from __future__ import annotations

import codecs
import errno
import json
import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TextIO

READER_GONE = (errno.EPIPE, errno.EIO)
"""The errors of a broken pipe and of a closed terminal."""


def _spelled(error: UnicodeError) -> tuple[str, int]:
    """Replace unencodable characters with JSON escapes, so that JSON on stdout keeps its value."""
    assert isinstance(error, UnicodeEncodeError)
    return json.dumps(error.object[error.start : error.end])[1:-1], error.end


SPELLED = "blackstart.spelled"
codecs.register_error(SPELLED, _spelled)


class WhileHeard:
    """A text stream that discards output once its reader is gone. Other errors, such as a full disk, are ignored only
    on a ``progress`` stream: results must not be truncated silently."""

    def __init__(self, stream: TextIO, *, progress: bool) -> None:
        self._stream = stream
        self._progress = progress

    def write(self, text: str) -> int:
        try:
            return self._stream.write(text)
        except UnicodeEncodeError as error:
            return self.write(text.encode(error.encoding, SPELLED).decode(error.encoding))
        except OSError as error:
            self._give_up(error)
            return len(text)

    def flush(self) -> None:
        try:
            self._stream.flush()
        except OSError as error:
            self._give_up(error)

    def _give_up(self, error: OSError) -> None:
        """Handle a write error: re-raise it if it matters, else redirect the stream's descriptor to /dev/null."""
        if not self._progress and error.errno not in READER_GONE:
            raise error
        nowhere = os.open(os.devnull, os.O_WRONLY)
        os.dup2(nowhere, self._stream.fileno())
        os.close(nowhere)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


@contextmanager
def hangup_interrupts() -> Iterator[None]:
    """Treat SIGHUP and SIGTERM like Ctrl-C, so that cleanup runs.

    A signal that is already ignored, as under ``nohup``, stays ignored.
    """

    def interrupt(number: int, frame: Any) -> None:
        # The shell and the kernel both send one: the second must not interrupt the cleanup.
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        raise KeyboardInterrupt

    heeded = [it for it in (signal.SIGTERM, signal.SIGHUP) if signal.getsignal(it) is not signal.SIG_IGN]
    before = {number: signal.signal(number, interrupt) for number in heeded}
    try:
        yield
    finally:
        for number, old in before.items():
            signal.signal(number, old)


@contextmanager
def signals_interrupt() -> Iterator[None]:
    """Between two game days, SIGTERM and SIGHUP do what Ctrl-C does, so that the deployment is taken down."""
    before = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with hangup_interrupts():
            yield
    finally:
        signal.signal(signal.SIGTERM, before)


@contextmanager
def deferred_signals() -> Iterator[list[int]]:
    """Record the first termination signal; a second one interrupts."""
    got: list[int] = []

    def note(number: int, frame: object) -> None:
        if got:
            raise KeyboardInterrupt
        got.append(number)

    hangup = [] if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN else [signal.SIGHUP]  # ignored under nohup
    before = {number: signal.signal(number, note) for number in (signal.SIGINT, signal.SIGTERM, *hangup)}
    try:
        yield got
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
