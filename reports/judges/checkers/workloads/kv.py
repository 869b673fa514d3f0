"""Checks histories of a string with get, put and append, like Porcupine's key-value ones. It is empty at first."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence

from blackstart.history import Anomaly, Call, Model
from reports.judges.checkers.workloads.sequential import linearize

_UNREAD = "\x00unread"
"""Stands for all strings with which no read begins, so that the search does not try every order of their appends."""


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    seen = sorted({call.value or "" for call in calls if call.f == "get" and call.outcome == "ok"})

    def apply(text: str, call: Call) -> str | None:
        if call.f == "get":
            return text if text == (call.value or "") else None
        if call.f == "put":
            text = str(call.value)
        else:
            text += call.value
        place = bisect_left(seen, text)
        if place < len(seen) and seen[place].startswith(text):
            return text
        return _UNREAD

    return linearize(calls, "", apply, model.budget, few_states=True)
