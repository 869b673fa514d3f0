"""Alarms on what a system's observer finds within it, and no probe shows, such as a dead node. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final, Literal, NamedTuple

from canaries.alarms.evaluation import AlarmChange, Rule
from canaries.alarms.watchdog import SwitchedAlarm
from reports.rundir.vocabulary.alarms import Severity

PART: Final = "part"
"""The label that says which part of the system an alarm is about. A silence names it."""
FindingTopic = Literal["cluster", "data", "job"]


@dataclass(frozen=True, slots=True)
class FindingRule(Rule):
    """An alarm rule that holds while the observer reports it."""

    topic: FindingTopic = "cluster"
    all_clear: str = ""


def finding_rule(
    name: str, part: str, severity: Severity, all_clear: str, topic: FindingTopic = "cluster"
) -> FindingRule:
    return FindingRule(name, None, 0.0, labels={PART: part, "severity": severity}, topic=topic, all_clear=all_clear)


class Finding(NamedTuple):
    """Why an alarm holds. It fires again for ``names`` that it has not told."""

    why: str
    began_s: float
    names: frozenset[str] = frozenset()


Found = Mapping[str, Finding | None]
"""By alarm; None if it does not hold. An alarm that is left out keeps its state, since no data is never health."""


class Findings:
    """The alarms of these rules."""

    def __init__(self, rules: Iterable[FindingRule]) -> None:
        self._rules = {rule.name: rule for rule in rules}
        self.alarms = {name: SwitchedAlarm(rule) for name, rule in self._rules.items()}
        self._told: dict[str, frozenset[str]] = {}

    def take(self, found: Found, now_s: float) -> list[AlarmChange]:
        known = [name for name in found if name in self.alarms]
        return [change for name in known for change in self._changes(name, found[name], now_s)]

    def _changes(self, name: str, finding: Finding | None, now_s: float) -> list[AlarmChange]:
        alarm = self.alarms[name]
        if finding is None:
            self._told.pop(name, None)
            return alarm.switch(False, now_s, self._rules[name].all_clear)
        told = self._told.setdefault(name, finding.names)
        self._told[name] |= finding.names
        # Receivers hear of an alarm only when it fires.
        changes = [] if finding.names <= told else alarm.switch(False, now_s, "it fires again, for more")
        fired = alarm.switch(True, now_s, finding.why)
        return changes + [change._replace(began_s=finding.began_s) for change in fired]
