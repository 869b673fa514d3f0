"""``stream.json``: what consumers of the load's stream were given, in the order in which they got it."""

from __future__ import annotations

import msgspec


class Delivery(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One record. ``t_ns`` is on the clock of the histories; ``old`` and ``new`` are ids of values, None: no item."""

    t_ns: int
    shard: str
    sequence: str
    key: str
    old: str | None
    new: str | None


class Reading(msgspec.Struct, frozen=True, kw_only=True):
    """One consumer's records. ``error`` is why they are incomplete."""

    consumer: str
    records: list[Delivery]
    error: str | None = None


class StreamReadings(msgspec.Struct, frozen=True, kw_only=True):
    """The file."""

    schema: int = 1
    table: str
    readings: list[Reading]
