"""A region that is recovered from its archive must exchange writes with the other again."""

import pytest

from chaos.explore import disaster
from chaos.explore.companions.regions import PEERS
from chaos.explore.play import play
from chaos.explore.scenario import Scenario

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
