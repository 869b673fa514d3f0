"""The transaction ledger is cleaned as fast as its rows expire."""

from cluster.core.side import is_side
from cluster.core.transactions import COMPLETED, LEDGER, LedgerEntry
from cluster.explore.cluster import ExploredCluster
from cluster.explore.scenario import Scenario
from cluster.explore.settled import rows_of
from cluster.node.router.transaction_recovery import SCAN_INTERVAL_S


def test_a_backlog_of_many_pages_is_removed_in_one_round_and_valid_tokens_stay():
    with ExploredCluster(Scenario(seed=1, clients=1, transactions="bank")) as cluster:
        cluster.deploy()
        router = cluster.nodes["router-a"]
        services, now = router.role.services, router.world.wall()
        entries = [LedgerEntry(f"t{n}", 1, COMPLETED, wall=now - 700 * (n >= 10)) for n in range(1500)]
        cluster.sim.run(router.world.spawn(services.each([services.ledger.put(it, None) for it in entries]), "fill"))
        cluster.sim.run_for(2 * SCAN_INTERVAL_S)
        leaders = [
            it for group in cluster.by_group().values() for it in group if it.serving and it.spec.table == LEDGER
        ]
        assert sum(not is_side(key) for leader in leaders for key, _ in rows_of(cluster, leader)) == 10
