"""Chooses the faults for one test, and decides which results are findings."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from blackstart.errors import InputError
from blackstart.sweep.final_items import differences
from blackstart.sweep.runs import Call, Run, Trial
from blackstart.testing import WRITES

READS: Final = ("GetItem", "BatchGetItem", "Query", "Scan")
TRANSACTIONS: Final = ("TransactGetItems", "TransactWriteItems", "ExecuteTransaction")
CHANGES: Final = (*WRITES, "ExecuteStatement", "BatchExecuteStatement", "ExecuteTransaction")
ITEMS: Final = {*READS, *CHANGES, *TRANSACTIONS}
ALL: Final = {*ITEMS, "CreateTable", "DescribeTable", "UpdateTable", "DeleteTable", "GetShardIterator", "GetRecords"}
FAULTS: Final = {
    "cut-after": ALL,
    "error-before": ALL,
    "throttled": ALL - set(TRANSACTIONS),  # those are cancelled, which SDKs do not retry
    "unprocessed": {"BatchGetItem", "BatchWriteItem"},
    "conflict": {"PutItem", "UpdateItem", "DeleteItem", *TRANSACTIONS},
    "stale": set(READS),
}
RETRIED: Final = ("cut-after", "error-before", "throttled")
OUT_OF_TIME: Final = "the time limit was reached"
VARYING: Final = "its calls differ from run to run"
FLAKY: Final = "it fails when it is run again without a fault"


class Finding(NamedTuple):
    trial: Trial
    run: Run
    symptoms: list[str]


@dataclass
class Outcome:
    tried: int = 0
    """Faults that hit their call."""
    findings: list[Finding] = field(default_factory=list)
    gap: str = ""
    """Why not everything was tried or judged."""


def now() -> float:
    """A clock that neither freezegun nor time-machine stops."""
    return time.clock_gettime(time.CLOCK_MONOTONIC)


class Sweep:
    """The settings of a sweep. Its time limit counts from its creation."""

    def __init__(self, faults: str, limit_s: float, every_call: bool = False) -> None:
        groups = {"default": RETRIED, "all": tuple(FAULTS)}
        names = [name for word in map(str.strip, faults.split(",")) for name in groups.get(word, (word,))]
        if unknown := [name for name in names if name not in FAULTS]:
            raise InputError(
                f"a sweep has no fault {unknown[0]!r}", hint=f"Choose from {', '.join([*groups, *FAULTS])}."
            )
        self._faults = dict.fromkeys(names)
        self._deadline = now() + limit_s
        self._every_call = every_call

    def search(self, first: Run, rerun: Callable[[Trial | None], Run], progress: Callable[[str], None]) -> Outcome:
        """Sweep a test whose ``first`` run passed. ``rerun`` runs it from the same state, with a fault or without."""
        if not any(self._trials(first)):
            return Outcome()
        if now() > self._deadline:
            return Outcome(gap=OUT_OF_TIME)
        usual = [first, rerun(None)]
        if _sites(first) != _sites(usual[1]):  # the first run may have filled a cache
            usual = [usual[1], rerun(None)]
        if any(run.failure for run in usual):
            return Outcome(gap=FLAKY)
        if _sites(usual[0]) != _sites(usual[1]):
            return Outcome(gap=VARYING)
        trials, done = list(self._trials(usual[0])), set()
        missed = {_site(it.call) for it in self._trials(first)} - set(_sites(usual[0]))
        outcome = Outcome(gap="some calls are made only in its first run" if missed else "")
        for number, trial in enumerate(trials, 1):
            if (trial.fault, _site(trial.call)) in done:
                continue
            if now() > self._deadline:
                outcome.gap = OUT_OF_TIME
                break
            progress(f"{number}/{len(trials)} {trial.fault} {trial.call.operation}")
            if _try(trial, usual, rerun, outcome) and trial.call.origin.lines and not self._every_call:
                done.add((trial.fault, _site(trial.call)))
        return outcome

    def _trials(self, run: Run) -> Iterator[Trial]:
        counts: Counter[str] = Counter()
        for call in run.calls:
            counts[call.operation] += 1
            if _is_eligible(call):
                faults = (fault for fault in self._faults if call.operation in FAULTS[fault])
                yield from (Trial(fault, call, counts[call.operation]) for fault in faults)


def _try(trial: Trial, usual: list[Run], rerun: Callable[[Trial | None], Run], outcome: Outcome) -> bool:
    """Add a trial's result to ``outcome``. False if its fault did not apply, as to a failed condition."""
    run = rerun(trial)
    calls = [call for call in run.calls if call.operation == trial.call.operation]
    if len(calls) < trial.nth or _site(calls[trial.nth - 1]) != _site(trial.call):
        outcome.gap = VARYING
        return False
    if not run.hit:
        return False
    outcome.tried += 1
    if _symptoms(trial, run, run, usual):
        again = rerun(trial)
        control = rerun(None)  # last, so that timestamps that moved on meanwhile no longer agree
        if control.failure:
            outcome.gap = FLAKY
            return True
        usual.append(control)
        if again.hit and (symptoms := _symptoms(trial, run, again, usual)):
            outcome.findings.append(Finding(trial._replace(call=calls[trial.nth - 1]), run, symptoms))
        elif run.failure or run.problems:
            outcome.gap = f"a failure with {trial.fault} did not repeat"
    return True


def _symptoms(trial: Trial, run: Run, again: Run, usual: Sequence[Run]) -> list[str]:
    """What went wrong in both runs."""
    found = run.problems if again.problems else []
    if run.error_reported and trial.fault not in RETRIED:
        return found
    if run.failure or again.failure:
        return [run.failure, *found] if run.failure and again.failure else found
    return found or [
        f"final items differ in {it}" for it in sorted(differences(run, usual) & differences(again, usual))
    ]


def _is_eligible(call: Call) -> bool:
    if call.origin.by == "test":
        return call.operation in CHANGES and '"statement": "select' not in call.request.lower()
    # Of unknown origin, a call on tables is most likely the test's set-up.
    return call.origin.by == "application" or (not call.origin.by and call.operation in ITEMS)


def _site(call: Call) -> tuple[str, ...]:
    return call.operation, *call.origin.lines


def _sites(run: Run) -> Counter[tuple[str, ...]]:
    return Counter(_site(call) for call in run.calls if _is_eligible(call))
