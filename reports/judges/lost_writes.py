"""Adds up the acknowledged and the lost writes of all loads of a run. Every figure of them comes from here. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from reports.judges.checkers.application_writes import AFTER_THE_BACKUP, DOUBTS
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.checkers.durability import NAME as DURABILITY
from reports.judges.checkers.workloads.journey import LATE, LOST, NEVER_FINISHED
from reports.rundir import CheckResult

COUNTING = (DURABILITY, JOURNEY)
"""The checks that read writes back: those of a workload, and those of journeys or of a locustfile."""


class WriteTotal(NamedTuple):
    """The writes that were read back. ``allowed`` are those of ``lost`` that a loss window or a backup excuses."""

    acknowledged: int
    lost: int
    allowed: int
    undecided: list[str]
    """The checks that may have missed a loss."""

    @property
    def known_lost(self) -> int | None:
        """A loss in one load is known whatever became of the others, but that nothing was lost takes all of them."""
        return None if self.undecided and not self.lost else self.lost


def write_total(checks: Sequence[CheckResult]) -> WriteTotal | None:
    """None if the run has no check that reads writes back."""
    counting = [check for check in checks if check.name in COUNTING and check.result != "skipped"]
    if not counting:
        return None
    decided = [check for check in counting if check.result != "unknown"]
    not_backed_up = sum(check.counts.get(AFTER_THE_BACKUP, 0) for check in decided)
    return WriteTotal(
        acknowledged=sum(check.looked_at for check in decided) + not_backed_up,
        lost=sum(map(lost_in, decided)) + not_backed_up,
        allowed=sum(lost_in(check) for check in decided if check.result == "ok") + not_backed_up,
        undecided=[check.name for check in counting if check.result == "unknown" or check.counts.get(DOUBTS)],
    )


def known_lost(checks: Sequence[CheckResult]) -> int | None:
    total = write_total(checks)
    return None if total is None else total.known_lost


def unfinished_in(checks: Sequence[CheckResult]) -> int:
    """How many acknowledged writes were never finished. They are not among the lost ones."""
    return _count_of(NEVER_FINISHED, checks)


def late_in(checks: Sequence[CheckResult]) -> int:
    return _count_of(LATE, checks)


def _count_of(fate: str, checks: Sequence[CheckResult]) -> int:
    return sum(check.counts.get(fate, 0) for check in checks if check.name == JOURNEY and check.result != "unknown")


def lost_in(check: CheckResult) -> int:
    """How many of a check's findings are lost writes."""
    if check.name == JOURNEY:
        return check.counts.get(LOST, 0)
    return check.found if check.name == DURABILITY else 0
