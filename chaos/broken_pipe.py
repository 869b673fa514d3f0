"""What is said while nobody may be listening any more.

A game day heals and tears down, too, when its terminal is closed or its reader ends (``2>&1 | head``): ``rich`` would
end the process with the first line that has nowhere to go. And its exit code is its verdict's, whoever reads the JSON
(``--json | head -1``), where ``click`` would make it 1.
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
"""What a pipe without a reader says, and a terminal that was closed."""


def _spelled(error: UnicodeError) -> tuple[str, int]:
    """What a terminal's character set lacks, as JSON spells it: objects on stdout stay what they were."""
    assert isinstance(error, UnicodeEncodeError)
    return json.dumps(error.object[error.start : error.end])[1:-1], error.end


SPELLED = "blackstart.spelled"
codecs.register_error(SPELLED, _spelled)


class WhileHeard:
    """A text stream on a file descriptor, which leads nowhere once its reader is gone. Other failures, a full disk
    say, do the same to what is only ``progress``; results must not be cut short in silence, and raise them."""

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
        """What the stream still holds goes the same way, and what others write to this descriptor, too."""
        if not self._progress and error.errno not in READER_GONE:
            raise error
        nowhere = os.open(os.devnull, os.O_WRONLY)
        os.dup2(nowhere, self._stream.fileno())
        os.close(nowhere)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


@contextmanager
def hangup_interrupts() -> Iterator[None]:
    """A closed terminal, or a service manager, ends what is done here as Ctrl-C does: nothing is left half done.

    Whoever started the command under ``nohup`` wants it to go on, and it does.
    """

    def interrupt(number: int, frame: Any) -> None:
        # The shell and the kernel both send one: the second must not cut short what the first began.
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        raise KeyboardInterrupt

    heeded = [it for it in (signal.SIGTERM, signal.SIGHUP) if signal.getsignal(it) is not signal.SIG_IGN]
    before = {number: signal.signal(number, interrupt) for number in heeded}
    try:
        yield
    finally:
        for number, old in before.items():
            signal.signal(number, old)
