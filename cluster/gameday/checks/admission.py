"""The lesson of global admission control [P22 §4.3]: a table serves all that is within its capacity, however skewed.

The history decides. One token bucket for the table's writes is charged with everything that was sent; a write that was
throttled while that bucket was more than half full is a finding. The run shows the lesson only if one partition took
far more than an even share of the capacity, for longer than a burst can pay for.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from blackstart._shared.phrases import counted, whole_percent
from chaos.faults.fields import TABLE
from cluster.gameday.reports.partitions import place_finder, places
from reports.judges.checkers.evidence import Check, History, conclude, describe, finding
from reports.judges.metrics import is_good, load_operations
from reports.rundir import CheckResult, Event, Operation, Plan, RunDir, read_events, read_node_events
from reports.rundir.history import THROTTLES, WRITES

NAME = "admission"
DEPTH_S = 2.0
"""The least that a topology's ``burst`` can be."""
SKEW_MIN = 1.25
"""As a multiple of an even share."""
SKEWED_SECONDS_MIN = 5


class WriteSecond(NamedTuple):
    """The write units of one second of the run."""

    second: int
    sent: int
    hottest: int
    """Sent to the partition that got the most."""
    throttled: int
    even_share: float
    """The table's capacity, divided by the partitions that it had then."""


def check(run: RunDir, history: History) -> CheckResult:
    plan, (events, _) = run.read_plan(), read_events(run.events)
    capacity = write_capacity(plan)
    if not capacity:
        return CheckResult(name=NAME, result="unknown", why="the load's table is not provisioned")
    writes = table_writes(load_operations(history.operations))
    within = list(_within_capacity(writes, _units(plan) / capacity))
    throttled = [write for write in within if write.error in THROTTLES]
    served = [write for write in within if is_good(write)]
    findings = [
        finding(f"{describe(write)} was throttled within the table's capacity", write, history.start_ns)
        for write in throttled
    ]
    seconds = write_seconds(plan, events, served + throttled, history.start_ns)
    skews = sorted((second.hottest / second.even_share for second in seconds), reverse=True)
    # The skew that lasted, not that of the highest second.
    skew = skews[SKEWED_SECONDS_MIN - 1] if len(skews) >= SKEWED_SECONDS_MIN else 0.0
    doubt = ""
    if skew < SKEW_MIN:
        doubt = f"no partition got {SKEW_MIN:g} times an even share of the capacity for {SKEWED_SECONDS_MIN} s"
    fine = f"none of {len(served):,} writes was throttled, with one partition at {skew:.1f} times its even share"
    if restarted := _restarted_gac_nodes(run, seconds):
        fine += f" and {counted(restarted, 'GAC node')} restarting"
    return conclude(
        NAME,
        history,
        len(served) + len(throttled),
        findings,
        unsure=doubt,
        fine=fine,
        bad=lambda n: f"{whole_percent(n / len(within))} of the writes within the table's capacity were throttled",
    )


def write_capacity(plan: Plan) -> int:
    """The write units a second that the load's table has provisioned; 0 if it is on demand."""
    provisioned = plan.extra.get("provisioned", {}).get(TABLE)
    return int(provisioned[1]) if provisioned else 0


def table_writes(load: Sequence[Operation]) -> list[Operation]:
    return [operation for operation in load if operation.table == TABLE and operation.op in WRITES]


def write_seconds(plan: Plan, events: Sequence[Event], writes: Sequence[Operation], start_ns: int) -> list[WriteSecond]:
    """Count writes by second and by partition. Those to a partition that the run did not record are left out."""
    known = places(events)
    place_of, units = place_finder(known), _units(plan)
    sent: defaultdict[int, Counter[str]] = defaultdict(Counter)
    throttled: Counter[int] = Counter()
    for write in writes:
        at_s = (write.invoked_ns - start_ns) / 1e9
        if (place := place_of(TABLE, write.key, at_s)) is None:
            continue
        sent[int(at_s)][place.group] += units
        if write.error in THROTTLES:
            throttled[int(at_s)] += units
    splits_s = [place.until_s for place in known.values() if place.table == TABLE]
    seconds = []
    for second, by_partition in sorted(sent.items()):
        partitions = plan.extra["provisioned"][TABLE][2] + sum(at_s < second + 1 for at_s in splits_s)
        share = write_capacity(plan) / partitions
        seconds.append(WriteSecond(second, by_partition.total(), max(by_partition.values()), throttled[second], share))
    return seconds


def _units(plan: Plan) -> int:
    return max(1, math.ceil(plan.load.item_bytes / 1024))


def _within_capacity(writes: Sequence[Operation], cost_s: float) -> Iterator[Operation]:
    """The writes that found the table's bucket more than half full. Each uses up ``cost_s`` of its rate."""
    ahead_s, last_ns = 0.0, 0
    for write in writes:
        ahead_s = max(0.0, ahead_s - (write.invoked_ns - last_ns) / 1e9)
        if ahead_s < DEPTH_S / 2:
            yield write
        ahead_s, last_ns = ahead_s + cost_s, write.invoked_ns


def _restarted_gac_nodes(run: RunDir, seconds: Sequence[WriteSecond]) -> int:
    """How many GAC nodes started, with no memory of the demand, while the traffic was skewed."""
    skewed = [second.second for second in seconds if second.hottest >= SKEW_MIN * second.even_share]
    if not skewed:
        return 0
    starts = [event for event in read_node_events(run.nodes, ("ready",), run.start_boot_s) if event["role"] == "gac"]
    return len({event["node"] for event in starts if skewed[0] <= event["t"] <= skewed[-1]})


CHECK = Check(
    check,
    title="A table's capacity is there for any of its keys",
    meaning="No write within the table's capacity was throttled, though one partition got far more than an even share.",
    failure="writes were throttled within the table's capacity",
)
