"""Until the next format is activated, the release before can read whatever today's nodes send, answer and log."""

from __future__ import annotations

from types import ModuleType

import msgspec
import pytest

from cluster.core.formats import OLDEST
from cluster.explore.cluster import ExploredCluster
from cluster.explore.features import widen
from cluster.explore.play import play
from cluster.explore.scenario import Action, Scenario
from cluster.gameday.plants import Planted
from cluster.node.replicas import codec
from cluster.sim.releases.older import UNREADABLE, read_only_up_to
from cluster.sim.releases.pins import pin_of


@pytest.mark.long
def test_the_release_before_reads_all_that_is_said_at_its_format(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.explore.settled._format", lambda cluster: "")  # it is never activated
    older = ModuleType("older")
    older.install = lambda node: read_only_up_to(node, OLDEST)  # type: ignore[attr-defined]
    method = [Action("power-off", 1.0, 4.0, ["storage-b1"], {"unsynced": "lose"}),
              Action("power-off", 7.0, 0.5, ["storage-c1"], {"wipe": True})]  # fmt: skip
    wide = widen(Scenario(seed=12), ["transactions"])
    scenario = Scenario(
        seed=12, storage=4, partitions=2, small_limits=True, method=method, upgrade=True, indexed=True, archive=True,
        transactions=wide.transactions, ops=wide.ops,
    )  # fmt: skip

    def look(cluster: ExploredCluster, faults: object) -> None:
        assert {(it["sender"], it["what"]) for it in cluster.sim.events if it["event"] == UNREADABLE} == set()
        pin = pin_of(OLDEST)
        for replica in [replica for host in cluster.hosts() for replica in host.replicas.values()]:
            _, statement, _ = msgspec.msgpack.decode(codec.encode_statement(replica.spec, replica.group.hard_state()))
            assert pin.fits(statement, {"is": "codec.Statement"})
            assert all(pin.fits(record, pin.records[tag]) for tag, record in statement[1])

    assert play(scenario, Planted("older", older), on_end=look).finding is None
