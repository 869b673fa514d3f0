"""A drill on pods, whose player deletes the pod."""

import pytest

from tests.e2e.drills.players import Player, assert_passes_by_a_restart, hidden_drill
from tests.helpers.blackstart import wait_until
from tests.kubernetes.test_pods import REDIS, TARGETS, name_targets

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(1200)]
DURABLE_REDIS = REDIS.replace("appendfsync no", "appendfsync always --loglevel verbose")


@pytest.mark.parametrize(
    ("fault", "kind", "node"), [("pause", "Deployment", "redis"), ("crash", "StatefulSet", "redis-0")]
)
def test_deleting_the_pod_mitigates(namespace, monkeypatch, fault, kind, node):
    monkeypatch.setenv("BLACKSTART_CLIENT_PASSWORD", "sesame")
    namespace.deploy(DURABLE_REDIS.replace("StatefulSet", kind), f"{kind}/redis")
    name_targets(namespace, "nodes: {redis: {health: {tcp: 6379}}}\nload: {client: redis}")
    namespace.write("drill.yaml", hidden_drill(fault, "all"))
    player = Player(namespace.blackstart, namespace.blackstart.start("run", "drill.yaml", TARGETS, "--json"))
    player.await_trouble(pages=False)
    namespace.kubectl("delete", "pod", "--selector=app=redis", "--grace-period=1")
    (repaired,) = wait_until(lambda: namespace.pods("--selector=app=redis"), every_s=1).values()
    assert_passes_by_a_restart(player, node, namespace.folder)
    (final,) = namespace.pods("--selector=app=redis").values()
    assert final["metadata"]["uid"] == repaired["metadata"]["uid"], "the undo leaves the player's pod alone"
    assert final["status"]["containerStatuses"][0]["restartCount"] == 0
    (log,) = namespace.folder.glob(f"runs/2*/nodes/{node}.err")
    of_deleted_pod, beginning, _ = log.read_text().partition("Redis is starting")
    assert beginning
    assert "Accepted" in of_deleted_pod
