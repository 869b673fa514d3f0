"""Leaders compare their partitions with the archive in the background."""

import pytest

from cluster.commands.cluster.status import checks_of
from cluster.node.config import Limits, ScrubConfig
from cluster.node.metrics import NodeMetrics, scraped
from tests.helpers.backups import ArchivedScene
from tests.helpers.splitting import split


@pytest.fixture
def scene():
    scene = ArchivedScene(limits=Limits(verify_factor=2, sort_run_bytes=1500), scrub=ScrubConfig(1 << 20, 1.0)).make(1)
    scene.put("v", range(30))
    with scene.sim:
        yield scene


def storage(scene):
    return [node for node in scene.nodes.values() if node.config.role == "storage"]


def checks(scene):
    return [it["archive"] for node in storage(scene) for it in node.status()["verified"].values()]


def test_the_children_and_grandchildren_of_splits_pass(scene):
    for _ in range(2):
        split(scene, "orders")
        scene.put("later", range(5))
    scene.until(lambda: [it["age_s"] is not None for it in checks(scene)] == [True] * 3)
    assert not scene.sim.count("archive-disagrees")
    scene.until(lambda: not scene.objects("!scratch", ""))


def test_a_row_that_all_replicas_lost_is_found(scene):
    for node in storage(scene):
        (replica,) = node.role.host.replicas.values()
        scene.sim.run_for(0.2)
        key, _ = scene.sim.run(replica.rows_all())[-1]
    for node in storage(scene):
        (replica,) = node.role.host.replicas.values()
        replica.tree.apply(replica.tree.position, [(key, None)])
    scene.until(lambda: scene.sim.count("archive-disagrees"))
    assert "other rows" in checks(scene)[0]["problem"]


def test_status_names_a_check_that_has_not_passed_yet():
    passed, waiting = ({"age_s": age_s, "overdue": False, "problem": ""} for age_s in (3, None))
    assert list(checks_of({"replicas": passed, "archive": waiting})) == [
        "  verified in the background: replicas 3 s ago, archive not yet"
    ]


def test_a_lost_segment_makes_the_check_overdue(scene):
    scene.until(lambda: checks(scene)[0]["age_s"] is not None)
    assert not checks(scene)[0]["overdue"]
    scene.store.remove(scene.objects("/orders/", ".log")[0])
    scene.until(lambda: checks(scene)[0]["overdue"])
    assert ".log is gone; run blackstart cluster scrub" in list(checks_of({"archive": checks(scene)[0]}))[-1]
    lines = scraped(map(NodeMetrics, storage(scene))).decode().splitlines()
    assert sorted(line[-1] for line in lines if line.startswith("blackstart_scrub_overdue")) == ["0", "0", "1"]
