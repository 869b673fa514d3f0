"""Follows what the background scrub has verified and found, from the storage nodes' polls. Pure.

Only a partition's leader knows that, and a new leader knows nothing. So a difference is remembered here until the same
check has passed.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping
from typing import Final, NamedTuple

from blackstart._shared.phrases import shortened
from canaries.alarms.findings import Finding, Found, finding_rule
from cluster.gameday.services import Status
from cluster.monitoring.ailments import Lasting
from reports.rundir.vocabulary.database import VerifiedCheck

DIFFERS: Final = "scrub-difference"
UNREPAIRED: Final = "scrub-repair-failed"
OVERDUE: Final = "scrub-overdue"
RULES: Final = (
    finding_rule(DIFFERS, "scrub", "warning", "no difference is left", "data"),
    finding_rule(UNREPAIRED, "scrub", "critical", "the difference is gone", "data"),
    finding_rule(OVERDUE, "scrub", "warning", "every partition is verified in time again"),
)
SHOWN_S: Final = 10.0
"""Most repairs are over before the next poll. Their alarm lasts for so long."""
REBUILD_S: Final = 600.0
"""A replica that stays damaged for so long is not being repaired."""
OVERDUE_S: Final = 300.0
"""A node that leads a partition again still has its old record of it, and needs a while to renew that."""


class Check(NamedTuple):
    """One check of one partition, as its leader reports it."""

    group: str
    name: str
    age_s: float | None
    is_overdue: bool
    problem: str
    differences: int


class Difference(NamedTuple):
    why: str
    began_s: float
    seen_s: float
    is_unrepaired: bool


class ScrubWatch:
    """Finds which of :data:`RULES` hold."""

    def __init__(self) -> None:
        self._checks: list[Check] = []
        self._differences: dict[tuple[str, str], Difference] = {}
        self._overdue: dict[tuple[str, str], float] = {}
        self._damaged = Lasting()
        self._knows_of_repairs = False
        """Until then, an earlier monitor may have known of a difference that no present leader does."""
        self._counts: dict[str, int] = {}
        self._lately: Difference | None = None

    def take(self, said: Mapping[str, Status | None], tables: Mapping[str, str], now_s: float) -> Found:
        """``tables`` has the table of each group that exists."""
        answers = {node: status for node, status in said.items() if status and "scrub" in status}
        self._checks = [check for status in answers.values() for check in _checks_in(status) if check.group in tables]
        self._follow_differences(tables, now_s)
        self._follow_repairs(answers, now_s)
        self._follow_delays(tables, now_s)
        if not answers:
            return {}
        differences = list(self._differences.values())
        for node, since_s in self._damaged.since_s.items():
            why = f"a replica on {node} is damaged"
            differences.append(Difference(why, since_s, now_s, now_s - since_s > REBUILD_S))
        if self._lately and now_s - self._lately.seen_s < SHOWN_S:
            differences.append(self._lately)
        unrepaired = _finding([one for one in differences if one.is_unrepaired])
        have_passed = bool(self._checks) and all(check.age_s is not None for check in self._checks)
        self._knows_of_repairs |= bool(unrepaired) or (have_passed and not differences)
        found = {UNREPAIRED: unrepaired} if self._knows_of_repairs else {}
        found[DIFFERS] = _finding(differences)
        if overdue := {key: at_s for key, at_s in self._overdue.items() if now_s - at_s >= OVERDUE_S}:
            names = shortened(sorted({tables[group] for group, _ in overdue}))
            found[OVERDUE] = Finding(f"partitions of {names} are overdue", min(overdue.values()))
        elif not self._overdue:
            found[OVERDUE] = None
        return found

    def _follow_differences(self, tables: Mapping[str, str], now_s: float) -> None:
        self._differences = {key: one for key, one in self._differences.items() if key[0] in tables}
        for check in self._checks:
            known = self._differences.get((check.group, check.name))
            if check.differences:
                is_unrepaired = check.differences > 1 or bool(known and known.is_unrepaired)
                why, began_s = f"table {tables[check.group]}: {check.problem}", known.began_s if known else now_s
                self._differences[check.group, check.name] = Difference(why, began_s, now_s, is_unrepaired)
            elif known and check.age_s is not None and check.age_s <= now_s - known.seen_s:
                del self._differences[check.group, check.name]

    def _follow_delays(self, groups: Container[str], now_s: float) -> None:
        self._overdue = {key: since_s for key, since_s in self._overdue.items() if key[0] in groups}
        for check in self._checks:
            if check.is_overdue:
                self._overdue.setdefault((check.group, check.name), now_s)
            elif check.age_s is not None:
                self._overdue.pop((check.group, check.name), None)

    def _follow_repairs(self, answers: Mapping[str, Status], now_s: float) -> None:
        for node, status in answers.items():
            count = status["scrub"]["found"] + status.get("damage_found", 0)
            if count > self._counts.get(node, count):
                self._lately = Difference(f"{node} has found damage, which is being repaired", now_s, now_s, False)
            self._counts[node] = count
        damaged = (node for node, it in answers.items() if any(replica.get("damaged") for replica in it["replicas"]))
        self._damaged.take([*damaged, *(self._damaged.since_s.keys() - answers.keys())], now_s)

    def rows(self) -> list[VerifiedCheck]:
        """For each check, how its partitions stand."""
        rows = []
        for name in dict.fromkeys(check.name for check in self._checks):
            own = [check for check in self._checks if check.name == name]
            ages_s = [check.age_s for check in own if check.age_s is not None]
            row = VerifiedCheck(
                check=name,
                partitions=len(own),
                passed=len(ages_s),
                overdue=sum(one.is_overdue for one in own),
                differing=sum(key[1] == name for key in self._differences),
                oldest_s=max(ages_s, default=None),
            )
            rows.append(row)
        return rows


def _checks_in(status: Status) -> Iterator[Check]:
    for group, checks in status.get("verified", {}).items():
        for name, it in checks.items():
            yield Check(group, name, it["age_s"], it["overdue"], it["problem"], it.get("differences", 0))


def _finding(differences: list[Difference]) -> Finding | None:
    first = min(differences, key=lambda one: one.began_s, default=None)
    return first and Finding(first.why, first.began_s)
