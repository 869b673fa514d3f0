"""Reads each additional data source in its own thread, so that a slow one delays neither alarms nor other sources."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator, Mapping
from queue import SimpleQueue
from typing import Final

from canaries.sources.counts import Counts, SourceReading, Span, UnreadableSource

BEHIND_MAX: Final = 3
"""Windows that may wait for a source."""
Source = Callable[[Span], Counts]


class Readers:
    """Reads request counts from the named data sources in the background, with one thread per source."""

    def __init__(self, sources: Mapping[str, Source]) -> None:
        self._asked = {name: SimpleQueue[Span | None]() for name in sources}
        self._read = SimpleQueue[SourceReading]()
        self._threads = [threading.Thread(target=self._serve, args=one, daemon=True) for one in sources.items()]
        for thread in self._threads:
            thread.start()

    def ask(self, span: Span) -> None:
        """Ask every data source's reader thread for the request counts of a time window, without blocking."""
        for name, asked in self._asked.items():
            if asked.qsize() < BEHIND_MAX:
                asked.put(span)
            else:
                self._read.put(span.reading(name, Counts(), "takes longer than a window to answer"))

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

    def _serve(self, name: str, count: Source) -> None:
        while (span := self._asked[name].get()) is not None:
            try:
                self._read.put(span.reading(name, count(span)))
            except Exception as error:  # a thread that died would leave its last figures standing
                problem = (
                    str(error) if isinstance(error, UnreadableSource) else f"cannot be read: {type(error).__name__}"
                )
                self._read.put(span.reading(name, Counts(), problem))
