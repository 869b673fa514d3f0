"""The settings of a run's alarms and their changes, as its events record them."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from reports.rundir import Finding
from reports.rundir.vocabulary.alarms import AlarmEvent, CanariesEvent

REGIONAL = "cfa-availability"
OF_REGION = "cfa-region-"
NEEDED, OF = 2, 3
READ_S = 1.0
"""Maximum delay before the alarm evaluator reads a probe."""


class RecordedRule(NamedTuple):
    """The settings by which a run's alarms were evaluated, as its events record them. Times are on the boot clock."""

    begin_boot: float
    window_s: float
    grace_s: float
    threshold: float
    zones: tuple[str, ...]
    prefix: str
    """Name prefix of zone and endpoint alarms."""
    outage_s: float
    edition: int
    """Of the alarms' rules: 1 up to release 0.6.0."""
    regions: Mapping[str, Sequence[str]]
    """The zones of each region's alarm, by the alarm's name."""

    @classmethod
    def of(cls, begin: CanariesEvent) -> RecordedRule:
        return cls(
            begin_boot=float(begin["begin_boot"]),
            window_s=float(begin["window_s"]),
            grace_s=float(begin["grace_s"]),
            threshold=float(begin["threshold"]),
            zones=tuple(map(str, begin["zones"])),
            prefix=f"cfa-{begin.get('each', 'zone')}-",
            outage_s=float(begin.get("outage_s", math.inf)),
            edition=int(begin.get("edition", 1)),
            regions={OF_REGION + name: zones for name, zones in begin.get("regions", {}).items()},
        )

    @property
    def names(self) -> list[str]:
        """Of the alarms."""
        return [REGIONAL, *(self.prefix + zone for zone in self.zones), *self.regions]

    def window_at(self, boot: float) -> int:
        return math.floor((boot - self.begin_boot) / self.window_s)

    def window_ending(self, end_boot: float) -> int:
        return round((end_boot - self.begin_boot) / self.window_s) - 1

    def end_of(self, window: int) -> float:
        return self.begin_boot + (window + 1) * self.window_s

    def judged_by(self, boot: float) -> int:
        """How many windows were over, with their grace, and had been looked at."""
        return max(0, self.window_at(boot - READ_S - self.grace_s))


class DueChange(NamedTuple):
    """An alarm's firing or clearing at the end of window number ``window``, or before that if it fired ``early``."""

    name: str
    state: str
    window: int
    early: bool = False
    boot: float = 0.0


def changes_in(events: Iterable[AlarmEvent], rule: RecordedRule) -> list[DueChange]:
    """The recorded changes, each with its window."""
    changes: list[DueChange] = []
    for event in events:
        name = str(event["name"])
        moment = float(event.get("window_end_boot", event["boot"] - rule.grace_s))
        window = rule.window_ending(moment)
        early = event["state"] == "fired" and "why" in event and not event.get("shares")
        if early:  # it belongs to the first window that had not been judged yet
            after_earlier = [change.window + 1 for change in changes if change.name == name]
            window = max([rule.judged_by(moment), *after_earlier])
        changes.append(DueChange(name, str(event["state"]), window, early, moment))
    return changes


class Firings:
    """When one alarm was on, by its recorded ``changes``."""

    def __init__(self, name: str, told: Iterable[DueChange]) -> None:
        self.name = name
        self.changes = [change for change in told if change.name == name]

    def is_on(self, boot: float) -> bool:
        states = [change.state for change in self.changes if change.boot <= boot]
        return states[-1:] == ["fired"]

    def last_cleared(self, before: float) -> float:
        clearings = [change.boot for change in self.changes if change.state == "cleared" and change.boot < before]
        return max(clearings, default=-math.inf)

    def first_of(self, mistakes: Iterable[Mistake], start_boot_s: float) -> list[Finding]:
        """The finding for the alarm's first mistake, if it made any: what follows from that is no news."""
        first = min(mistakes, default=None)
        if first is None:
            return []
        return [{"what": f"{self.name} {first.what} at {first.boot - start_boot_s:.1f} s", "alarm": self.name}]


class Mistake(NamedTuple):
    """What an alarm did wrong, and when."""

    boot: float
    what: str
