"""Progress of a command: a status line on a terminal, otherwise one line per step."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

from rich.console import Console
from rich.status import Status

from chaos.commands.terminal import console

COUNT_EVERY_S = 10.0
"""Minimum interval between lines that differ only in numbers."""


def redraws(out: Console) -> bool:
    """Whether the console can redraw lines: False for a file, a pipe or a dumb terminal."""
    return out.is_terminal and not out.is_dumb_terminal


class Working:
    """Shows on the terminal which step a command is at. ``status`` is None if the output cannot be redrawn."""

    def __init__(self, out: Console, status: Status | None) -> None:
        self._out = out
        self._status = status
        self._step = ""
        self._said_at = 0.0

    def update(self, text: str) -> None:
        """Show the current step; ``text`` may have markup."""
        if self._status is not None:
            self._status.update(text)
            return
        step, now = re.sub(r"[\d.,/]+", "", text).strip(), time.monotonic()
        if step != self._step or now - self._said_at >= COUNT_EVERY_S:
            self._step, self._said_at = step, now
            self._out.print(text, soft_wrap=True)

    def say(self, text: str) -> None:
        """Print plain text above the progress line."""
        self._out.print(text, markup=False)


@contextmanager
def working(text: str) -> Iterator[Working]:
    """Show ``text`` as progress until :meth:`Working.update` replaces it."""
    out = console()
    if redraws(out):
        with out.status(text) as status:
            yield Working(out, status)
        return
    plain = Working(out, None)
    plain.update(text)
    yield plain
