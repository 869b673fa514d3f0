"""Judges the nodes and partitions of a cluster by their polls. Pure.

Trouble that customers do not feel yet is a warning. A lost role, and copies that stay missing, are critical.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from blackstart._shared.phrases import agreeing, shortened, span
from canaries.alarms.findings import Finding, FindingRule, Found, finding_rule
from chaos.engine.view import WatchedGroup
from cluster.gameday.services import Status

DOWN_S: Final = 10.0
"""Longer than a restart takes."""
SHORT_S: Final = 15.0
"""Longer than log replicas take to stand in."""
LOST_S: Final = 300.0
SHORT: Final = "redundancy-low"
LOST: Final = "redundancy-lost"
WITHOUT: Final = {
    "archive": "the log is not archived, and nothing can be backed up or restored",
    "autoadmin": "no table can be changed, and no replica is replaced",
    "gac": "each router admits only an equal share of a table's capacity",
    "identity": "routers go by the keys that they have cached, and one that restarts serves nothing",
    "memds": "routers go by the routes that they have cached, and one that restarts serves nothing",
    "router": "no request is served",
    "storage": "no item can be read or written",
}
"""What it means to lose each role."""


class Lasting:
    """Remembers since when each of some things has held without a break."""

    def __init__(self) -> None:
        self.since_s: dict[str, float] = {}

    def take(self, names: Iterable[str], now_s: float) -> None:
        self.since_s = {name: self.since_s.get(name, now_s) for name in sorted(names)}

    def before(self, limit_s: float) -> dict[str, float]:
        return {name: since_s for name, since_s in self.since_s.items() if since_s <= limit_s}


def rules_of(roles: Iterable[str]) -> list[FindingRule]:
    rules = [
        finding_rule(SHORT, "partitions", "warning", "every partition has its copies again"),
        finding_rule(LOST, "partitions", "critical", "no partition has lacked a copy for long"),
    ]
    for role in sorted(set(roles)):
        rules.append(finding_rule(f"nodes-down-{role}", role, "warning", f"all nodes of {role} work again"))
        rules.append(finding_rule(f"role-lost-{role}", role, "critical", f"{role} serves again"))
    return rules


class Ailments:
    """Finds which of :func:`rules_of` hold. It says nothing of an alarm whose trouble is too young to tell."""

    def __init__(self) -> None:
        self._down, self._short = Lasting(), Lasting()

    def of_nodes(self, places: Mapping[str, tuple[str, str]], said: Mapping[str, Status | None], now_s: float) -> Found:
        """``places`` has the role and the region of each node."""
        if not places.keys() <= said.keys():
            return {}
        self._down.take((name for name, it in said.items() if it is None or it.get("disk_trouble")), now_s)
        regions: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
        for name, (role, region) in places.items():
            regions[role][region].append(name)
        found: dict[str, Finding | None] = {}
        for role, by_region in regions.items():
            nodes = {name for names in by_region.values() for name in names}
            lost = {name for names in by_region.values() for name in self._lost_with(role, names)}
            # The worse one first, or its incident would begin as a warning and page twice.
            found |= self._judged(f"role-lost-{role}", lost, WITHOUT[role], now_s)
            found |= self._judged(f"nodes-down-{role}", nodes & self._down.since_s.keys(), "", now_s)
        return found

    def _lost_with(self, role: str, nodes: Sequence[str]) -> list[str]:
        """The nodes of one role and region that are down, if the others are too few."""
        down = [name for name in nodes if name in self._down.since_s]
        needed = len(nodes) // 2 + 1 if role == "autoadmin" else 1
        return down if len(nodes) - len(down) < needed else []

    def _judged(self, alarm: str, nodes: set[str], effect: str, now_s: float) -> Found:
        if not nodes:
            return {alarm: None}
        lasting = {name: at_s for name, at_s in self._down.before(now_s - DOWN_S).items() if name in nodes}
        if not lasting or (effect and lasting.keys() != nodes):
            return {}
        why = agreeing(shortened(sorted(lasting)), "is down") + (f": {effect}" if effect else "")
        began_s = max(lasting.values()) if effect else min(lasting.values())
        return {alarm: Finding(why, began_s, frozenset(lasting))}

    def of_groups(self, groups: Sequence[WatchedGroup], now_s: float) -> Found:
        if not groups:
            return {}
        short = {group.view.group: group for group in groups if not group.full}
        self._short.take(short, now_s)
        found: dict[str, Finding | None] = {}
        for alarm, limit_s in ((SHORT, SHORT_S), (LOST, LOST_S)):
            if lasting := self._short.before(now_s - limit_s):
                tables = sorted({short[name].view.table or name for name in lasting})
                why = f"partitions of {shortened(tables)} have lacked a copy for {span(limit_s)}"
                found[alarm] = Finding(f"{why}: {short[min(lasting)].why}", min(lasting.values()))
            elif all(group.behind for group in short.values()):  # under load, some follower always is for a moment
                found[alarm] = None
        return found
