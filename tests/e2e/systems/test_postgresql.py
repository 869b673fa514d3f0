"""PostgreSQL with an asynchronous standby keeps what its manual promises, and no more."""

import shutil
from pathlib import Path

import pytest

from tests.e2e.systems.images import image_of, postgresql_files
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(300),
    needs("pg_createcluster"),
    needs("docker-compose"),
]
FOLDER = Path(__file__).with_name("postgresql")


@pytest.fixture(scope="module")
def image():
    files = postgresql_files()
    return image_of(["chown", "setpriv", "sleep", "locale"], files | {"/start.sh": FOLDER / "start.sh"})


@pytest.fixture
def play(project):
    shutil.copytree(FOLDER, project.folder, dirs_exist_ok=True)
    project.compose("up", "-d")
    project.await_output("ready to accept read-only connections", "standby")
    return lambda code, **variables: project.checks("day.yaml", code, **variables)


def test_a_standby_that_is_cut_off_is_not_linearizable(play):
    checks = play(1, STANDBY="linearizable")
    (model,) = checks["consistency"]["models"]
    assert (model["result"], checks["durability"]["result"]) == ("failed", "ok")
    assert model["staleness_s"] > 2
    assert {"monotonic-reads", "eventual"} <= set(model["not_refuted"])


def test_it_is_eventually_consistent(play):
    primary, standby = play(0)["consistency"]["models"]
    assert primary["stale_reads"] == 0 < standby["stale_reads"]


def test_without_final_reads_that_is_unknown(play):
    assert [it["result"] for it in play(3, FINAL_READS="none")["consistency"]["models"]] == ["ok", "unknown"]


def test_its_default_isolation_is_read_committed(play):
    checks = play(1, WORKLOAD="list-append", PRIMARY="serializable", STANDBY="read-committed")
    primary, standby = checks["consistency"]["models"]
    assert (primary["not_refuted"], standby["result"]) == (["read-committed"], "ok")
