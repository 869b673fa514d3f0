"""Keeps a monitor's uptime and incidents in line with the slices of its places, whenever those arrive."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from itertools import groupby
from pathlib import Path
from typing import Final, NamedTuple

from canaries.config import SUCCESSES
from canaries.history.incidents import Incident, Incidents, read_incidents
from canaries.history.series import COARSE_S, Series, block_of
from canaries.places.agreement import agreement
from canaries.places.corrections import Outage, corrections, outages_of
from canaries.places.journal import Journal

BLOCKS_A_LOOK: Final = 4
"""So that days of slices do not hold up the alarms."""
AFTER_START_S: Final = 1800.0
"""So much history is worked out again at each start: a power cut may have taken the end of the series."""
CORRECTING_S: Final = 600.0
"""For so long after a late slice, incidents are corrected: the alarms that it is about may have yet to clear."""
LOOK_BACK_S: Final = 3600.0
PRUNE_S: Final = 3600.0


class Judged(NamedTuple):
    """How an endpoint's outages are recognized, and an incident of its alarm."""

    step_s: float
    in_a_row: int
    incident: Incident


class Historian:
    """Times are Unix seconds. Its methods raise :class:`sqlite3.Error`, and can then be called again."""

    def __init__(self, journal: Journal, series: Series, incidents: Incidents, directory: Path, now: float) -> None:
        self.has_more = False
        """Whether the last look has left some five minutes to do."""
        self._journal, self._series, self._incidents, self._directory = journal, series, incidents, directory
        self._started: float | None = now
        self._late = Outage(now, now)
        self._correct_until = self._prune_at = now

    def note_late(self, begin: float, end: float, now: float) -> None:
        """Note a time of which a place has given no results as they came."""
        if now < self._correct_until:
            begin, end = min(begin, self._late.began), max(end, self._late.ended)
        self._late, self._correct_until = Outage(begin, end), now + CORRECTING_S

    def count(self, known_until: float, agree: int | None, now: float) -> None:
        """Store the uptime of the five minutes that have changed, as far as all places that report have told it."""
        if self._started is not None:
            self._begin(self._started)
        changed = [
            (block, changes) for block, changes in self._journal.changed().items() if block - COARSE_S < known_until
        ]
        self.has_more = len(changed) > BLOCKS_A_LOOK
        for block, changes in changed[:BLOCKS_A_LOOK]:
            begin, end = block - COARSE_S, min(block, known_until)
            slices = self._journal.slices(begin, end)
            agreed = agreement(slices, begin, end, self._journal.maintenance(begin, end), agree)
            if slices:
                self._series.replace_uptime(block, agreed.uptimes)
            self._journal.settle(block, changes if end == block else None, agreed.failures)
        if now >= self._prune_at:
            self._prune_at = now + PRUNE_S
            self._journal.prune(now)

    def _begin(self, started: float) -> None:
        blocks = [block_of(started) - COARSE_S * age for age in range(math.ceil(AFTER_START_S / COARSE_S))]
        self._journal.change(blocks)
        self.note_late(min(self._journal.changed()) - COARSE_S, started, started)
        self._started = None

    def correct(self, endpoints: Mapping[str, Judged], known_until: float, now: float) -> Iterator[tuple[str, float]]:
        """Correct the incidents that have ended. Yields the endpoints whose open one has begun earlier, and when."""
        if now >= self._correct_until or self.has_more:
            return
        since = self._late.began - LOOK_BACK_S
        incidents = read_incidents(self._directory, since=since)
        by_name: dict[str, list[Incident]] = {}
        for incident in incidents:
            by_name.setdefault(incident.name, []).append(incident)
        for name, group in groupby(self._journal.failures(since), lambda failure: failure.endpoint):
            if name not in endpoints:
                continue
            failures, (step_s, in_a_row, model) = list(group), endpoints[name]
            outages, own = outages_of(failures, step_s, in_a_row), by_name.get(model.name, [])
            corrected = corrections(model, own, failures, outages, self._late, known_until - SUCCESSES * step_s)
            self._incidents.correct([one for one in corrected.stored if one not in own], corrected.deleted)
            if corrected.began is not None:
                yield name, corrected.began
