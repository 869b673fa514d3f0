"""An incident: the alarms of one outage, with its true times, and how bad it has been. Pure."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from reports.rundir.vocabulary.alarms import IncidentKind, IncidentStep, Severity

CALM_S: Final = 300.0
"""So long after its end, an incident is over. A relapse before that belongs to it."""


Level = frozenset[IncidentStep]
"""How bad an alarm is. A warning has no step. A critical one may also hurt customers, or the whole service."""


def level_of(severity: Severity, *, hurts_customers: bool = False, is_whole: bool = False) -> Level:
    if severity == "warning":
        return frozenset()
    steps: dict[IncidentStep, bool] = {"critical": True, "customers": hurts_customers, "whole": is_whole}
    return frozenset(step for step, is_reached in steps.items() if is_reached)


def pages_again(kind: IncidentKind, level: Collection[IncidentStep], known: Collection[IncidentStep]) -> bool:
    """Whether a further alarm makes an incident worse than people know it. Each loss of data does."""
    return kind == "data" or not set(level).issubset(known)


def has_ended(firing: Collection[str], unverified: Mapping[str, float], recovered: float | None) -> bool:
    """Whether nothing is known to have failed since an incident's last recovery.

    ``unverified`` has the last failure of each alarm that has no data. That is no recovery, but it does not hold up
    the end of an outage that it has shared either.
    """
    if recovered is None:
        return False
    return all(name in unverified and unverified[name] <= recovered for name in firing)


class Firing(NamedTuple):
    """What grouping needs to know of an alarm that fires."""

    name: str
    kind: IncidentKind
    subject: str
    """What it is about, as people call it."""
    service: str
    """Empty unless the user has said it."""
    level: Level
    began_s: float
    """The first failure."""
    is_practice: bool = False
    is_slow_route: bool = False


@dataclass(slots=True)
class Incident:
    """What a person deals with. Times are on the boot clock."""

    id: str
    kind: IncidentKind
    service: str
    is_practice: bool
    began_s: float
    paged_s: float
    """When it began to page, or last got worse. An earlier acknowledgement is void."""
    level: Level = frozenset()
    """The worst so far."""
    firing: dict[str, str] = field(default_factory=dict)
    """The subject of each alarm that fires."""
    recovered_s: dict[str, float] = field(default_factory=dict)
    """By subject, the last recovery."""
    acknowledged_by: str = ""
    relapsed_s: float = -math.inf
    """The first failure of its latest relapse."""

    @property
    def ended_s(self) -> float | None:
        """The last recovery, which may not be the final one."""
        return max(self.recovered_s.values(), default=None)

    @property
    def severity(self) -> Severity:
        return "critical" if self.level else "warning"

    @property
    def subjects(self) -> list[str]:
        return list(dict.fromkeys([*self.firing.values(), *self.recovered_s]))
