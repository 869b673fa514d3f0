"""The deployment state machine. Pure: it takes an observation, updates the record, and returns one step.

A rollout advances and bakes only while the entire cluster is healthy. A rollback runs as fast as quorums allow, last
batch first; neither a pause nor a recovery stops it.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from cluster.gameday.releases.health import Health
from cluster.gameday.releases.plan import Deployment, Order, RollbackCause


class Observation(NamedTuple):
    """Input to the deployment state machine: the cluster's state, ``elapsed_s`` after the previous observation."""

    elapsed_s: float
    health: Health
    order: Order = "go"
    alarms: Sequence[str] = ()
    breach: RollbackCause | None = None
    under_fault: Collection[str] = ()
    """Nodes with an active fault. They are not changed until it ends."""


def decide(it: Deployment, seen: Observation) -> list[str]:
    """Advance a deployment's state and return the nodes to upgrade or roll back now; empty if waiting or done."""
    if it.state in ("rolling", "paused"):
        if (cause := _cause(it, seen)) is None:
            return _forward(it, seen)
        turn_back(it, cause)
    return _back(it, seen)


def take_over(it: Deployment, before: Deployment) -> None:
    """Replace an unfinished deployment, inheriting its rollback releases and any nodes that it left stopped."""
    it.previous = {node: before.previous.get(node, release) for node, release in it.previous.items()}
    pending = before.changed if before.cause is not None else before.changed + before.inherited
    it.inherited = [node for node in it.previous if node in pending]
    it.in_hand = [node for node in before.in_hand if node in it.previous]


def turn_back(it: Deployment, cause: RollbackCause) -> None:
    it.changed = list(dict.fromkeys(it.changed + it.inherited))
    it.state, it.cause, it.waited_s, it.in_hand, it.doing = "rolling-back", cause, 0.0, [], ""


def begin(it: Deployment, batch: list[str]) -> None:
    """Record in the deployment that a batch of nodes is about to be restarted."""
    it.in_hand, it.doing = batch, f"restarting {', '.join(batch)}"
    it.changed = [*it.changed, *(node for node in batch if node not in it.changed)]


def finish(it: Deployment) -> None:
    """Record in the deployment that its current batch of nodes was restarted."""
    if it.state == "rolling-back":
        it.changed = [node for node in it.changed if node not in it.in_hand]
    it.in_hand, it.waited_s, it.doing = [], 0.0, ""


def _cause(it: Deployment, seen: Observation) -> RollbackCause | None:
    if seen.order == "abort":
        return RollbackCause("abort", "it was aborted")
    if it.waited_s > it.patience_s:
        return RollbackCause("stalled", f"it spent {it.patience_s:g} s {it.doing}")
    if not it.changed:
        return None  # the release cannot be the cause yet
    if seen.alarms:
        return RollbackCause("alarm", f"the alarm {seen.alarms[0]} fired")
    for node in seen.health.ended:
        if node in it.changed and node not in it.in_hand and node not in seen.under_fault:
            return RollbackCause("node", f"{node} ended by itself")
    return seen.breach


def _forward(it: Deployment, seen: Observation) -> list[str]:
    if it.in_hand:
        return _if_spared(it, seen, it.in_hand)
    it.state = "paused" if seen.order == "pause" else "rolling"
    if it.state == "paused":
        it.doing = ""
        return []
    trouble = [f"the alarm {name} is on" for name in seen.alarms]
    trouble += [f"{node} is under a fault" for node in sorted(seen.under_fault)]
    if why := trouble[0] if trouble else seen.health.unwell():
        return _wait(it, seen, why)
    while it.wave < len(it.waves):
        wave = it.waves[it.wave]
        for batch in wave.batches:
            if left := [node for node in batch if node not in it.changed]:
                return _if_spared(it, seen, left)
        it.baked_s += seen.elapsed_s
        if it.baked_s < wave.bake_s:
            it.doing, it.waited_s = f"baking on {wave.name} for {wave.bake_s:g} s", 0.0
            return []
        it.wave, it.baked_s = it.wave + 1, 0.0
    it.state, it.doing = "done", ""
    return []


def _back(it: Deployment, seen: Observation) -> list[str]:
    if not it.changed:
        it.state, it.doing = "rolled-back", ""
        return []
    if it.waited_s > it.patience_s:
        it.state = "stuck"
        return []
    # Nodes that are down come first: that costs nothing, and the others may need them for their quorums.
    free = [node for node in it.changed if node not in seen.under_fault]
    for batch in (seen.health.ended, *reversed(it.batches)):
        if left := [node for node in batch if node in free]:
            return _if_spared(it, seen, left)
    return _wait(it, seen, f"{it.changed[0]} is under a fault")


def _if_spared(it: Deployment, seen: Observation, batch: list[str]) -> list[str]:
    """The nodes of the batch that can be stopped safely."""
    health, spared = seen.health.without(seen.under_fault), list[str]()
    for node in batch:
        if node not in seen.under_fault and not health.needs([*spared, node]):
            spared.append(node)
    if spared == batch or (spared and not it.in_hand):
        return spared
    return _wait(it, seen, health.needs(batch) or "a fault is active")


def _wait(it: Deployment, seen: Observation, why: str) -> list[str]:
    it.doing = f"waiting: {why}"
    it.waited_s += seen.elapsed_s
    return []
