"""The lesson of log replicas [P22 §5.1]: after the loss of a disk, writes are on three disks again within seconds, long
before a new storage replica has copied the B-tree.

The observer's polls of all replicas decide. A run in which the B-tree was copied quickly shows nothing.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from blackstart._shared.phrases import seconds
from cluster.gameday.reports.partitions import RunSpan, places, recorded_partitions
from reports.judges.checkers.evidence import Check, History, conclude
from reports.judges.metrics import fault_records, load_operations
from reports.rundir import CheckResult, Event, Finding, RunDir, read_events
from reports.rundir.history import WRITES

NAME = "log_replicas"
FAULT = "disk-lost"
WITHIN_S = 5.0
"""For three durable copies: a lease runs out, perhaps a leader is elected, and the recent log is copied."""
SLOWER_MIN = 2.0
"""How many times as long the B-tree must have taken."""


class Healing(NamedTuple):
    """When one partition had too few copies, from the loss of a disk on."""

    partition: str
    short: list[RunSpan]
    """Of three durable copies."""
    lacking: list[RunSpan]
    """A storage replica."""


def check(run: RunDir, history: History) -> CheckResult:
    events, unreadable = read_events(run.events)
    lost_s = first_loss_s(events)
    if lost_s is None:
        return CheckResult(name=NAME, result="unknown", why="no disk was lost")
    struck = healings(events, lost_s)
    if not struck:
        return CheckResult(name=NAME, result="unknown", why="no partition was seen to lose a replica with the disk")
    findings: list[Finding] = []
    for healing in struck:
        if (after_s := _end_s(healing.short, lost_s) - lost_s) > WITHIN_S:
            until = "for good" if after_s == math.inf else f"until {seconds(after_s)} after the loss"
            what = f"{healing.partition} had fewer than three durable copies {until}"
            findings.append({"what": what, "invoked_s": lost_s})
    copies_s = max(_end_s(healing.short, lost_s) for healing in struck) - lost_s
    trees_s = max(_end_s(healing.lacking, lost_s) for healing in struck) - lost_s
    doubt = ""
    if unreadable:
        doubt = f"the timeline cannot be read ({unreadable[0]})"
    elif trees_s == math.inf:
        doubt = "the run ended before every B-tree was copied"
    elif not findings and trees_s < SLOWER_MIN * max(copies_s, WITHIN_S):
        doubt = f"the B-trees were copied after {seconds(trees_s)}, too soon to show what log replicas add"
    elif not findings and not _was_written(history, lost_s + copies_s, lost_s + trees_s):
        doubt = "no write was acknowledged while log replicas stood in"
    return conclude(
        NAME,
        history,
        len(struck),
        findings,
        unsure=doubt,
        fine=f"a disk was lost for good: three durable copies again after {seconds(copies_s)}, "
        f"and the B-tree copied after {seconds(trees_s)}",
        bad=lambda _: findings[0]["what"],
    )


def first_loss_s(events: Sequence[Event]) -> float | None:
    losses = [fault for fault in fault_records(events) if fault.kind == FAULT]
    return min((fault.injected_s for fault in losses if fault.injected_s is not None), default=None)


def healings(events: Sequence[Event], lost_s: float) -> list[Healing]:
    """The partitions of tables that lacked a storage replica after ``lost_s``."""
    known, struck = places(events), []
    for group, recorded in sorted(recorded_partitions(events, (), 0, known).items()):
        short, lacking = _from_loss(recorded.short, lost_s), _from_loss(recorded.lacking, lost_s)
        if lacking and group in known:
            struck.append(Healing(known[group].name, short, lacking))
    return struck


def _from_loss(spans: Sequence[RunSpan], lost_s: float) -> list[RunSpan]:
    """The spans after a loss. The first begins with it, though the observer noticed only when a poll timed out."""
    later = [span for span in spans if span.end > lost_s]
    if later and later[0].begin < lost_s + WITHIN_S:
        later[0] = RunSpan(lost_s, later[0].end)
    return later


def _end_s(spans: Sequence[RunSpan], lost_s: float) -> float:
    return max((span.end for span in spans), default=lost_s)


def _was_written(history: History, begin_s: float, end_s: float) -> bool:
    writes = (write for write in load_operations(history.operations) if write.op in WRITES and write.outcome == "ok")
    return any(begin_s < (write.invoked_ns - history.start_ns) / 1e9 < end_s for write in writes)


CHECK = Check(
    check,
    title="Log replicas restore durability first",
    meaning=f"Within {WITHIN_S:g} s of a disk's loss every partition had three durable copies, long before its B-tree.",
    failure="a partition was left with two durable copies",
)
