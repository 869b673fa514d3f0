"""What an audit does to volumes and SQLite files, and what it concludes."""

import os
import sqlite3
from contextlib import closing
from dataclasses import replace

import pytest
import yaml

from blackstart._shared.documents.variables import Variables
from chaos import playbook
from chaos.audit.auditing.auditor import CUTS_UNDER_JOURNEYS
from chaos.audit.data.integrity import Unchecked, check
from chaos.audit.judging.observation import Observation, Services, Stored
from chaos.audit.model.layout import Service, Store, Volume
from chaos.audit.model.stores import identify
from chaos.audit.planning import playbooks, scaffold
from chaos.audit.planning.series import RECREATE, Experiment, selected, series
from chaos.audit.playing.runner import Runner
from chaos.machines.agent.targetops.volumes import written_files
from chaos.systems import file
from reports.judges.audit import Writes
from reports.render.audit.render import publish
from reports.rundir import CheckResult
from tests.helpers.in_process.audits import CUT_POWER, ERROR, LAYOUT, audit_of, audited, container, sandbox_with, seen

VOLUMES = (Volume("/data", ("worker",), ("/data/app.db",)), Volume("/var/log", has_data=False))
WITH_FILES = replace(
    LAYOUT,
    services={"client": Service(port=80, volumes=VOLUMES), "worker": Service(has_health_check=True)},
    traffic=replace(LAYOUT.traffic, journeys={"notes.yaml": ""}, host="http://localhost:8080"),
    links={},
)
POWER_OFF = Experiment("power-off", "client")


def test_every_volume_loses_power_and_fills_up_and_lost_data_is_looked_for_first():
    names = [experiment.name for experiment in series(WITH_FILES)]
    assert names[:2] == ["recreate", "power-off:client:writes"]
    assert {name for name in names if name.startswith(("power-off", "disk-full"))} == {
        "power-off:client", "power-off:client:writes", "disk-full:client", "disk-full:client:and-restart",
        "disk-full:client:writes", "power-off:client:/var/log", "disk-full:client:/var/log",
    }  # fmt: skip


def test_the_services_that_share_a_volume_lose_power_together():
    nodes = playbooks.target_file(POWER_OFF, WITH_FILES, 10)["nodes"]
    assert (nodes["service-client"]["data-shared-with"], nodes["worker"]["data"]) == (["worker"], "none")
    targets = playbooks.playbook(POWER_OFF, WITH_FILES, 10, 45)["targets"]
    assert targets == {"victim": {"select": ["role=service-client", "role=worker"]}}


@pytest.mark.long
def test_experiments_share_a_target_file_only_if_it_is_the_same(tmp_path):
    texts = {}
    for name, text in scaffold.files("shop", WITH_FILES, 10, 45):
        assert yaml.safe_load(texts.setdefault(name, text)) == yaml.safe_load(text)
        (path := tmp_path / name).write_text(text)
        if name.endswith("targets.yaml"):
            assert file.load(path, Variables()).nodes["worker"].recheck == 0.5
        elif text:
            assert playbook.load(str(path), Variables())[0].method


def test_a_power_cut_of_data_that_down_would_lose_brings_recreate_along():
    misplaced = replace(LAYOUT, undeclared={"db": ["/pg"]})
    assert selected(series(misplaced), ["power-off:db:writes"], misplaced) == [RECREATE, CUT_POWER]
    assert selected(series(LAYOUT), ["power-off:db:writes"], LAYOUT) == [CUT_POWER]


def test_a_damaged_database_and_vanished_data_are_findings_at_once(tmp_path):
    (damaged,) = audited(
        POWER_OFF, seen(ERROR, stored=Stored(corrupt={"/data/app.db": "malformed"})), layout=WITH_FILES
    ).findings
    assert (damaged.id, "/data/app.db" in damaged.what) == ("corrupt:client", True)
    result = audited(RECREATE, Observation(stored=Stored(vanished={"db": "a value is gone"})))
    assert result.repeat(result.findings[0]) == "blackstart audit --only=recreate"
    publish(result, tmp_path)
    assert "Timeline" not in (tmp_path / "report.html").read_text()


def test_files_that_may_be_data_keep_the_audit_from_passing():
    result = audited(
        RECREATE,
        Observation(services=Services(checked=3), stored=Stored(doubts={"ephemeral:client": "it writes /app/x.json"})),
    )
    assert (result.verdict, "[untested:ephemeral:client]" in result.headline) == ("invalid", True)


def test_the_first_sentence_says_what_was_proved():
    assert "db kept 411 writes of the audit's own" in audited(CUT_POWER, seen(writes=Writes(411, 0, None))).headline
    kept = seen(ERROR, journey=CheckResult(name="journey", result="ok", looked_at=50, counts={"lost": 0}))
    assert "outlasted" not in audited(POWER_OFF._replace(writes=True), kept, layout=WITH_FILES).headline
    controlled = replace(WITH_FILES, journeys_data={("client", "/data")})
    result = audited(POWER_OFF._replace(writes=True), *[kept] * CUTS_UNDER_JOURNEYS, layout=controlled)
    assert "150 writes of the journeys outlasted 3 power cuts of client" in result.headline


@pytest.mark.parametrize(
    ("can_be_slowed", "slowed"), [(True, [False, True, True]), (False, [False, True, False, True, False])]
)
def test_a_store_under_journeys_loses_power_just_after_a_write_and_with_a_slow_disk(can_be_slowed, slowed):
    services = {**LAYOUT.services, "db": Service(store=Store("other", False, "/data"))}
    layout = replace(LAYOUT, services=services, traffic=replace(LAYOUT.traffic, journeys={"notes.yaml": ""}))
    layout.journeys_data = {("db", "/data")}
    played = []

    def play(experiment, *_):
        played.append(experiment)
        if experiment.slow_disk and not can_be_slowed:
            return Observation(trouble="no io controller")
        return seen(ERROR, journey=CheckResult(name="journey", result="ok", looked_at=10, counts={"lost": 0}))

    result = audit_of(CUT_POWER, play, layout=layout)
    assert (result.verdict, "outlasted 3 power cuts of db" in result.headline) == ("passed", True)
    assert [experiment.slow_disk for experiment in played] == slowed
    slowing, cut = playbooks.playbook(played[1], layout, 10, 45)["method"]
    assert (slowing["action"], cut["when"]["event"]) == ("slow-disk", "acknowledgement")
    assert 0 < cut["at"] < slowing["for"]


@pytest.fixture
def database(tmp_path):
    path = tmp_path / "app.db"
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.execute("CREATE TABLE notes (text UNIQUE)")
        connection.execute(
            "WITH n(i) AS (VALUES(1) UNION SELECT i + 1 FROM n LIMIT 5000) INSERT INTO notes SELECT i FROM n"
        )
    return path


@pytest.mark.parametrize("kept_share", [0, 0.5])
def test_a_truncated_database_fails_the_check(database, kept_share):
    assert check(database) == ""
    os.truncate(database, int(kept_share * database.stat().st_size))
    assert check(database)


def test_a_page_that_never_reached_the_disk_fails_the_check(database):
    with database.open("r+b") as pages:
        pages.seek(5 * 4096)
        pages.write(bytes(4096))
    assert check(database)


def test_a_json_column_as_django_makes_it_is_no_damage(database):
    with closing(sqlite3.connect(database, isolation_level=None)) as connection:
        connection.execute("CREATE TABLE profiles (data text CHECK (JSON_VALID(data) OR data IS NULL))")
        connection.execute("INSERT INTO profiles VALUES ('{}')")
    assert check(database) == ""


def test_only_a_database_that_was_intact_before_the_fault_is_damaged_by_it(monkeypatch, tmp_path):
    damage = {"/data/app.db": "", "/data/odd.db": "malformed"}

    def cut_the_power(*_):
        damage["/data/app.db"] = "page 7 is never used"
        return Observation()

    sandbox = sandbox_with(container("client"), newer=None)
    runner = Runner(sandbox, tmp_path, 10)
    runner.layout = WITH_FILES
    monkeypatch.setattr("chaos.audit.playing.runner.damage_in", lambda sandbox, container, path: damage[path])
    for name in ("why_locked", "LogFiles"):
        monkeypatch.setattr(f"chaos.audit.playing.runner.{name}", lambda *_: None)
    monkeypatch.setattr(runner, "_databases_struck_by", lambda _: list(damage))
    monkeypatch.setattr(runner, "_play_game_day", cut_the_power)
    observed = runner.play(POWER_OFF, 10).stored
    assert observed.corrupt == {"/data/app.db": "page 7 is never used"}
    assert "/data/odd.db fails the integrity check even before the fault" in observed.doubts["corrupt:client"]


def test_a_collation_of_the_applications_own_is_no_damage(database):
    with closing(sqlite3.connect(database, isolation_level=None)) as connection:
        connection.create_collation("natural", lambda *_: 0)
        connection.execute('CREATE INDEX ordered ON notes (text COLLATE "natural")')
    with pytest.raises(Unchecked, match="collation"):
        check(database)


def test_written_files_are_those_since_a_time_that_are_no_code(database, tmp_path):
    for name in ("old", "new", "node_modules/new"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("x")
    os.utime(tmp_path / "old", (1, 1))
    (tmp_path / "link").symlink_to(database)
    found = {path: is_sqlite for path, _, is_sqlite in written_files(str(tmp_path), 2.0, 100)}
    assert found == {"/app.db": True, "/new": False}


def test_a_known_image_wins_over_a_protocol_that_it_also_speaks():
    ports = {8123: "http", 9004: "mysql", 9005: "postgres"}
    assert [identify(kind, ports) for kind in ("other", "postgres", "")] == [
        ("other", 8123),
        ("postgres", 9005),
        ("mysql", 9004),
    ]


@pytest.mark.parametrize("pages", [0, 3, 40])
def test_a_disk_fills_for_enough_writes_however_many_routes_share_the_load(pages):
    traffic = replace(WITH_FILES.traffic, urls=[f"http://web/page/{number}" for number in range(pages)])
    layout = replace(WITH_FILES, traffic=traffic, journeys_data={("client", "/data")})
    played = playbooks.playbook(Experiment("disk-full", "client"), layout, 10, 30)
    (filling,) = played["method"]
    assert "every" in filling["with"]
    assert filling["for"] * played["load"]["rate"] / (pages + 1) >= playbooks.EXPOSED_WRITES
