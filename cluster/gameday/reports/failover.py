"""Failover times after a fault: when a leader was suspected, and when its successor was elected."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from cluster.core.paxos import causes
from cluster.gameday.reports.elections import elections
from reports.rundir import Election, FaultRecord, Verdict
from reports.rundir.nodes import NodeEvent

TOLD = ("suspects",)


class Failover(NamedTuple):
    """The seconds from a fault until a leader was suspected and until its successor was elected. A leader that
    transferred leadership, or lost power with all other nodes, was never suspected."""

    suspected_s: float | None
    elected_s: float


def failovers_of(fault: FaultRecord, verdict: Verdict, said: Sequence[NodeEvent]) -> dict[str, Failover]:
    """The first change of leader that a fault brought to each partition. ``said``: the nodes' events, by time."""
    begin = fault.injected_s or 0.0
    found: dict[str, Failover] = {}
    for election in _elections(verdict, said):
        if election.partition not in found and _cause(election, verdict.faults) == fault.name:
            suspicions = [
                event["t"] - begin
                for event in said
                if event["event"] in TOLD
                and (event.get("node"), event.get("peer")) == (election.target, election.source)
                and begin <= event["t"] <= election.at_s
            ]
            # The last one led to this election: a successor may have given up earlier ones.
            found[election.partition] = Failover(max(suspicions, default=None), election.at_s - begin)
    return found


def _elections(verdict: Verdict, said: Sequence[NodeEvent]) -> list[Election]:
    if verdict.elections is not None:
        return verdict.elections
    # Nodes of early releases did not say why they were elected.
    return elections([{"why": "", **event} for event in said], {}, verdict.faults, verdict.recovery) or []


def _cause(election: Election, faults: Sequence[FaultRecord]) -> str:
    """Name the fault behind an election: the newest one active on the old leader, else the one in the verdict."""
    under = [
        (fault.injected_s, fault.name)
        for fault in faults
        if fault.injected_s is not None
        and fault.injected_s <= election.at_s <= (math.inf if fault.healed_s is None else fault.healed_s)
        and election.source in fault.targets
    ]
    return max(under)[1] if under and election.why != causes.SPREAD else election.fault
