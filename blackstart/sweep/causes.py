"""Groups a sweep's findings by their cause, ranks the causes, and knows the usual remedy for each. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable
from enum import IntEnum
from typing import Final, NamedTuple

from blackstart.sweep.faults import CHANGES
from blackstart.sweep.outcome import Finding
from blackstart.sweep.runs import Call

IN_STRING: Final = r'(?:[^"\\]|\\.)*'
"""Text within a JSON string, in which PartiQL's quoted names are escaped."""
STATEMENT: Final = re.compile(rf'"(?:TableName|\w*Expression|Statement)": "{IN_STRING}"')
"""The parts of a request that are the same for all calls from one line."""
ADDITION: Final = re.compile(
    rf'"UpdateExpression": "{IN_STRING}(\bADD\b|list_append|[+-])'
    rf'|"Statement": "{IN_STRING}\bSET\b{IN_STRING}(list_append|[+-])'
    r'|"Action": "ADD"',
    re.IGNORECASE,
)
"""An update whose result depends on the old value."""
RETRY: Final = "Let the SDK retry (max_attempts above 1), or repeat the call yourself."
REPEATABLE: Final = (
    "Make the write safe to repeat: a transaction with an idempotency token (ClientRequestToken), or a condition on an "
    "id of this operation that the write stores in the item. When the condition fails, read the item with "
    "ConsistentRead=True: the write is done only if the item has that id."
)
OWN_WRITE: Final = (
    "Store an id of this call in the item. When the condition fails, read the item with ConsistentRead=True and see "
    "whose write it is. If every write to the item replaces that id, the condition can recognise its own write "
    "instead: add 'OR call_id = :id'."
)
OWN_ADDITION: Final = (
    "Store an id of this call in the item. When the condition fails, read the item with ConsistentRead=True and see "
    "whose write it is. Do not let the condition pass for the retry, which would then add a second time."
)
OWN_DELETION: Final = (
    "When the condition fails and the item is gone, take the deletion for done. If callers must know whether the item "
    "existed, delete it in a transaction with an idempotency token (ClientRequestToken)."
)
OLD_VALUES: Final = (
    "The retry returns what the first attempt has left. Decide by a condition instead of the old values, in a "
    "transaction with an idempotency token (ClientRequestToken)."
)
BY_FAULT: Final = {
    "unprocessed": "Send UnprocessedItems or UnprocessedKeys again, with a back-off, until none are left.",
    "conflict": "Catch the conflict, and repeat the call after a pause.",
    "stale": "Read with ConsistentRead=True. A global index has no consistent reads: read the table, or wait.",
}


class Harm(IntEnum):
    """The kinds of harm by which a sweep ranks its findings, worst first."""

    WORK_DONE_TWICE = 0
    BROKEN_PROCESS = 1
    WRONG_ANSWER = 2
    EXCEPTION = 3

    @property
    def in_words(self) -> str:
        return self.name.lower().replace("_", " ")


class Sighting(NamedTuple):
    """A finding in one test, as the plain data that pytest-xdist can send."""

    harm: int
    place: str
    remedy: str
    label: str
    test: str

    @property
    def cause(self) -> tuple[str, str]:
        """Findings have one cause if one change in one place mends them."""
        return self.place, self.remedy


def sighting_of(finding: Finding, label: str, test: str) -> Sighting:
    return Sighting(int(harm_of(finding)), place_of(finding.trial.call), remedy_for(finding), label, test)


def by_cause(sightings: Iterable[Sighting]) -> list[list[Sighting]]:
    """The sightings of each cause. Both are sorted worst first."""
    causes: dict[tuple[str, str], list[Sighting]] = {}
    for sighting in sorted(sightings, key=lambda sighting: sighting.harm):
        causes.setdefault(sighting.cause, []).append(sighting)
    return list(causes.values())


def harm_of(finding: Finding) -> Harm:
    run = finding.run
    if run.problems:
        return Harm.WORK_DONE_TWICE
    if finding.lasting:
        return Harm.BROKEN_PROCESS
    if not run.failure or re.search(r"AssertionError|: assert |DID NOT RAISE", run.failure):
        return Harm.WRONG_ANSWER
    return Harm.EXCEPTION


def remedy_for(finding: Finding) -> str:
    fault, call = finding.trial.fault, finding.trial.call
    if fault in BY_FAULT:
        return BY_FAULT[fault]
    if fault != "cut-after" or call.operation not in CHANGES:
        return RETRY
    if finding.run.problems:
        return REPEATABLE
    if "Condition" in call.request or '"Expected"' in call.request or call.error == "ConditionalCheckFailedException":
        return _remedy_for_a_condition(call)
    if "_OLD" in call.request:
        return OLD_VALUES
    return RETRY if call.failed else REPEATABLE


def _remedy_for_a_condition(call: Call) -> str:
    if call.operation == "DeleteItem":
        return OWN_DELETION
    if ADDITION.search(call.request):
        return OWN_ADDITION
    return OWN_WRITE


def place_of(call: Call) -> str:
    if call.origin.lines:
        return f"{call.operation} at {call.origin.lines[0]}"
    return f"{call.operation} with {', '.join(STATEMENT.findall(call.request)) or 'any request'}"
