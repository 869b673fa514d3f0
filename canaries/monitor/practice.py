"""Decides which alarms are practice: those that a game day has leased, or that a fault by hand explains.

Either excuse ends with the time for recovery. What still fails then is real.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import Composite, Rule
from canaries.model.host import Host
from canaries.model.practice import RECOVERY_S, Lease
from canaries.monitor.alarm_facts import AlarmFacts
from canaries.monitor.excuses import explains
from reports.judges.alerts.selector import selector_of
from reports.rundir.vocabulary.alarms import AlarmDetails

AFTERMATH_S: Final = 60.0
"""An alarm may fire so much later than its windows suggest, as after a metric's scrapes."""


class Practice(NamedTuple):
    """Why an alarm is practice."""

    name: str
    """Of the game day or the faults."""
    lease: str = ""
    is_withheld: bool = False

    @property
    def fields(self) -> AlarmDetails:
        """Those of the alarm's event."""
        return {
            **({"game_day": self.name} if self.name else {}),
            **({"lease": self.lease} if self.lease else {}),
            **({"withheld": True} if self.is_withheld else {}),
        }


class Disturbances:
    """The game days and faults that the monitor knows of. Times are Unix seconds."""

    def __init__(self) -> None:
        self.leases: Sequence[Lease] = ()
        self.by_hand: dict[str, Lease] = {}
        """The latest faults of each system, as if they had a lease on all of its alarms."""

    def take(self, leases: Sequence[Lease], faults: Mapping[str, Sequence[str]], now: float) -> None:
        """``faults`` are the names of those that are active, by system."""
        self.leases = leases
        attended = {lease.system for lease in leases if now < lease.attends_until}
        for system, names in faults.items():
            if attended & {system, ""}:  # they are the game day's, which has said what it expects
                self.by_hand.pop(system, None)
            elif names:
                until = now + RECOVERY_S
                self.by_hand[system] = Lease(key="", name=", ".join(names), alarms=(), practises_until=until)


class Practices:
    """Answers for the alarms of one board."""

    def __init__(self, board: AlarmBoard, facts: AlarmFacts, disturbances: Disturbances, host: Host) -> None:
        self._board, self._facts, self._disturbances, self._host = board, facts, disturbances, host

    def of(self, rule: Rule) -> Practice | None:
        """That of an alarm which fires now."""
        if not self._facts.can_be_practice(rule):
            return None
        for lease in reversed(self._disturbances.leases):
            if self._has_just_run(lease, rule) and self._covers(lease, rule):
                return Practice(lease.name, lease.key, lease.is_withheld)
        faults = self._faults_behind(rule)
        return Practice(", ".join(sorted(faults))) if faults else None

    def is_over(self, practice: Practice, rule: Rule) -> bool:
        """Whether an alarm that has fired as practice is real by now."""
        leases = [lease for lease in self._disturbances.leases if lease.practises_until and self._covers(lease, rule)]
        if not practice.lease:
            by_hand = self._disturbances.by_hand
            leases = [by_hand[system] for system in self._facts.systems(rule) if system in by_hand]
        return not self._is_excused(rule, max((lease.practises_until for lease in leases), default=0.0))

    def _covers(self, lease: Lease, rule: Rule) -> bool:
        if lease.system and lease.system not in self._facts.systems(rule):
            return False
        labels = self._facts.selectable_labels(rule)
        return any(selector_of(text).matches(rule.name, labels) for text in lease.alarms)

    def _faults_behind(self, rule: Rule) -> set[str]:
        by_hand = self._disturbances.by_hand
        recent = {system: lease.name for system, lease in by_hand.items() if self._has_just_run(lease, rule)}
        if not recent:
            return set()
        if isinstance(rule, Composite):
            causes = [self._faults_behind(member) for member in self._facts.firing_members(rule)]
            return set().union(*causes) if all(causes) else set()
        scope = self._facts.scope(rule)
        struck = {name: recent[system] for name in scope if (system := self._facts.system_of(name)) in recent}
        is_explained = explains(struck, scope, rule, None if rule.selection else self._board.present(rule))
        return set(struck.values()) if is_explained else set()

    def _has_just_run(self, lease: Lease, rule: Rule) -> bool:
        """Windows look back, so an alarm may fire when its fault is long over."""
        look_back_s = rule.cause_s or rule.look_back_s(self._board.windows.length_s)
        is_recent = self._host.wall_s() < lease.practises_until + look_back_s + self._board.grace_s + AFTERMATH_S
        return is_recent and self._is_excused(rule, lease.practises_until)

    def _is_excused(self, rule: Rule, until: float) -> bool:
        return self._host.wall_s() < until or not self._facts.fails_since(rule, until - self._host.wall_of(0.0))
