"""What a deployment does next. Pure: it is told what was seen, updates its record, and names one step.

Forward it goes only while the whole cluster is well, and only such time counts as baking. Back it goes as fast as
quorums allow, the last batch first; neither a pause nor good news stops that.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

from chaos.systems.dynamo.releases.health import Health
from chaos.systems.dynamo.releases.plan import Deployment, Order, RollbackCause


class Observation(NamedTuple):
    """One look at the cluster, ``elapsed_s`` after the one before."""

    elapsed_s: float
    health: Health
    order: Order = "go"
    alarms: Sequence[str] = ()
    breach: RollbackCause | None = None
    under_fault: Collection[str] = ()
    """Nodes that somebody broke on purpose. They are not touched before that is over."""


def decide(it: Deployment, seen: Observation) -> list[str]:
    """The nodes to change now, in the direction that ``it.state`` says afterwards; none where it waits or has ended."""
    if it.state in ("rolling", "paused"):
        if (cause := _cause(it, seen)) is None:
            return _forward(it, seen)
        turn_back(it, cause)
    return _back(it, seen)


def take_over(it: Deployment, before: Deployment) -> None:
    """Replace an unfinished deployment, whose release is nothing to go back to, and which may have left nodes off."""
    it.previous = {node: before.previous.get(node, release) for node, release in it.previous.items()}
    pending = before.changed if before.cause is not None else before.changed + before.inherited
    it.inherited = [node for node in it.previous if node in pending]
    it.in_hand = [node for node in before.in_hand if node in it.previous]


def turn_back(it: Deployment, cause: RollbackCause) -> None:
    it.changed = list(dict.fromkeys(it.changed + it.inherited))
    it.state, it.cause, it.waited_s, it.in_hand, it.doing = "rolling-back", cause, 0.0, [], ""


def begin(it: Deployment, batch: list[str]) -> None:
    """These nodes are about to be stopped."""
    it.in_hand, it.doing = batch, f"restarting {', '.join(batch)}"
    it.changed = [*it.changed, *(node for node in batch if node not in it.changed)]


def finish(it: Deployment) -> None:
    """The batch runs what it should."""
    if it.state == "rolling-back":
        it.changed = [node for node in it.changed if node not in it.in_hand]
    it.in_hand, it.waited_s, it.doing = [], 0.0, ""


def _cause(it: Deployment, seen: Observation) -> RollbackCause | None:
    if seen.order == "abort":
        return RollbackCause("abort", "it was aborted")
    if it.waited_s > it.patience_s:
        return RollbackCause("stalled", f"it spent {it.patience_s:g} s {it.doing}")
    if not it.changed:
        return None  # what is wrong now is not the release's doing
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
    # What is down already comes first: it costs nothing, and the others may need it for their quorums.
    free = [node for node in it.changed if node not in seen.under_fault]
    for batch in (seen.health.ended, *reversed(it.batches)):
        if left := [node for node in batch if node in free]:
            return _if_spared(it, seen, left)
    return _wait(it, seen, f"{it.changed[0]} is under a fault")


def _if_spared(it: Deployment, seen: Observation, batch: list[str]) -> list[str]:
    """As many of the batch as the cluster can do without."""
    health, spared = seen.health.without(seen.under_fault), list[str]()
    for node in batch:
        if node not in seen.under_fault and not health.needs([*spared, node]):
            spared.append(node)
    if spared == batch or (spared and not it.in_hand):
        return spared
    return _wait(it, seen, health.needs(batch) or "a fault is in")


def _wait(it: Deployment, seen: Observation, why: str) -> list[str]:
    it.doing = f"waiting: {why}"
    it.waited_s += seen.elapsed_s
    return []
