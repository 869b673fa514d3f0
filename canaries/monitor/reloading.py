"""Reads files again when they have changed, or at SIGHUP. A large one takes seconds, so a thread does that."""

from __future__ import annotations

import os
import signal
import threading
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from types import FrameType
from typing import Any, Final, Generic, TypeVar

from blackstart._shared.background import in_background

POLL_S: Final = 1.0
"""A change must also last so long, since editors save in several steps."""
T = TypeVar("T")


class Reloader(Generic[T]):
    """Reloads one file in a thread when it has changed, or at SIGHUP.

    Make it before the file is first read, so that no change is missed. Only a regular file is ever read again.
    """

    def __init__(self, name: str | None) -> None:
        self.results: deque[T | Exception] = deque(maxlen=1)
        """What the latest reading has returned or raised, until the monitor takes it."""
        self._path = Path(name or "-")
        self.is_possible = name not in (None, "-") and self._path.is_file()
        self._loaded = self._seen = self._content() if self.is_possible else None
        self._is_asked = False

    def ask(self) -> None:
        """Have the file read again, even if it has not changed."""
        self._is_asked = True

    def look(self, load: Callable[[], T]) -> None:
        before, self._seen = self._seen, self._content()
        if self._is_asked or before == self._seen != self._loaded:
            self._is_asked, self._loaded = False, self._seen
            try:
                self.results.append(load())
            except Exception as error:  # no file may end monitoring
                self.results.append(error)

    def keep_looking(self, load: Callable[[], T], closing: threading.Event) -> None:
        while not closing.wait(POLL_S):
            self.look(load)

    def _content(self) -> bytes | None:
        try:
            return self._path.read_bytes()
        except OSError:
            return None


@contextmanager
def reloading(loads: Mapping[Reloader[Any], Callable[[], object]]) -> Iterator[None]:
    """Let each reloader call its function, in a thread of its own, for as long as the block lasts."""
    reloaders = [reloader for reloader in loads if reloader.is_possible]
    before, had_terminal = signal.getsignal(signal.SIGHUP), os.isatty(2)

    def hang_up(number: int, frame: FrameType | None) -> None:
        if had_terminal and not os.isatty(2) and callable(before):
            before(number, frame)  # a terminal that is closed still ends the canaries
        for reloader in reloaders:
            reloader.ask()

    if reloaders:
        signal.signal(signal.SIGHUP, hang_up)
    with ExitStack() as threads:
        for reloader in reloaders:
            threads.enter_context(in_background(partial(reloader.keep_looking, loads[reloader]), "reload"))
        yield
