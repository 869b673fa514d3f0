"""Checks whether a unique value that was written to an application is there afterwards, exactly once.

A read that fails proves nothing. Nothing is promised of a write without an acknowledgement, except that it happened at
most once. A successful read that lacks the value counts against the application if it began after the value was due.
The final reads record a lasting refusal as such a read, once they have shown that it is about the value.
"""

from __future__ import annotations

from collections.abc import Sequence

from blackstart.history import Anomaly, Call, Undecided

EXACTLY_ONCE = "exactly-once"
LOST, DUPLICATED, NEVER_FINISHED, LATE = "lost", "duplicated", "never-finished", "read-late"
FATES = (LOST, DUPLICATED, NEVER_FINISHED, LATE)
NOT_LOOKED_UP = "not-looked-up"
"""Among the details of a write that lacks some. No capture can have this name."""


def check(calls: Sequence[Call]) -> list[Anomaly]:
    """The anomalies among the calls on one value, which are in order of invocation."""
    answered = [number for number, call in enumerate(calls) if call.f != "write" and call.outcome == "ok"]
    write = next((number for number, call in enumerate(calls) if call.f == "write"), None)
    if write is None:
        if any(calls[number].value for number in answered):
            raise Undecided("a read shows a value that was never written, so it may only echo its request")
        return []
    anomalies = []
    for number in answered:
        if calls[number].f == "list" and calls[number].value > 1:
            anomalies.append(Anomaly(DUPLICATED, f"it is there {calls[number].value} times", (write, number)))
            break
    if calls[write].outcome != "ok":
        return anomalies
    try:
        return anomalies + _missing(calls, write, answered)
    except Undecided:
        if not anomalies:
            raise
        return anomalies


def _missing(calls: Sequence[Call], write: int, answered: Sequence[int]) -> list[Anomaly]:
    within_ns = round(calls[write].value.get("within_s", 0) * 1e9)
    due_ns = calls[write].ended_ns + within_ns
    sightings = [number for number in answered if calls[number].value]
    # A list may show only some of the values, so its silence says nothing.
    misses = [
        number
        for number in answered
        if calls[number].f == "read" and not calls[number].value and calls[number].invoked_ns >= due_ns
    ]
    last_seen_ns = max((calls[number].ended_ns for number in sightings), default=-1)
    final_misses = [number for number in misses if calls[number].final and calls[number].invoked_ns > last_seen_ns]
    if not final_misses:
        if not any(calls[number].final for number in sightings):
            raise Undecided("no final read of it succeeded")
        if misses:
            return [Anomaly(LATE, "a read lacked it, and a later one had it", (write, misses[-1]))]
        return []
    # A list may show an item at once, while its work is still to be done.
    if within_ns and not any(calls[number].f == "read" for number in sightings):
        return [Anomaly(NEVER_FINISHED, "no read has ever shown it", (write, final_misses[-1]))]
    if sightings:
        return [Anomaly(LOST, "it was read, and is gone", (write, sightings[-1], final_misses[-1]))]
    return [Anomaly(LOST, "it is not there", (write, final_misses[-1]))]
