"""Runs a function in a background thread for as long as a ``with`` block lasts."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

from blackstart._shared import timekeeping


@contextmanager
def in_background(work: Callable[[threading.Event], object], name: str) -> Iterator[None]:
    """Run ``work`` in a thread. Its event is set when the block ends, which then waits for it to return."""
    closing = timekeeping.event()
    thread = timekeeping.start(partial(work, closing), name)
    try:
        yield
    finally:
        closing.set()
        thread.join()
