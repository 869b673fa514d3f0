"""Decides which alarms page nobody. That comes before they are grouped."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final

from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import AlarmChange, Composite, Rule
from canaries.alarms.findings import FindingRule
from canaries.model.host import Host
from canaries.monitor.alarm_facts import AlarmFacts
from canaries.monitor.excuses import Excuses, explains
from canaries.monitor.mode import Mode

AFTERMATH_S: Final = 120.0
"""For so long after a silence, a source's alarm that has begun in it may still be about it."""
SCRAPE_S: Final = 60.0
"""Errors that a source counts later than this are new ones."""


@dataclass(frozen=True, slots=True)
class Holding:
    """``firing`` and ``held`` are the alarms as their owner keeps them."""

    board: AlarmBoard
    facts: AlarmFacts
    excuses: Excuses
    mode: Mode
    host: Host
    firing: Mapping[str, AlarmChange]
    held: Collection[str]

    def is_held(self, change: AlarmChange) -> bool:
        """Whether an alarm that has not paged is to wait."""
        rule = change.rule
        if self.mode.leaves_to_others(rule.name):
            return True
        # What has recovered while it was held has nothing to tell.
        return self._is_excused(rule) or (rule.name in self.held and self.facts.is_recovering(rule))

    def is_muted(self, change: AlarmChange) -> bool:
        """Whether an alarm that has paged is to remind nobody."""
        return self.mode.leaves_to_others(change.name) or bool(self.excuses.active and self._is_excused(change.rule))

    def _is_excused(self, rule: Rule) -> bool:
        topic = self.facts.topic(rule)
        if self.excuses.covers(rule.labels):
            return True
        if self.facts.is_own(rule) or topic == "data":  # maintenance is when restores happen
            return False
        if isinstance(rule, FindingRule) and topic == "job":  # a schedule of game days is no endpoint
            return False
        if topic == "cluster":  # a part serves all zones
            return all(zone in self.excuses.quiet for zone in self.facts.scope(rule))
        if rule.selection is not None:
            since_s = max(self.host.now_s() - AFTERMATH_S, self.firing[rule.name].began_s or -math.inf)
            if traffic := self.board.sources.traffic_of(rule.name):
                since_s = max(since_s, traffic.failed_s - SCRAPE_S)
            return bool(self.excuses.quiet_since([rule.selection.source], self.host.wall_of(since_s)))
        if isinstance(rule, Composite):
            held = sum(name in self.held for name in rule.members)
            return held > 0 and sum(name in self.firing for name in rule.members) - held < rule.count
        scope, excused = self.facts.scope(rule), self.excuses.quiet
        if topic in ("availability", "job"):
            excused = self.excuses.quiet_since(scope, self._since(rule))
        return explains(excused, scope, rule, self.board.present(rule))

    def _since(self, rule: Rule) -> float:
        """The time of the oldest probe that can have fired an alarm."""
        return self.host.wall_s() - rule.look_back_s(self.board.windows.length_s) - self.board.grace_s
