"""What a cluster costs that is asked nothing: how often its nodes are woken, counted exactly, on virtual time.

In containers a wake-up is some 200 µs of a core, whatever it is for. So a node waits for what is to happen and does not
look if it has happened; what has to be done now and then is done together.
"""

from __future__ import annotations

import sys
from types import FrameType
from typing import Any

from cluster.node.config import ScrubConfig
from cluster.node.process import Node
from cluster.sim.deploy import peers
from tests.helpers.database import Install, SimDatabase

SECONDS = 20.0
CALLBACKS_PER_S_MAX = 160
"""Of 21 nodes and the archive. A hundred are messages: heartbeats (60), reports (27), MemDS (10). Nodes with replicas,
the control plane's included, look once a second for log to archive."""
DARK_CALLBACKS_PER_S_MAX = 240
"""With a zone dark: log replicas make more nodes exchange heartbeats."""
MESSAGES_PER_S_MAX = 100
CALLS_PER_GROUP_MAX = 10
"""Calls of Python functions a second, on all nodes, for a group that nobody uses: a few microseconds."""


def idle(install: Install | None = None) -> tuple[float, float]:
    """Callbacks and messages a second of the small topology, once its table is there and at rest."""
    database = SimDatabase(1, install, nodes=peers(clients=False, archive=True))
    with database.sim as sim:
        sim.run_for(20)
        callbacks, messages = sim.loop.callbacks, sim.network.counters.sent
        sim.run_for(SECONDS)
        return (sim.loop.callbacks - callbacks) / SECONDS, (sim.network.counters.sent - messages) / SECONDS


def test_an_idle_cluster_is_woken_for_heartbeats_and_reports_and_little_else() -> None:
    callbacks, messages = idle()
    assert callbacks <= CALLBACKS_PER_S_MAX
    assert messages <= MESSAGES_PER_S_MAX


def test_a_loop_that_polls_is_noticed() -> None:
    def install(node: Node) -> None:
        async def poll() -> None:
            while True:
                await node.world.sleep(0.25)

        if node.config.role == "storage":
            node.world.spawn(poll(), "poll")

    callbacks, _ = idle(install)
    assert callbacks > CALLBACKS_PER_S_MAX


def test_a_dark_zone_wakes_the_others_little_more_often() -> None:
    database = SimDatabase(1, nodes=peers(clients=False, archive=True))
    with database.sim as sim:
        sim.run_for(3)
        database.power_off(database.zone("a"))
        sim.run_for(8)
        assert sim.count("standing-in") > 0
        callbacks = sim.loop.callbacks
        sim.run_for(SECONDS)
        assert (sim.loop.callbacks - callbacks) / SECONDS <= DARK_CALLBACKS_PER_S_MAX


def calls(partitions: int) -> int:
    """Calls of Python functions in :data:`SECONDS` of a database at rest whose table has so many partitions."""
    scrub = ScrubConfig(bytes_per_s=256 << 10, every_s=2.0)
    database = SimDatabase(1, nodes=peers(clients=False, archive=True), partitions=partitions, scrub=scrub)
    counted = 0

    def count(frame: FrameType, event: str, argument: Any) -> None:
        nonlocal counted
        counted += event == "call"

    with database.sim as sim:
        sim.run_for(20)
        before = sys.getprofile()
        sys.setprofile(count)
        try:
            sim.run_for(SECONDS)
        finally:
            sys.setprofile(before)
    return counted


def test_what_a_group_at_rest_costs_is_a_few_calls_a_second() -> None:
    few, many = 4, 64
    each = (calls(many) - calls(few)) / (many - few) / SECONDS
    assert each <= CALLS_PER_GROUP_MAX
