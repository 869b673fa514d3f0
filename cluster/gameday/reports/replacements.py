"""Which replicas the control plane replaced during a run, and why, in its own words."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cluster.gameday.reports.partitions import PartitionRange, name_of
from reports.rundir import Replacement
from reports.rundir.nodes import NodeEvent

BEGAN, DONE = TOLD = ("replacement-began", "replacement-done")


def replacements(said: Iterable[NodeEvent], places: Mapping[str, PartitionRange]) -> list[Replacement]:
    """List the replica replacements in the node events ``said``, in order. Older nodes logged no reason."""
    done: dict[tuple[str, int], float] = {}
    began = []
    for event in said:
        if event.get("event") == BEGAN:
            began.append(event)
        elif event.get("event") == DONE:
            done[str(event.get("group")), int(event.get("replica", 0))] = event["t"]
    return [
        Replacement(
            partition=name_of(str(event.get("group")), places),
            began_s=round(event["t"], 3),
            done_s=done.get((str(event.get("group")), int(event.get("successor_replica", 0)))),
            source=str(event.get("lost", "?")),
            target=str(event.get("successor", "?")),
            why=str(event.get("why", "")),
        )
        for event in began
    ]
