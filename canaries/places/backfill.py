"""Keeps a monitor's uptime and incidents in line with the slices of its places, whenever those arrive."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import groupby
from pathlib import Path
from typing import Final

from canaries.history.incidents import AlarmLog, StoredAlarm, read_alarms
from canaries.history.series import Series
from canaries.model.config import SUCCESSES
from canaries.model.timing import COARSE_S, block_of
from canaries.places.agreement import JITTER_S, agreement
from canaries.places.corrections import Judged, Outage, corrections, joined
from canaries.places.journal import Journal

BLOCKS_A_LOOK: Final = 4
"""So that days of slices do not hold up the alarms."""
AFTER_START_S: Final = 1800.0
"""So much history is worked out again at each start: a power cut may have taken the end of the series."""
CORRECTING_S: Final = 600.0
"""For so long after a late slice, alarms are added to: those that it is about may have yet to clear."""
DELIVERING_S: Final = 30.0
"""The other places have so long to deliver the same time. An alarm that one has added alone would stay."""
BURST: str = "burst"
"""The topic of stored errors that have paged nobody."""
LOOK_BACK_S: Final = 3600.0
PRUNE_S: Final = 3600.0


class Backfill:
    """Times are Unix seconds. Its methods raise :class:`sqlite3.Error`, and can then be called again."""

    def __init__(self, journal: Journal, series: Series, incidents: AlarmLog, directory: Path, now: float) -> None:
        self.has_more = False
        """Whether the last look has left some five minutes to do."""
        self._journal, self._series, self._incidents, self._directory = journal, series, incidents, directory
        self._started = self._prune_at = now
        self._has_begun = False
        self._counted_until = now
        """The stored uptime may reach up to here."""

    def count(self, known_until: float, agree: int | None, now: float) -> None:
        """Store the uptime of the five minutes that have changed, as far as all places that report have told it."""
        if not self._has_begun:
            ages = range(math.ceil(AFTER_START_S / COARSE_S))
            self._journal.change([block_of(self._started) - COARSE_S * age for age in ages])
            self._has_begun = True
        # Counting less of five minutes than before would take back what has been shown.
        is_behind = known_until < self._counted_until
        self._counted_until = min(now, max(self._counted_until, known_until))
        newest = known_until if is_behind else block_of(known_until)
        changed = [(block, changes) for block, changes in self._journal.changed().items() if block <= newest]
        self.has_more = len(changed) > BLOCKS_A_LOOK
        for block, changes in changed[:BLOCKS_A_LOOK]:
            self._count_block(block, changes, min(block, known_until), agree)
        if now >= self._prune_at:
            self._prune_at = now + PRUNE_S
            self._journal.prune(now)

    def _count_block(self, block: float, changes: int, end: float, agree: int | None) -> None:
        journal, begin = self._journal, block - COARSE_S
        slices = journal.slices(begin, end)
        failed = {name for one in slices for name, own in one.exceptions.items() if any(share for *_, share in own)}
        urls = journal.urls(failed, begin) if failed else {}
        agreed = agreement(slices, begin, end, journal.maintenance(begin, end), urls, agree)
        if slices:
            self._series.replace_uptime(block, agreed.uptimes)
        journal.settle(block, changes if end == block else None, agreed.failures)

    def correct(self, endpoints: Mapping[str, Judged], known_until: float, now: float) -> Iterator[tuple[str, float]]:
        """Add what has come late to the stored alarms. Yields each endpoint whose open one began earlier, and when."""
        if self.has_more or abs(now - self._started) < DELIVERING_S:
            return
        rows = self._journal.late()
        late = joined((Outage(begin, end) for begin, end, came in rows if abs(now - came) >= DELIVERING_S), JITTER_S)
        if not late:
            return
        since = late[0].began - LOOK_BACK_S
        alarms: dict[str, list[StoredAlarm]] = defaultdict(list)
        for alarm in read_alarms(self._directory, since=since):
            alarms[alarm.endpoint].append(alarm)
        for name, failures in groupby(self._journal.failures(since), lambda failure: failure.endpoint):
            if (judged := endpoints.get(name)) is None:
                continue
            own = [one for one in alarms[name] if one.name == judged.incident.name or one.topic == BURST]
            known = Outage(self._started, known_until - SUCCESSES * judged.step_s)
            stored, began = corrections(judged, own, list(failures), late, known)
            self._incidents.correct(stored)
            if began is not None:
                yield name, began
        if max(self._started, min(came for *_, came in rows)) < now - CORRECTING_S:
            self._journal.forget_late(now - CORRECTING_S)
