"""An application tries again what failed, and does nothing twice."""

from __future__ import annotations

import pytest

from loadgen.dynamodb.plan import ABSENT, PlannedOperation
from loadgen.dynamodb.retries import Attempts
from loadgen.dynamodb.translate import RecordedOutcome
from reports.rundir.history import CONDITION_FAILED

LOST = RecordedOutcome("unknown", 0, "ConnectionLost", None)
THROTTLED = RecordedOutcome("fail", 400, "ThrottlingException", None)
DONE = RecordedOutcome("ok", 200, None, "before")


def met(value: str | None) -> RecordedOutcome:
    """The condition did not hold, since the item has this value."""
    return RecordedOutcome("fail", 400, CONDITION_FAILED, value)


def write(expect: str | None) -> PlannedOperation:
    return PlannedOperation("cput" if expect else "put", "load", "k", "mine", expect)


def tried(operation: PlannedOperation, *outcomes: RecordedOutcome, retries: int = 5) -> tuple[RecordedOutcome, int]:
    """What the attempts come to together, and how many there are."""
    attempts, made = Attempts(operation, outcomes[0], retries), 1
    while attempts.go_on:
        attempts.add(outcomes[made])
        made += 1
    return attempts.outcome, made


@pytest.mark.parametrize(
    ("expect", "outcomes", "made", "outcome"),
    [
        ("before", (LOST, DONE), 2, DONE),
        ("before", (LOST, met("mine")), 2, DONE),
        ("before", (LOST, LOST, THROTTLED, met("mine")), 4, DONE),
        ("before", (THROTTLED, met("other")), 2, met("other")),
        ("before", (met("other"),), 1, met("other")),
        (None, (THROTTLED, DONE), 2, DONE),
        (None, (LOST,), 1, LOST),
        (None, (THROTTLED, LOST), 2, LOST),
        (ABSENT, (LOST,), 1, LOST),
    ],
)
def test_what_the_attempts_come_to(
    expect: str | None, outcomes: tuple[RecordedOutcome, ...], made: int, outcome: RecordedOutcome
) -> None:
    assert tried(write(expect), *outcomes) == (outcome, made)


@pytest.mark.parametrize("last", [met("other"), met(None), THROTTLED])
def test_what_may_have_happened_once_stays_in_doubt(last: RecordedOutcome) -> None:
    outcome, _ = tried(write("before"), LOST, last, retries=1)
    assert outcome.outcome == "unknown"


def test_reads_are_repeated_as_often_as_is_allowed() -> None:
    read = PlannedOperation("get", "load", "k", None, None)
    assert tried(read, LOST, LOST, LOST, DONE, retries=2) == (LOST, 3)


def test_pauses_grow() -> None:
    attempts = Attempts(write("before"), LOST, 3)
    first = attempts.pause_s
    attempts.add(LOST)
    assert attempts.pause_s == 2 * first
