"""Mixed releases: nodes are upgraded and rolled back at random, under other faults."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from random import Random
from typing import Final

import msgspec

from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults
from cluster.explore.scenario import ARCHIVE, Action, Scenario, Skipped
from cluster.sim.releases.older import UNREADABLE

PROPERTY: Final = "readers-first"
MIXED: Final = 0.7
"""The share of upgrades in which some nodes still have the older release."""
ACTIONS_MAX: Final = 6


def mix(scenario: Scenario, rng: Random) -> Scenario:
    """Randomly add mixed releases, deployments and rollbacks to a scenario, delaying activations to leave them time."""
    if rng.random() >= MIXED:
        return scenario
    names = [name for name, role, _, _ in scenario.nodes() + scenario.client_nodes() if role not in (ARCHIVE, "client")]
    end_s, replace = scenario.safety_s, msgspec.structs.replace
    method = [
        replace(it, at=round((it.at + 2 * end_s) / 3, 3)) if it.action == "activate" else it for it in scenario.method
    ]
    for _ in range(rng.randint(1, ACTIONS_MAX)):
        at, targets = round(rng.uniform(0.3, end_s * 0.8), 3), sorted(rng.sample(names, rng.choice([1, 2, len(names)])))
        method.append(Action(rng.choice(["deploy", "roll-back"]), at, 0.0, targets))
    return replace(
        scenario,
        older=sorted(rng.sample(names, rng.randint(1, len(names)))),
        method=sorted(method, key=lambda action: action.at),
    )


def possible(scenario: Scenario, method: Iterable[Action]) -> Iterator[Action]:
    """The actions, with deployments and rollbacks that change some node's release, and no rollback after activation."""
    older, is_activated = set(scenario.older), False
    for action in method:
        is_activated = is_activated or action.action == "activate"
        if action.action not in ("deploy", "roll-back"):
            yield action
            continue
        can_deploy = not older.isdisjoint(action.targets)
        can_roll_back = not (is_activated or older.issuperset(action.targets))
        if can_roll_back and (action.action == "roll-back" or not can_deploy):
            older.update(action.targets)
            yield msgspec.structs.replace(action, action="roll-back")
        elif can_deploy:
            older.difference_update(action.targets)
            yield msgspec.structs.replace(action, action="deploy")


def deploy(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    _switch(faults, [name for name in targets if name in faults.cluster.older])


def roll_back(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    if faults.applied["activate"] or not faults.cluster.scenario.upgrade:
        raise Skipped  # there may be no way back
    _switch(faults, [name for name in targets if name not in faults.cluster.older])


def _switch(faults: ExploredFaults, names: list[str]) -> None:
    """Switch nodes to the other release; stopped nodes get it at boot."""
    if not names:
        raise Skipped
    cluster = faults.cluster
    if cluster.older and faults.sim.count("format-activated"):
        faults.sim.note(UNREADABLE, node=min(cluster.older), sender="the control plane", what="the activated format")
    cluster.older.symmetric_difference_update(names)
    for name in names:
        if faults.crash(name, lose=False):
            faults.boot(name)


def upgrade_the_rest(faults: ExploredFaults) -> None:
    if rest := sorted(name for name in faults.cluster.older if name in faults.sim.nodes):
        _switch(faults, rest)


def sent_too_early(cluster: ExploredCluster) -> tuple[str, float] | None:
    """The first message that an older node could not read, and its time."""
    for it in cluster.sim.events:
        if it["event"] == UNREADABLE:
            reader = f"{it['node']}, which reads format {cluster.first_format},"
            return f"{reader} cannot read {it['what']} from {it['sender']}", it["t"]
    return None
