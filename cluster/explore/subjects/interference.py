"""Checks that reads of a healthy table are not slowed by changes to other tables, or by faults of nodes that a warm
router does not need."""

from __future__ import annotations

import asyncio
from random import Random
from statistics import median
from typing import Any, Final

import msgspec

from cluster.explore.database import ITEM_BYTES, TABLE
from cluster.explore.faults import ExploredFaults
from cluster.explore.scenario import Action, Scenario
from cluster.explore.side_loads.router_calls import ANSWER_S, RouterCalls
from loadgen.dynamodb.plan import PlannedOperation, key_name
from loadgen.dynamodb.translate import body_of

BEFORE_S, DURING_S, EVERY_S = 0.5, 3.0, 0.1
FACTOR_MAX: Final = 2.0
"""The median latency may be this multiple of the highest one before. Single slow reads have other causes, such as a
leader that moves."""
SLACK_S: Final = 0.01


def draw(scenario: Scenario, rng: Random) -> list[Action]:
    """Generate a fault on a node that is not on the path of a read, and mostly a change of the catalog."""
    node = rng.choice([name for name, role, _, _ in scenario.nodes() if role not in ("storage", "identity")])
    kind = rng.choice(["latency", "pause", "power-off", "partition"])
    options: dict[str, Any] = {}
    if kind == "latency":
        options = {"both-ways": True, "delay": round(rng.uniform(0.05, 1), 3), "jitter": 0.0005}
    change = [Action("make-table", round(rng.uniform(0, 0.3), 3), 0.0, [], {"pick": 0})] if rng.random() < 0.8 else []
    return [Action(kind, 0.0, DURING_S, [node], options), *change]


def slowed(faults: ExploredFaults) -> str:
    """Play the scenario's unrelated actions on a recovered cluster. Describe how they slowed reads; empty if not."""
    before = max(_latencies(faults, [], 2 * BEFORE_S)[-round(BEFORE_S / EVERY_S) :])  # the others warm the router
    during = median(_latencies(faults, faults.cluster.scenario.unrelated, DURING_S))
    if during <= FACTOR_MAX * before + SLACK_S and during < ANSWER_S:
        return ""
    return f"reads took at most {before * 1000:.0f} ms, and then {during * 1000:.0f} ms in the median"


def _latencies(faults: ExploredFaults, actions: list[Action], seconds: float) -> list[float]:
    """Read one key at a fixed rate while the actions are played. A failure counts as the longest latency."""
    cluster, sim = faults.cluster, faults.sim
    planned = PlannedOperation("get", TABLE, key_name(0), None, None)
    body = msgspec.json.decode(body_of(planned, ITEM_BYTES, indexed=cluster.scenario.indexed))

    async def read(after_s: float) -> float:
        await asyncio.sleep(after_s)
        began = sim.now
        status, _ = await RouterCalls(sim, cluster.nodes)("GetItem", body)
        return sim.now - began if status == 200 else ANSWER_S

    reads = [sim.loop.create_task(read(n * EVERY_S)) for n in range(round(seconds / EVERY_S))]
    faults.play_aside(actions, seconds)
    return [sim.run(one) for one in reads]
