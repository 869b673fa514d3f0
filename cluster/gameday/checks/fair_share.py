"""No request is throttled while its partition is within its share of what the table has provisioned.

The history alone decides: a token bucket for each partition is charged with everything that was sent to it. A request
that was throttled although that bucket was more than half full lost its share to somebody else.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import ceil

from blackstart._shared.phrases import listed
from cluster.core.keys import encode_hash
from reports.judges.checkers.evidence import Check, History, conclude, describe, finding
from reports.judges.metrics import is_good
from reports.rundir import CheckResult, RunDir
from reports.rundir.history import CHANGES, THROTTLES

NAME = "fair_share"
DEPTH_S = 1.0
"""Half of what a node's bucket holds: requests do not arrive quite as they were sent."""


def check_run(run: RunDir, history: History) -> CheckResult:
    plan = run.read_plan()
    return check(history, plan.extra.get("provisioned", {}), plan.load.item_bytes)


def check(history: History, provisioned: Mapping[str, Sequence[int]], item_bytes: int) -> CheckResult:
    """Check that no request was throttled while its partition was within its share of the ``provisioned`` capacity
    (reads, writes and partitions by table). A request neither served nor throttled is charged, but proves nothing."""
    costs = ceil(item_bytes / 4096), ceil(item_bytes / 1024)
    owed: dict[tuple[str, int, bool], tuple[float, int]] = {}
    """By table, partition and kind: seconds of its share that were used ahead of time, and as of when."""
    findings, within, unseen = [], 0, set(provisioned)
    for each in history.operations:
        if each.table not in provisioned:
            continue
        write, partitions = each.op in CHANGES, provisioned[each.table][2]
        place = each.table, int.from_bytes(encode_hash("S", each.key)[:8], "big") * partitions >> 64, write
        ahead_s, at_ns = owed.get(place, (0.0, each.invoked_ns))
        ahead_s = max(0.0, ahead_s - (each.invoked_ns - at_ns) / 1e9)
        owed[place] = ahead_s + costs[write] * partitions / provisioned[each.table][write], each.invoked_ns
        if ahead_s < DEPTH_S / 2 and (is_good(each) or each.error in THROTTLES):
            within += 1
            unseen.discard(each.table)
            if each.error in THROTTLES:
                findings.append(finding(f"{describe(each)} was throttled within its share", each, history.start_ns))
    return conclude(
        NAME,
        history,
        within,
        findings,
        unsure=f"no request to {listed(sorted(unseen))} was answered within its share" if unseen else "",
        fine="no request within its partition's share was throttled",
        bad=lambda n: f"{n} requests were throttled within their partition's share",
    )


CHECK = Check(
    check_run,
    title="Every table gets its share",
    meaning="No request was throttled while its partition was within its part of what the table has provisioned.",
    failure="requests were throttled within their table's provisioned capacity",
)
