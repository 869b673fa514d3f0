"""Extracts a run's partition splits from the nodes' event logs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from reports.rundir.nodes import NodeEvent

TOLD = ("partition-split", "split-decided", "split-declined", "split-given-up", "partition-throttled")
SPLIT, DECIDED, DECLINED, GIVEN_UP, THROTTLED = TOLD
THROTTLES_TOLD_S = 1.0
"""A node reports throttling at the end of an interval of this length."""


class SplitSeen(NamedTuple):
    """A partition split found in the nodes' events. ``key`` is the split key in hex."""

    group: str
    children: tuple[str, str]
    key: str
    why: str
    at_s: float
    pause_s: float | None
    """For how long its leader held requests back; None where that one failed meanwhile."""
    throttled_s: float | None
    """Since the beginning of the interval in which the partition's cap first throttled it, if it did."""


def splits(said: Sequence[NodeEvent]) -> list[SplitSeen]:
    """List the partition splits recorded in the node events ``said``, in order."""
    pauses = {event["group"]: float(event["pause_s"]) for event in said if event["event"] == DECIDED}
    first: dict[str, float] = {}
    found = []
    for event in said:
        group, t = str(event.get("group")), event["t"]
        if event["event"] == THROTTLED and event.get("limit") == "partition":
            first.setdefault(group, t - THROTTLES_TOLD_S)
        elif event["event"] == SPLIT:
            children, since = (event["left"], event["right"]), t - first[group] if group in first else None
            found.append(SplitSeen(group, children, event["key"], event["why"], t, pauses.get(group), since))
    return found
