"""Finds what else a recording has written beside its main write, and tells whose reads are whose. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence

from loadgen.journey.generators.recording import Exchange

WRITES_MAX = 20
"""So many other writes are considered for a journey."""


def other_writes(exchanges: Sequence[Exchange], main: Exchange, marker: str) -> list[Exchange]:
    """The uploads, and the POSTs of the marker, that go to other routes than the main write; one for each route."""
    by_route: dict[tuple[str, str, bool], Exchange] = {}
    for exchange in exchanges:
        if exchange.origin != main.origin or not exchange.succeeded or exchange.is_query or exchange.is_unsupported:
            continue
        if exchange.files or (exchange.has(marker) and not _edits(exchange, marker)):
            by_route.setdefault(_route_of(exchange), exchange)
    by_route.pop(_route_of(main), None)
    return list(by_route.values())[:WRITES_MAX]


def _edits(exchange: Exchange, marker: str) -> bool:
    """Whether it seems to change an item that exists, such as that of the main write."""
    last_segment = exchange.path.rstrip("/").rpartition("/")[2]
    names_an_item = re.search(r"\d", last_segment) is not None or marker.lower() in last_segment.lower()
    return exchange.method != "POST" or names_an_item


def _route_of(exchange: Exchange) -> tuple[str, str, bool]:
    return re.sub(r"[^/]*\d[^/]*", "*", exchange.path), exchange.procedure, bool(exchange.files)


def name_of(write: Exchange) -> str:
    """A word for what a write makes, such as ``comments``."""
    words = [segment for segment in write.path.split("/") if segment.isalpha()]
    return write.procedure or (words[-1] if words else "other")


def reads_another(page: Exchange, write: Exchange, others: Sequence[Exchange]) -> bool:
    """Whether a request lies closer below another write's path. In a new database, both items may have the id 1."""
    is_later_read = page.is_query and page.number > write.number
    return is_later_read and any(_nearness(page, other) > _nearness(page, write) for other in others)


def _nearness(page: Exchange, write: Exchange) -> int:
    collection = write.path.rstrip("/")
    return len(collection) if f"{page.path}/".startswith(f"{collection}/") else 0
