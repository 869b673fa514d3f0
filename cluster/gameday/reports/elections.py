"""Why each partition changed its leader, in the words of the nodes that decided it.

A new leader says why it stood for election, and an old one, unless it died, why it stopped; both name the ballot's
round, which joins them. Nothing is guessed from what happened about the same time, with one exception: a change that
nobody intended is *needless* where no fault touched the nodes concerned.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Any

from blackstart._shared.phrases import listed
from cluster.core.paxos import causes
from cluster.gameday.reports.partitions import PartitionRange, name_of
from reports.rundir import Election, FaultRecord, Recovery
from reports.rundir.nodes import NodeEvent

TOLD = ("leader-elected", "leader-stopped")
INTENDED = (
    causes.STOPPING,
    causes.DISK,
    causes.DAMAGED,
    causes.DRAIN,
    causes.SHIFT,
    causes.DEPLOYMENT,
    causes.SPREAD,
    causes.ASKED,
    causes.REMOVED,
)
"""Causes of deliberate leader changes."""
AFTERMATH_S = 5.0
"""How long after full replication an election is still attributed to a fault."""

WORDS = {
    causes.SILENT: "the lease ran out: the leader was silent",
    causes.LEASE_LOST: "the leader could not renew its lease",
    causes.LEADERLESS: "all members had restarted",
    causes.LEFT: "the leader had restarted",
    causes.GONE: "the leader's replica was lost",
    causes.OUTBID: "a member had turned to another candidate",
    causes.REMOVED: "the leader was replaced",
    causes.STOPPING: "the leader's node was stopped",
    causes.DISK: "the leader's disk was in trouble",
    causes.DAMAGED: "the leader's rows were damaged",
    causes.DRAIN: "the leader's node was drained",
    causes.SHIFT: "the region had left the leader's zone",
    causes.DEPLOYMENT: "a deployment transferred leadership",
    causes.SPREAD: "leaders were spread evenly",
    causes.ASKED: "the leader was asked to hand over",
}


def elections(
    said: Iterable[NodeEvent],
    places: Mapping[str, PartitionRange],
    faults: Sequence[FaultRecord],
    recoveries: Sequence[Recovery],
) -> list[Election] | None:
    """List the leader changes and their causes from the node events ``said``; None if nodes logged no causes."""
    elected: dict[str, dict[int, NodeEvent]] = {}
    stopped: dict[tuple[str, int], NodeEvent] = {}
    for event in said:
        if "why" in event and event.get("event") in TOLD:
            group, number = str(event.get("group")), int(event.get("round", 0))
            if event["event"] == TOLD[0]:
                elected.setdefault(group, {})[number] = event
            else:
                stopped[group, number] = event
    if not elected:
        return None
    spans = _spans(faults, recoveries)
    found = []
    for group, terms in elected.items():
        for before, after in pairwise(terms[number] for number in sorted(terms)):
            found.append(_election(name_of(group, places), before, after, stopped.get((group, before["round"])), spans))
    return sorted(found, key=lambda one: (one.at_s, one.partition))


def _election(
    partition: str, before: NodeEvent, after: NodeEvent, end: NodeEvent | None, spans: Sequence[_Span]
) -> Election:
    decided = after if end is None or after["why"] not in (causes.LEFT, causes.HANDED_OVER) else end
    why = causes.ASKED if decided["why"] == causes.HANDED_OVER else str(decided["why"])
    silent = [str(node) for node in decided.get("nodes", ()) if node]
    touched = {str(before["node"]), str(after["node"]), *silent}
    fault = next((name for name, begin, end_s, hit in spans if begin <= after["t"] <= end_s and hit & touched), "")
    return Election(
        partition=partition,
        at_s=round(after["t"], 3),
        source=str(before["node"]),
        target=str(after["node"]),
        why=why,
        nodes=silent,
        fault="" if why in INTENDED else fault,
        needless=why not in INTENDED and not fault,
    )


_Span = tuple[str, float, float, frozenset[str]]
"""A fault's name, the period attributed to it, and its targets (for membership tests only)."""


def _spans(faults: Iterable[FaultRecord], recoveries: Iterable[Recovery]) -> list[_Span]:
    whole = {recovery.fault: recovery.whole_after_heal_s or 0.0 for recovery in recoveries}
    return [
        (
            fault.name,
            fault.injected_s,
            math.inf if fault.healed_s is None else fault.healed_s + whole.get(fault.name, 0.0) + AFTERMATH_S,
            frozenset(fault.targets),
        )
        for fault in faults
        if fault.injected_s is not None
    ]


def in_words(election: Election) -> str:
    """The election's cause in words."""
    told = WORDS.get(election.why, election.why)
    others = [node for node in election.nodes if node != election.source]
    if election.why == causes.LEASE_LOST and others:
        return f"{told}: {listed(others)} did not answer"
    return told


def by_cause(found: Iterable[Election]) -> list[dict[str, Any]]:
    """Count the elections, and the needless ones among them, by cause, the most frequent first."""
    counts: dict[str, list[int]] = {}
    for election in found:
        count = counts.setdefault(WORDS.get(election.why, election.why), [0, 0])
        count[0] += 1
        count[1] += election.needless
    ordered = sorted(counts.items(), key=lambda item: (-item[1][0], item[0]))
    return [{"why": why, "count": count, "needless": needless} for why, (count, needless) in ordered]
