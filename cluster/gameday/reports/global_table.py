"""What a game day of several regions has cost the global table, and each region, of a month's error budget."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from reports.judges.metrics import is_good
from reports.rundir import Operation, Plan, Probe

MONTH_S: Final = 30 * 86400
GLOBAL, REGIONAL = 0.99999, 0.9999
"""The availability that DynamoDB promises for a global table, and for a table of one region."""


class Cost(NamedTuple):
    """``lost_s`` is None without requests."""

    what: str
    seen_by: str
    objective: float
    lost_s: float | None

    @property
    def allowed_s(self) -> float:
        return MONTH_S * (1 - self.objective)


def costs(plan: Plan, load: Sequence[Operation], probes: Sequence[Probe]) -> list[Cost]:
    """The global table's comes first."""
    region_of = {node.az: node.region for node in plan.nodes if node.az}
    of_clients = lost_seconds((one.intended_ns / 1e9, is_good(one)) for one in load)
    found = [Cost("the global table", "clients, who move to another region", GLOBAL, of_clients)]
    for region in sorted(set(region_of.values())):
        own = ((probe.boot, probe.good) for probe in probes if region_of.get(probe.endpoint_az) == region)
        found.append(Cost(f"region {region}", "its canaries", REGIONAL, lost_seconds(own)))
    return found


def lost_seconds(requests: Iterable[tuple[float, bool]]) -> float | None:
    """Each second costs the share of its requests that failed. One without requests is like the one before it.

    Clients that wait for an answer send nothing, so an outage has such seconds.
    """
    sent: Counter[int] = Counter()
    failed: Counter[int] = Counter()
    for at_s, is_served in requests:
        sent[int(at_s)] += 1
        failed[int(at_s)] += not is_served
    if not sent:
        return None
    lost_s = share = 0.0
    for second in range(min(sent), max(sent) + 1):
        share = failed[second] / sent[second] if sent[second] else share
        lost_s += share
    return lost_s
