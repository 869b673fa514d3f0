"""Searches on private copies of Debian's etcd, PostgreSQL and Redis, whose weak settings are known."""

import itertools
import json
import shlex
import signal

import pytest

from chaos.machines.docker import engine
from tests.e2e.audit.test_private import leftovers
from tests.e2e.search.searching import ON_A_COPY, SEARCH, found, set_up
from tests.e2e.systems.test_etcd import FILES
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(1500),
    *map(needs, ("docker-compose", "etcd", "redis-server", "pg_createcluster")),
]


def change(path, old, new):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def test_the_game_day_of_the_manual_needs_no_disks_and_no_client(project):
    blackstart = set_up(project, "etcd")
    assert sum(len(FILES[name].splitlines()) for name in ("targets.yaml", "bad-day.yaml")) <= 30
    code, plan = blackstart.call("plan", "bad-day.yaml", *ON_A_COPY, "--json", timeout_s=120)
    assert (code, len(plan["actions"])) == (0, 4), blackstart.said()
    code, verdict = blackstart.call("run", "bad-day.yaml", *ON_A_COPY, "--json", timeout_s=300)
    assert code == 0, blackstart.said()
    assert [fault["effect"] for fault in verdict["faults"]] == ["confirmed"] * 4
    assert "It met 4 faults in one run" in blackstart.said()
    (report,) = project.folder.glob("runs/*/report.html")
    assert "What the nodes logged around the faults" in report.read_text()


def test_sentinel_loses_writes_through_a_failover(project):
    blackstart = set_up(project, "sentinel")
    change(project.folder / "targets.yaml", "[crash, pause, partition]", "[partition]")
    violation = found(blackstart)
    assert violation["kind"] == "durability"
    assert violation["faults"][0].startswith("partition")


WEAKENED = {
    "sentinel": ("start.sh", "down-after-milliseconds main 2000", "down-after-milliseconds main 30000"),
    "etcd": ("targets.yaml", "client: etcd,", "client: etcd, settings: {reads: serializable},"),
    "postgresql": ("compose.yaml", "${SYNCHRONOUS_COMMIT:-on}", "off"),
}


def known_weaknesses():
    """Other tests find the losses of Sentinel and PostgreSQL."""
    for system, seed in itertools.product(WEAKENED, ("1", "2")):
        yield pytest.param(system, seed, marks=[] if (system, seed) == ("etcd", "1") else pytest.mark.repeat)


@pytest.mark.timeout(3000)
@pytest.mark.parametrize(("system", "seed"), list(known_weaknesses()))
def test_a_known_weakness_is_saved_as_a_test_that_fails_until_it_is_repaired(project, system, seed):
    blackstart = set_up(project, system)
    name, sound, weak = WEAKENED[system]
    repaired = (project.folder / name).read_text()
    change(project.folder / name, sound, weak)
    limits = ("--shrink-for", "3m", "--repeat", "5")
    code, record = blackstart.call(*SEARCH[:3], "--seed", seed, *limits, "--json", timeout_s=2000)
    assert code == 1, blackstart.said()
    violation = record["violation"]
    assert violation["kind"] == ("linearizability" if system == "etcd" else "durability"), blackstart.said()
    assert (violation["played"], violation["played_without"]) == (5, 5), blackstart.said()
    _, *again = shlex.split(record["command"])
    assert again[-1] == f"--repeat={violation['repeats']}"
    assert blackstart.call(*again, "--json", timeout_s=1400)[0] == 1, blackstart.said()
    if system != "sentinel":  # which loses writes in any failover
        (project.folder / name).write_text(repaired)
        assert blackstart.call(*again, "--json", timeout_s=1400)[0] == 0, blackstart.said()


@pytest.mark.parametrize("system", ["etcd", "postgresql"])
def test_a_sound_system_passes_on_a_copy_that_ages(project, system):
    blackstart = set_up(project, system)
    if system == "etcd":
        change(project.folder / "compose.yaml", "ETCD_DATA_DIR:", "ETCD_SNAPSHOT_COUNT: 100\n    ETCD_DATA_DIR:")
    code, record = blackstart.call(*SEARCH[:3], "--json", timeout_s=1400)
    assert (code, record["inconclusive"], record["undrawn"]) == (0, [], []), blackstart.said()


def test_a_search_stops_at_ctrl_c_and_goes_on(project):
    blackstart = set_up(project, "postgresql")
    # One schedule must do: a search passes only if it has played every kind.
    change(project.folder / "targets.yaml", "[crash, restart, pause, power-off]", "[crash]")
    process = blackstart.start(*SEARCH)
    wait_until(lambda: any("injected" in path.read_text() for path in project.folder.rglob("events.jsonl")), 120)
    process.send_signal(signal.SIGTERM)
    process.communicate(timeout=120)
    (path,) = project.folder.glob("runs/explore/*/search.json")
    assert (process.returncode, json.loads(path.read_text())["verdict"]) == (3, "interrupted"), blackstart.said()
    resume = ("--resume", str(path.parent), "--for", "1s", "--json")
    code, record = blackstart.call(*SEARCH[:3], *resume, timeout_s=300)
    assert (code, record["seed"], record["coverage"]["schedules"]) == (0, 1, 1), blackstart.said()
    assert record["coverage"]["operations"] > 500


def test_nothing_is_left_of_a_search_that_is_killed_during_a_fault(project):
    blackstart = set_up(project, "etcd")
    change(project.folder / "targets.yaml", "[crash, pause, partition, power-off]", "[power-off]")
    process = blackstart.start(*SEARCH)
    wait_until(lambda: any('"injected"' in path.read_text() for path in project.folder.rglob("events.jsonl")), 120)
    process.kill()
    with engine.connect() as api:
        assert leftovers(project, api)
        wait_until(lambda: not leftovers(project, api), 90, lambda: leftovers(project, api))


@pytest.mark.parametrize(
    "helper", [False, pytest.param(True, marks=pytest.mark.repeat)], ids=["as-root", "without-root"]
)
def test_a_postgresql_that_returns_with_an_older_disk_lacks_only_its_latest_writes(project, monkeypatch, helper):
    if helper:
        monkeypatch.setenv("BLACKSTART_HELPER", "1")
    blackstart = set_up(project, "postgresql")
    day = {
        "title": "An older disk",
        "targets": {"all": {"select": "all"}},
        "load": {"rate": 40, "users": 10, "keys": 200},
        "method": [{"action": "disk-lost", "targets": "all", "for": "1s", "with": {"older": "2s"}}],
        "safety": {"unsafe": True},
        "report": {"before": "3s", "after": "3s"},
    }
    (project.folder / "day.yaml").write_text(json.dumps(day))
    code, verdict = blackstart.call("run", "day.yaml", *ON_A_COPY, "--json", timeout_s=300)
    assert (code, [fault["effect"] for fault in verdict["faults"]]) == (1, ["confirmed"]), blackstart.said()
    (durability,) = [check for check in verdict["checks"] if check["name"] == "durability"]
    assert 0 < len(durability["findings"]) < verdict["load"]["acknowledged_writes"] / 2
