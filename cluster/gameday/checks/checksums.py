"""The lesson of checksums on every message [P22 §5.2]: damage between nodes is detected, and reaches no client.

The simulator records each damaged message that it hands to a node, and the node's frame reader each that it refuses.
The clients' histories show whether anybody got a value that nobody wrote.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from blackstart._shared.phrases import counted, every
from reports.judges.checkers.evidence import Check, History, conclude, describe, finding
from reports.judges.metrics import is_good, load_operations
from reports.rundir import CheckResult, Finding, Operation, RunDir, read_node_events
from reports.rundir.history import READS, WRITES
from reports.rundir.nodes import NodeEvent

NAME = "checksums"
DAMAGED, REFUSED = "message-damaged", "message-refused"


def check(run: RunDir, history: History) -> CheckResult:
    caught, unnoticed = damaged_messages(run)
    wrong = wrong_values(history.operations)
    findings: list[Finding] = []
    for operation in wrong:
        what = f"{describe(operation)} returned {operation.observed!r}, which nobody wrote"
        findings.append(finding(what, operation, history.start_ns))
    for event in unnoticed:
        what = f"{event['node']} accepted a damaged message from {event['sender']}"
        findings.append({"what": what, "invoked_s": event["t"]})
    damaged = len(caught) + len(unnoticed)
    load = load_operations(history.operations)
    doubt = ""
    if not damaged:
        doubt = "no damaged message reached a node"
    elif not _was_read_after(history, min(event["t"] for event in (*caught, *unnoticed))):
        doubt = "no item was read after the damage began"
    failed = sum(not is_good(operation) for operation in load)
    return conclude(
        NAME,
        history,
        damaged,
        findings,
        unsure=doubt,
        fine=f"checksums caught {every(damaged, 'damaged message')}: no client got a wrong value, "
        f"and {failed or 'none'} of {counted(len(load), 'request')} failed",
        bad=lambda _: (
            f"{len(unnoticed):,} of {counted(damaged, 'damaged message')} went unnoticed, "
            f"and clients got {counted(len(wrong), 'wrong value')}"
        ),
    )


def damaged_messages(run: RunDir) -> tuple[list[NodeEvent], list[NodeEvent]]:
    """The damaged messages that their receivers refused, and those that they accepted."""
    events = read_node_events(run.nodes, (DAMAGED, REFUSED), run.start_boot_s)
    refusals = Counter(_arrival(event) for event in events if event["event"] == REFUSED)
    caught, unnoticed = [], []
    for event in events:
        if event["event"] != DAMAGED:
            continue
        if refusals[_arrival(event)] > 0:
            refusals[_arrival(event)] -= 1
            caught.append(event)
        else:
            unnoticed.append(event)
    return caught, unnoticed


def wrong_values(operations: Sequence[Operation]) -> list[Operation]:
    """The operations that returned a value which no client wrote to their item."""
    written = {(write.table, write.key, write.value) for write in operations if write.op in WRITES}
    answers = [operation for operation in operations if operation.op in READS | WRITES and operation.observes]
    return [
        answer
        for answer in answers
        if answer.observed is not None and (answer.table, answer.key, answer.observed) not in written
    ]


def _arrival(event: NodeEvent) -> tuple[str, str, float]:
    return event["node"], event["sender"], event["t"]


def _was_read_after(history: History, since_s: float) -> bool:
    since_ns = history.start_ns + since_s * 1e9
    reads = (operation for operation in history.operations if operation.op in READS and operation.observes)
    return any(read.invoked_ns > since_ns and read.observed is not None for read in reads)


CHECK = Check(
    check,
    title="Damaged messages are detected",
    meaning="Every message that was damaged between two nodes failed its checksum, and no client got a wrong value.",
    failure="nodes accepted damaged messages",
)
