"""Detects a total outage from individual probes, without waiting for alarm windows that last minutes. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Final

from reports.rundir.probes import Probe

OUTAGE_S: Final = 30.0


class TotalOutage:
    """Detects that all probes to all ``zones`` have failed for :data:`OUTAGE_S`. Probes may come out of order."""

    def __init__(self, zones: Iterable[str]) -> None:
        self._zones = set(zones)
        self._good_s = -math.inf
        """When the newest good probe was sent."""
        self._failed_s: dict[str, tuple[float, float]] = {}
        """By zone, when the first and the last failed probe after that were sent."""
        self._out: set[str] = set()

    def take(self, probe: Probe) -> bool:
        """Note one probe; returns whether there is a total outage now."""
        if probe.good:
            self._good_s = max(self._good_s, probe.boot)
            self._failed_s.clear()
            self._out.clear()
        elif probe.boot > self._good_s:
            first, last = self._failed_s.get(probe.endpoint_az, (probe.boot, probe.boot))
            self._failed_s[probe.endpoint_az] = (min(first, probe.boot), max(last, probe.boot))
            if max(last, probe.boot) - min(first, probe.boot) >= OUTAGE_S:
                self._out.add(probe.endpoint_az)
        return self._out >= self._zones
