"""Reads each additional data source in its own thread, so that a slow one delays neither alarms nor other sources."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, suppress
from queue import Empty, SimpleQueue
from typing import Final

from canaries.sources.counts import Counts, Source, SourceReading, Span, UnreadableSource

BEHIND_MAX: Final = 3
"""Spans that may wait for a source."""
FOLLOW_S: Final = 1.0


class Readers:
    """Reads request counts from the named data sources in the background, with one thread per source."""

    def __init__(self, sources: Mapping[str, Source]) -> None:
        self._asked = {name: SimpleQueue[Span | None]() for name in sources}
        self._read = SimpleQueue[SourceReading]()
        self._threads = [threading.Thread(target=self._serve, args=one, daemon=True) for one in sources.items()]
        for thread in self._threads:
            thread.start()

    def ask(self, name: str, span: Span) -> None:
        """Ask a data source's reader thread for the request counts of a span of time, without blocking."""
        if self._asked[name].qsize() < BEHIND_MAX:
            self._asked[name].put(span)
        else:
            self._read.put(span.reading(name, Counts(), "takes too long to answer"))

    def readings(self) -> Iterator[SourceReading]:
        """Yield the source readings that have arrived since the last call."""
        while not self._read.empty():
            yield self._read.get()

    def close(self, limit_s: float) -> None:
        """Stop the reader threads, waiting up to ``limit_s`` for pending reads."""
        deadline = time.monotonic() + limit_s
        for asked in self._asked.values():
            asked.put(None)
        for thread in self._threads:
            thread.join(max(0.0, deadline - time.monotonic()))

    def _serve(self, name: str, source: Source) -> None:
        with closing(source):
            while (span := self._next_span(name, source)) is not None:
                try:
                    self._read.put(span.reading(name, source.count(span)))
                except UnreadableSource as error:
                    self._read.put(span.reading(name, Counts(), str(error)))
                except Exception as error:  # a thread that died would leave its last figures standing
                    self._read.put(span.reading(name, Counts(), f"cannot be read: {type(error).__name__}"))

    def _next_span(self, name: str, source: Source) -> Span | None:
        while True:
            with suppress(Empty):
                return self._asked[name].get(timeout=FOLLOW_S)
            with suppress(Exception):  # the next count says what is wrong
                source.follow()
