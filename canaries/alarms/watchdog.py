"""Alarms about the monitoring itself: a canary or source that reports nothing, and a rule that crashes. Pure.

They exist beside any rules, and do not depend on windows or on a rule's ``missing``.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from canaries.alarms.availability import Window
from canaries.alarms.evaluation import Alarm, AlarmChange, Rule
from reports.phrases import shortened, span

SILENT: Final = "blackstart-canaries-silent"
SOURCE_SILENT: Final = "blackstart-source-silent-"
CRASHED: Final = "blackstart-rule-crashed"
DISK_FULL: Final = "blackstart-disk-full"
FILE_REFUSED: Final = "blackstart-watch-file-refused"
SILENCE_MIN_S: Final = 15.0
MISSED: Final = 3
"""Rounds of a canary, or windows of a source, that may be missing in a row."""
STEP_MAX_S: Final = 5.0
"""A longer time between two ticks counts as this much: a suspended machine has not lost its canaries."""


class SwitchedAlarm(Alarm):
    """An alarm that its owner fires and clears directly with :meth:`switch`, whatever the availability is."""

    def take(self, window: Window) -> None:
        return None


class Silence:
    """An alarm that is on while any of ``reporters`` has reported nothing for ``limit_s``."""

    def __init__(self, name: str, reporters: Iterable[str], limit_s: float) -> None:
        self.alarm = SwitchedAlarm(Rule(name, None, 0.0))
        self.limit_s = limit_s
        self._silent_s = dict.fromkeys(reporters, 0.0)
        self._never_heard = set(self._silent_s)

    def heard(self, reporter: str) -> None:
        if reporter in self._silent_s:
            self._silent_s[reporter] = 0.0
            self._never_heard.discard(reporter)

    def tick(self, now_s: float, passed_s: float) -> Iterator[AlarmChange]:
        """Advance the silence timers and fire or clear the alarm. After a restart, all must report before it clears."""
        for reporter in self._silent_s:
            self._silent_s[reporter] += passed_s
        if silent := [reporter for reporter, silent_s in self._silent_s.items() if silent_s >= self.limit_s]:
            yield from self.alarm.switch(True, now_s, f"no data from {shortened(silent)} for {span(self.limit_s)}")
        elif not self._never_heard:
            yield from self.alarm.switch(False, now_s, "data arrive again")


class Watchdog:
    """Fires alarms when a canary or data source falls silent, or a rule crashes. ``grace_s`` is how long a probe may
    take to be recorded; ``each`` is what ``zones`` are called. The alarms named in ``reported`` are switched by
    :meth:`report`."""

    def __init__(
        self,
        canaries: Iterable[str],
        zones: Iterable[str],
        *,
        each: str,
        interval_s: float,
        window_s: float,
        grace_s: float,
        sources: Iterable[str] = (),
        reported: Iterable[str] = (),
    ) -> None:
        self._each = each
        limit_s = max(SILENCE_MIN_S, MISSED * interval_s + grace_s)
        reporters = [*(f"canary {az}" for az in canaries), *(f"{each} {zone}" for zone in zones)]
        self._canaries = Silence(SILENT, reporters, limit_s)
        self._sources = {
            name: Silence(SOURCE_SILENT + name, [f"source {name}"], MISSED * window_s + limit_s) for name in sources
        }
        self._crashed = SwitchedAlarm(Rule(CRASHED, None, 0.0))
        self._ticked_s: float | None = None
        self._reported = {name: SwitchedAlarm(Rule(name, None, 0.0)) for name in reported}
        silences = [silence.alarm for silence in (self._canaries, *self._sources.values())]
        self.alarms = (*silences, self._crashed, *self._reported.values())

    def report(self, name: str, on: bool, now_s: float, why: str) -> list[AlarmChange]:
        return self._reported[name].switch(on, now_s, why)

    def probed(self, canary: str, zone: str) -> None:
        """Reset the silence timers of a canary and a zone after a probe, good or bad, arrived in time to be counted."""
        self._canaries.heard(f"canary {canary}")
        self._canaries.heard(f"{self._each} {zone}")

    def read(self, source: str) -> None:
        """Reset a data source's silence timer after it delivered counts for a window."""
        self._sources[source].heard(f"source {source}")

    def tick(self, now_s: float) -> list[AlarmChange]:
        """Advance all silence timers; return the alarms that fire or clear as a result."""
        passed_s = 0.0 if self._ticked_s is None else min(now_s - self._ticked_s, STEP_MAX_S)
        self._ticked_s = now_s
        return [change for one in (self._canaries, *self._sources.values()) for change in one.tick(now_s, passed_s)]

    def evaluated(self, now_s: float, errors: Mapping[str, Exception]) -> list[AlarmChange]:
        """Fire the alarm for crashed rules if a window's evaluation had ``errors`` (by alarm name); else clear it."""
        crashes = [f"{name} ({type(error).__name__}: {error})" for name, error in errors.items()]
        why = f"cannot evaluate {shortened(crashes)}" if crashes else "all rules are evaluated again"
        return self._crashed.switch(bool(crashes), now_s, why)

    def ended(self, now_s: float, why: str) -> list[AlarmChange]:
        """Fire the alarm for silent canaries when monitoring ends unexpectedly."""
        return self._canaries.alarm.switch(True, now_s, why)
