"""A region that is recovered from its archive must exchange writes with the other again."""

import pytest

from cluster.explore import disaster
from cluster.explore.play import play
from cluster.explore.scenario import Scenario
from cluster.explore.side_loads.regions import PEERS
from cluster.node.storage.restore import Restorer

pytestmark = pytest.mark.long
LOST = Scenario(seed=1, clients=1, rate=8.0, keys=4, safety_s=2.0, archive=True, regions=True, disaster="disks")


def test_it_converges():
    outcome = play(LOST)
    assert (outcome.finding, outcome.seen["events"]["recovery-began"]) == (None, 1)


def test_it_is_a_finding_if_nothing_is_exchanged(monkeypatch):
    diverged = disaster._diverged

    def cut_off(cluster):
        cluster.sim.partition([peer.name for peer in PEERS], [config.name for config in cluster.configs])
        return diverged(cluster)

    monkeypatch.setattr(disaster, "_diverged", cut_off)
    assert play(LOST).finding.prop == "restored"


def test_updates_from_the_other_region_wait_for_a_slow_restore(monkeypatch):
    fill = Restorer._fill

    async def slow(restorer, work, source):
        if work.term.spec.table == "global":
            await restorer._world.sleep(8)
        return await fill(restorer, work, source)

    monkeypatch.setattr(Restorer, "_fill", slow)
    assert play(LOST).finding is None
