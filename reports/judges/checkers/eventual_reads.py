"""Eventual reads may be stale, never invented: a value read must have been written to that item before the read ended.

"No item" is always allowed: every item was absent once, and staleness has no bound.
"""

from __future__ import annotations

from blackstart._shared.phrases import counted, every
from reports.judges.checkers.evidence import Check, History, conclude, describe, finding
from reports.rundir import CheckResult, Finding
from reports.rundir.history import Operation

NAME = "eventual_reads"


def check(history: History) -> CheckResult:
    """Check that every eventually consistent read returned a value written to that item before the read ended."""
    if history.complete and not any(operation.op == "eget" for operation in history.operations):
        return CheckResult(name=NAME, result="skipped", why="the load sent no eventual reads")
    findings: list[Finding] = []
    looked_at = 0
    for operations in history.by_item.values():
        reads = [operation for operation in operations if operation.op == "eget" and operation.outcome == "ok"]
        if not reads:
            continue
        looked_at += len(reads)
        # Of several writes of one value, the first that may have happened stays.
        writes = sorted(
            (o for o in operations if o.value is not None), key=lambda o: (o.outcome == "fail", o.invoked_ns)
        )
        writers = {write.value: write for write in reversed(writes)}
        for read in reads:
            if read.observed is not None:
                writer = writers.get(read.observed)
                if writer is None or writer.outcome == "fail" or writer.invoked_ns > read.ended_ns:
                    findings.append(finding(_what(read, writer), read, history.start_ns, (writer,)))
    return conclude(
        NAME,
        history,
        looked_at,
        findings,
        unsure="",
        fine=every(looked_at, "eventual read") + " returned what had been written",
        bad=lambda n: f"{counted(n, 'eventual read')} returned an unwritten value: {findings[0]['what']}",
    )


def _what(read: Operation, writer: Operation | None) -> str:
    if writer is None:
        return f"{describe(read)} found {read.observed!r}, which was never written to this item"
    if writer.outcome == "fail":
        return f"{describe(read)} found {read.observed!r}, although {describe(writer)} was refused"
    return f"{describe(read)} found {read.observed!r} before {describe(writer)} began"


CHECK = Check(
    lambda run, history: check(history),
    title="Eventual reads return only written values",
    meaning="An eventual read may be stale, but what it returns was written to that item before.",
    failure="reads or writes gave wrong answers",
    validates="eventual read",
)
