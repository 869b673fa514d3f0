"""How long a deployment waits before it stops a node."""

from unittest.mock import Mock

import pytest

from cluster.gameday.releases.health import Health
from cluster.gameday.releases.restart import OLD_MAP_SETTLE_S, OLD_ROUTER_SETTLE_S, SETTLE_S, Restarts


@pytest.mark.parametrize(("reads", "wait_s"), [(3, OLD_ROUTER_SETTLE_S), (4, SETTLE_S)])
def test_a_follower_keeps_answering_until_old_routers_have_found_the_leader(reads, wait_s):
    follower = {"role": "storage", "replicas": [{"group": "g", "leader": False}]}
    health, fleet = Health({"router": {"role": "router", "reads_format": reads}, "follower": follower}), Mock(nodes=[])
    Restarts(fleet, lambda: health).stop(["follower"], health)
    fleet.pause.assert_called_once_with(wait_s)


@pytest.mark.parametrize(("reads", "wait_s"), [(3, OLD_MAP_SETTLE_S), (4, SETTLE_S)])
def test_a_former_leader_keeps_answering_until_an_old_memds_has_pulled_the_news(reads, wait_s):
    router = {"role": "router", "reads_format": reads}
    leader = {"role": "storage", "replicas": [{"group": "g", "leader": True, "voters": ["leader"]}]}
    before, after, fleet = Health({"router": router, "leader": leader}), Health({"router": router}), Mock(nodes=[])
    Restarts(fleet, lambda: after).stop(["leader"], before)
    fleet.pause.assert_called_once_with(wait_s)
