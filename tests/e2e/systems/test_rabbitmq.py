"""Which of RabbitMQ's queues keep their confirmed messages when all three nodes lose power."""

import shutil
from pathlib import Path

import pytest

from tests.e2e.systems.images import files_in, image_of
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(600),
    needs("rabbitmq-server"),
    needs("docker-compose"),
]
FOLDER = Path(__file__).with_name("rabbitmq")


@pytest.fixture(scope="module")
def image():
    files = files_in("/bin/sh", "/usr/lib/erlang", "/usr/lib/rabbitmq/lib")
    programs = ["erl", "basename", "dirname", "readlink", "df", "getconf", "sync"]
    return image_of(programs, files | {"/etc/rabbitmq/rabbitmq.conf": FOLDER / "rabbitmq.conf"})


@pytest.fixture
def cluster(project):
    shutil.copytree(FOLDER, project.folder, dirs_exist_ok=True)
    for node in ("mq1", "mq2", "mq3"):  # one by one, or each may found a cluster of its own
        project.compose("up", "-d", node)
        project.await_output("Server startup complete", node)
        # If power fails just after its first start, RabbitMQ 3.10 crashes on every classic queue from then on.
        project.compose("exec", "-T", node, "sync", "--file-system", "/data")
    project.await_output("rabbit on node rabbit@mq3 up", "mq2")
    return project


def test_a_quorum_queue_loses_nothing(cluster):
    checks = cluster.checks("blackout.yaml", 0, QUEUE="quorum")
    assert (checks["durability"]["result"], checks["consistency"]["result"]) == ("ok", "ok")


def test_a_transient_queue_loses_messages(cluster):
    checks = cluster.checks("blackout.yaml", 1, QUEUE="transient")
    assert checks["durability"]["result"] == "failed"
    assert [it["anomaly"] for it in checks["consistency"]["findings"]] == ["lost"]
