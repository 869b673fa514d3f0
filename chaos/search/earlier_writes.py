"""Samples what the plays on one copy have written, so that later plays read it again.

Each play has keys of its own, so a system that loses only old data, as in a snapshot, would otherwise pass. A sampled
item joins the next play's history with all its operations, and the usual checkers judge it.
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from msgspec.structs import replace

from blackstart.excuses import Excuse
from reports.checkers.evidence import Item
from reports.rundir import CheckResult, Operation, RunDir, Verdict, read_history
from reports.rundir.history import CHANGES, EARLIER, JOURNEYS

ITEMS_A_PLAY, ITEMS_MAX = 20, 100
OPERATIONS_MAX = 5000
"""Of one play's items. Some workloads put all their operations on a few."""


def sample_after(run: RunDir, verdict: Verdict, earlier: Sequence[Operation], rng: Random) -> list[Operation]:
    """The sample for the next play: the ``earlier`` one, and some items of a play that has passed."""
    if any(map(_has_allowed_a_loss, verdict.checks)):
        return []  # what this play's faults have excused would have no excuse in the next
    items = _by_item(earlier)
    own = [operation for operation in read_history(run.history)[0] if not operation.is_earlier]
    written = [operations for item, operations in _by_item(own).items() if _can_be_read_again(item, operations)]
    rng.shuffle(written)
    room = OPERATIONS_MAX
    for operations in written[:ITEMS_A_PLAY]:
        if len(operations) <= room:
            room -= len(operations)
            items |= _by_item([_of_an_earlier_run(operation, run) for operation in operations])
    kept = rng.sample(sorted(items), min(len(items), ITEMS_MAX))
    return sorted((operation for item in kept for operation in items[item]), key=lambda it: it.invoked_ns)


def _has_allowed_a_loss(check: CheckResult) -> bool:
    return bool(check.found) or any(excused.excuse == Excuse.LOSS_WINDOW.id for excused in check.excused)


def _by_item(operations: Sequence[Operation]) -> dict[Item, list[Operation]]:
    items: dict[Item, list[Operation]] = {}
    for operation in operations:
        items.setdefault((operation.table, operation.key), []).append(operation)
    return items


def _can_be_read_again(item: Item, operations: Sequence[Operation]) -> bool:
    """A journey's read needs the session of its write, a transaction has no key, and a queue has been drained."""
    table, key = item
    if table == JOURNEYS or not key or any(operation.op == "enqueue" for operation in operations):
        return False
    return any(operation.op in CHANGES and operation.outcome == "ok" for operation in operations)


def _of_an_earlier_run(operation: Operation, run: RunDir) -> Operation:
    """Its last reads were only the last of that run."""
    op = "get" if operation.op == "final" else operation.op
    return replace(operation, writer=f"{EARLIER}-{run.path.name}-{operation.writer}", op=op)
