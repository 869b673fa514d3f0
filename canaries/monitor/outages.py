"""Recognizes the alarms of canaries and of sources that are about one outage, so that people get one message. Pure.

Times are Unix seconds.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final, NamedTuple

SAME_TIME_S: Final = 120.0
"""Incidents that begin so close together are taken for one."""
TRAILING_S: Final = 1800.0
LINGER_S: Final = 60.0
"""After an outage, its other alarms have so long to clear by themselves."""


class Witness(NamedTuple):
    """An alarm on availability that has fired."""

    name: str
    began: float
    service: str
    source: str
    """Empty for the canaries."""
    is_critical: bool
    is_broad: bool = False
    """Whether most of a source's requests fail, and not just those of one table or route."""
    subjects: frozenset[str] = frozenset()
    """The tables or routes to which its rule is limited."""
    zones: frozenset[str] = frozenset()
    """The zones or endpoints that it is known to be about."""


@dataclass(slots=True)
class _Outage:
    first: Witness
    firing: dict[str, Witness] = field(default_factory=dict)
    ended: float | None = None
    cleared: float | None = None
    """When the first alarm's incident ended, and when that alarm cleared."""


class Outages:
    """The outages that have alarms. The first alarm of each leads it."""

    def __init__(self) -> None:
        self._outages: dict[str, _Outage] = {}
        """By the name of each alarm that fires."""
        self._of_sources: dict[str, _Outage] = {}
        """The same for those that a source leads. Endpoints are never taken together: each has its own alarm."""

    def join(self, witness: Witness) -> str:
        """Note an alarm that has fired. Returns the name of the one that leads its outage; empty if it does itself."""
        candidates = self._outages if witness.source else self._of_sources
        outage = next((outage for outage in candidates.values() if _is_part_of(witness, outage)), _Outage(witness))
        outage.firing[witness.name] = witness
        self._outages[witness.name] = outage
        if outage.first.source:
            self._of_sources[witness.name] = outage
        return "" if outage.first is witness else outage.first.name

    def leave(self, name: str, ended: float, now: float) -> bool:
        """Note that an alarm has cleared. Returns whether others of its outage still fire."""
        self._of_sources.pop(name, None)
        outage = self._outages.pop(name, None)
        if outage is None:
            return False
        if outage.firing.pop(name) is outage.first:
            outage.ended, outage.cleared = ended, now
        return bool(outage.firing)

    def lingering(self, now: float) -> dict[str, float]:
        """The alarms of sources whose outage has been over for a while, each with its end. Each is returned once."""
        over = {}
        for name, outage in list(self._outages.items()):
            if outage.ended is not None and now - (outage.cleared or now) >= LINGER_S:
                if outage.firing[name].source:
                    over[name] = outage.ended
                self.leave(name, now, now)
        return over


def _is_part_of(witness: Witness, outage: _Outage) -> bool:
    first = outage.first
    if outage.cleared is not None or (witness.is_critical and not first.is_critical):
        return False
    if witness.service and first.service and witness.service != first.service:
        return False
    if abs(witness.began - first.began) <= SAME_TIME_S:
        return any(_is_explained(witness, other) for other in outage.firing.values())
    # While a whole service is down, each of its rare routes begins to fail with its next request.
    is_all_down = any(other.is_broad and other.source == witness.source for other in outage.firing.values())
    return is_all_down and witness.began - first.began <= TRAILING_S


def _is_explained(witness: Witness, by: Witness) -> bool:
    """Whether somebody who knows of one alarm would expect the other. The same time alone may be chance."""
    have_a_zone = bool(witness.zones & by.zones)
    if not witness.source:
        return by.is_broad and have_a_zone
    if not by.source:
        return witness.is_broad or have_a_zone
    if witness.is_broad:
        return by.is_broad
    return by.is_broad or not witness.subjects or bool(witness.subjects & by.subjects)
