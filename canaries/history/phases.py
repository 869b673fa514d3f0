"""Breaks request latency down into phases, per endpoint and for new and reused connections. Pure."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Container, Iterator
from statistics import median
from typing import Final

from reports.rundir.probes import Probe

PHASES: Final = {
    "lookup": "look-up",
    "connect": "connect",
    "tls": "TLS",
    "first_byte": "first byte",
    "answer": "answer",
}
"""In their order, and what people call them. Each lasts from the end of the one before."""
RECENT: Final = 100


def phases_of(probe: Probe) -> Iterator[tuple[str, str, float]]:
    """Yield (kind of connection, phase, milliseconds) for each timed request phase of a successful probe."""
    if probe.outcome == "ok" and isinstance(probe.phases_ms, dict):
        connection = "fresh" if "connect" in probe.phases_ms else "kept"
        yield from ((connection, phase, ms) for phase, ms in probe.phases_ms.items() if phase in PHASES)


class RecentPhases:
    """Request phase timings of the last :data:`RECENT` correct answers, per endpoint and kind of connection."""

    def __init__(self) -> None:
        self._times: dict[tuple[str, str, str], deque[float]] = defaultdict(lambda: deque(maxlen=RECENT))

    def take(self, probe: Probe) -> None:
        for connection, phase, ms in phases_of(probe):
            self._times[probe.endpoint_az, connection, phase].append(ms)

    def keep_only(self, endpoints: Container[str]) -> None:
        for key in [key for key in self._times if key[0] not in endpoints]:
            del self._times[key]

    def medians(self) -> dict[str, dict[str, dict[str, float]]]:
        """The median duration of each request phase in milliseconds, by endpoint, kind of connection and phase."""
        found: dict[str, dict[str, dict[str, float]]] = {}
        for (endpoint, connection, phase), times in sorted(self._times.items()):
            found.setdefault(endpoint, {}).setdefault(connection, {})[phase] = round(median(times), 2)
        return found
