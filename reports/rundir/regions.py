"""``regions.json``: each region's contents of the load's global table after writes stopped."""

from __future__ import annotations

import msgspec


class RegionItems(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of ``regions.json``. ``regions`` has each region's value IDs by key, or None if it could not be
    read. ``waited_s`` is how long the regions were given to converge."""

    schema: int = 1
    table: str
    regions: dict[str, dict[str, str] | None]
    waited_s: float = 0.0
