"""Keeps the availability by data source, and the timings of request phases, for long-running canaries."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final

from blackstart._shared.web.tls_settings import tls_of
from canaries.alarms.availability import Window
from canaries.config import Endpoint
from canaries.history.phases import RecentPhases
from canaries.sources.api import Access
from canaries.sources.counts import CANARIES, Counts, Labels, SourceReading, Span
from canaries.sources.histories import Histories
from canaries.sources.prometheus import Prometheus
from canaries.sources.readers import Readers, Source
from canaries.sources.store import FILE, Store
from canaries.watch.source import SecondSource

CLOSE_S: Final = 3.0
COUNT_BYTES: Final = 300


class Overview:
    """Stores the request counts of canaries and other sources in ``directory``. ``table`` is the endpoints' default.

    ``write`` performs each write, or puts it off; it is also given the bytes of memory that the write holds.
    """

    def __init__(
        self,
        directory: Path,
        endpoints: Iterable[Endpoint],
        table: str,
        sources: Iterable[SecondSource] = (),
        write: Callable[[Callable[[], object], int], object] = lambda write, size: write(),
    ) -> None:
        self.phases = RecentPhases()
        self.newest: dict[str, SourceReading] = {}
        self._table = table
        self._write = write
        self.watch(endpoints)
        self._store = Store(directory / FILE)
        opened = {source.name: _opened(source) for source in sources}
        self.sources = tuple(opened)
        self._readers = Readers(opened)

    def watch(self, endpoints: Iterable[Endpoint]) -> None:
        """Go on with these endpoints, and forget all others."""
        self._labels = {one.az: Labels(one.service, _table_of(one, self._table), one.zone, one.az) for one in endpoints}
        self.phases.keep_only(self._labels)

    def add(self, window: Window, end_wall: float) -> None:
        """Store a window of the canaries, and ask the other sources about the same time."""
        span, counts = Span(window.begin_s, window.end_s, end_wall), Counts()
        counts.labels_max = math.inf  # the watch file limits them
        for (endpoint, op, result), count in window.results.items():
            labels = self._labels.get(endpoint) or Labels(endpoint=endpoint)  # it was removed during the window
            counts.add(labels._replace(operation=op), result, count)
        self._keep(span.reading(CANARIES, counts))
        self._readers.ask(span)

    def look(self) -> list[SourceReading]:
        """Store and return the readings that the other data sources have delivered since the last call."""
        return [self._keep(reading) for reading in self._readers.readings()]

    def close(self) -> None:
        """Wait briefly for pending source readings, store them, and close the database."""
        self._readers.close(CLOSE_S)
        self.look()
        self._store.close()

    def _keep(self, reading: SourceReading) -> SourceReading:
        self._write(partial(self._store.add, reading), COUNT_BYTES * (1 + len(reading.counts)))
        self.newest[reading.source] = reading
        return reading


def _table_of(endpoint: Endpoint, default: str) -> str:
    return "" if endpoint.steps else endpoint.table or default


def _opened(source: SecondSource) -> Source:
    if source.prometheus is not None:
        access = Access(source.tenant, tls_of(source.tls), source.use_proxy)
        return Prometheus(source.prometheus, source.query, source.authorization_file, access=access).count
    return Histories(Path(source.histories or "").expanduser()).count
