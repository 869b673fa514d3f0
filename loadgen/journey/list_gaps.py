"""Finds a journey's writes that are missing from an application's list of items although it should show them. Pure.

A list may show only its newest or oldest items, so its silence about a write usually says nothing. But it cannot have
been cut off between two writes that it shows.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from loadgen.workloads.journey import Written

SAME_TIME_S = 1.0
"""Writes that are closer than this may be listed in any order, as by a time in whole seconds."""


def lacking_in_between(acknowledged: Sequence[Written], shown: Collection[str]) -> list[Written]:
    """The writes that are not ``shown``, although one is that is surely older, and one that is surely newer."""
    listed = [written for written in acknowledged if written.value in shown]
    if not listed:
        return []
    oldest_s = min(written.due_s for written in listed) + SAME_TIME_S
    newest_s = max(written.sent_s for written in listed) - SAME_TIME_S
    lacking = [written for written in acknowledged if written.value not in shown]
    return [written for written in lacking if oldest_s < written.sent_s and written.due_s < newest_s]
