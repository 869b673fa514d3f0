"""``stream.json``: what consumers of the load's stream were given, in the order in which they got it."""

from __future__ import annotations

import msgspec


class Delivery(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A stream record received at ``t_ns`` (history clock). ``old`` and ``new`` are value IDs, or None for no item."""

    t_ns: int
    shard: str
    sequence: str
    key: str
    old: str | None
    new: str | None


class Reading(msgspec.Struct, frozen=True, kw_only=True):
    """The stream records that one consumer received. ``error``, if set, says why they are incomplete."""

    consumer: str
    records: list[Delivery]
    error: str | None = None


class StreamReadings(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of ``stream.json``: the records that each consumer read from a table's change stream."""

    schema: int = 1
    table: str
    readings: list[Reading]
