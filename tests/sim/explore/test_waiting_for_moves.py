"""How long the explorer waits for a healed cluster whose replicas are still moving."""

from math import inf

import pytest

from cluster.explore.subjects.repair import MOVING_ROUNDS_MAX, wait_until_whole
from cluster.sim.simulation import ConditionNotMet

LIMIT_S = 40


class Cluster:
    """Stands for a cluster and its simulation. A move ends every second until ``moves_until_s``."""

    def __init__(self, *, voters_until_s=inf, moves_until_s=inf, learners_until_s=inf):
        self.sim, self.now = self, 0
        self.voters_until_s, self.moves_until_s = voters_until_s, moves_until_s
        self.learners_until_s = learners_until_s

    def whole(self, *, under_load, with_learners=False):
        return self.now < self.voters_until_s and (with_learners or self.now >= self.learners_until_s)

    def count(self, event):
        return min(self.now, self.moves_until_s)

    def run_until(self, condition, limit_s, every_s):
        deadline = self.now + limit_s
        while not condition():
            if self.now >= deadline:
                raise ConditionNotMet("late")
            self.now += every_s


def test_moves_that_cost_no_copy_may_outlast_the_limit():
    cluster = Cluster(learners_until_s=50)
    wait_until_whole(cluster, LIMIT_S, 1)
    assert cluster.now == 50


@pytest.mark.parametrize(
    ("state", "rounds"),
    [
        pytest.param({"voters_until_s": 0}, 1, id="a voter is missing while others move"),
        pytest.param({"voters_until_s": 30}, 1, id="a voter goes missing"),
        pytest.param({"moves_until_s": 0}, 1, id="a learner is stuck"),
        pytest.param({"moves_until_s": 10}, 2, id="a learner is stuck after other moves"),
        pytest.param({}, MOVING_ROUNDS_MAX, id="the moves never end"),
    ],
)
def test_other_delays_are_not_excused(state, rounds):
    cluster = Cluster(**state)
    with pytest.raises(ConditionNotMet):
        wait_until_whole(cluster, LIMIT_S, 1)
    assert cluster.now == rounds * LIMIT_S
