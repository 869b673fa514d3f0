"""How long a deployment waits before it stops a node."""

from unittest.mock import Mock

import pytest

from cluster.gameday.releases.health import Health
from cluster.gameday.releases.restart import OLD_ROUTER_SETTLE_S, SETTLE_S, Restarts
from cluster.node.replicas.groups import STANDING_INTERVAL_S


@pytest.mark.parametrize(("reads", "wait_s"), [(3, OLD_ROUTER_SETTLE_S), (4, SETTLE_S)])
def test_a_follower_keeps_answering_until_old_routers_have_found_the_leader(reads, wait_s):
    follower = {"role": "storage", "replicas": [{"group": "g", "leader": False}]}
    health, fleet = Health({"router": {"role": "router", "reads_format": reads}, "follower": follower}), Mock(nodes=[])
    Restarts(fleet, lambda: health).stop(["follower"], health)
    fleet.pause.assert_called_once_with(wait_s)


def test_the_wait_for_old_routers_outlasts_a_memds_that_knows_no_leader():
    # Every release has had this interval.
    assert OLD_ROUTER_SETTLE_S > STANDING_INTERVAL_S
