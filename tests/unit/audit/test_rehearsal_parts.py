"""The steps of a backup, the files of volumes, the releases of an upgrade, and the labels of claims."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from blackstart.errors import Deviation, InputError
from chaos.audit.copy.container import Content
from chaos.audit.copy.project import Project, normalized
from chaos.audit.copy.release import content_of
from chaos.audit.copy.storage import Storage
from chaos.audit.judging.observation import Observation
from chaos.audit.judging.rehearsals import of_checks
from chaos.audit.planning.series import Experiment
from chaos.audit.rehearsals import steps, volumes
from chaos.audit.rehearsals.rehearsal import ends_in_words
from chaos.audit.rehearsals.upgrade import links_with_old_connections
from chaos.machines.agent.targetops.volumes import digests
from chaos.playbook.rehearsals import BackupProcedure, Step
from reports.rundir import CheckResult
from tests.helpers.in_process.audits import LAYOUT, sandbox_with

NO_DATABASE = 'pg_dump: error: database "WRONG" does not exist'


@pytest.mark.parametrize(
    ("command", "has_succeeded", "output", "fails", "warns"),
    [
        ("pg_dump WRONG", False, NO_DATABASE, True, False),
        ("pg_dump WRONG | gzip", True, NO_DATABASE, False, True),
        ("pg_dump shop | gzip", True, "done", False, False),
        ("psql -f dump", True, 'ERROR:  role "shop" already exists', False, False),
        ("zcat dump | psql", True, 'ERROR:  multiple primary keys for table "a" are not allowed', False, False),
        ("psql -f dump", True, "ERROR:  duplicate key value violates unique constraint", False, True),
        ("tar xvf backup.tar", True, "pages/error.html", False, False),
    ],
)
def test_an_error_that_the_exit_code_hides_is_reported(command, has_succeeded, output, fails, warns):
    sandbox = sandbox_with(run_shell=lambda *_: (has_succeeded, output))
    result = steps.run_step(sandbox, Step(service="db", run=command))
    assert (output in result.failure, output in result.warning, any(result)) == (fails, warns, fails or warns)


@pytest.mark.parametrize("bare", ["db", "client"])
def test_a_step_in_an_image_without_a_shell_is_refused(bare):
    procedure = BackupProcedure(backup=[Step(service="db", run="dump")], restore=[Step(service="client", run="load")])
    steps.refuse_steps_without_shell(sandbox_with(run_shell=lambda name, *_: (name != "redis", "")), procedure)
    with pytest.raises(InputError, match=f"in {bare}, where 'sh' fails: not found"):
        steps.refuse_steps_without_shell(
            sandbox_with(run_shell=lambda name, *_: (name != bare, "not found")), procedure
        )


def test_every_volume_is_compared_once_unless_a_store_has_it(tmp_path):
    (tmp_path / "key").touch()
    mounts = {
        "a-job": ["keys:/keys", "uploads:/files", "own:/own"],
        "client": ["uploads:/uploads", "pg:/pg", f"{tmp_path}/key:/key", "/etc/localtime:/etc/localtime:ro"],
        "db": ["pg:/pg"],
        "redis": ["keys:/tls:ro"],
    }
    services = {name: {"volumes": volumes} for name, volumes in mounts.items()}
    sandbox = sandbox_with(storage=Storage(Project("shop", tmp_path, normalized({"services": services})), {}, tmp_path))
    places = volumes.places_to_compare(sandbox, LAYOUT)
    assert places == [("client", "/uploads"), ("client", "/key"), ("redis", "/tls"), ("a-job", "/own")]
    layout = replace(LAYOUT, journeys_data={("a-job", "/files")})
    assert [volumes.is_read(sandbox, layout, place, places) for place in places] == [True, False, False, False]
    assert volumes.stores_in_doubt(sandbox, layout, places) == []


@pytest.mark.parametrize(
    ("of_db", "with_data", "read", "in_doubt"),
    [
        ([], ["/a"], [True], []),
        ([], ["/a", "/b"], [False, False], []),
        (["pg:/pg"], [], [], []),
        (["pg:/pg"], ["/a"], [False], [("db", "/pg")]),
    ],
)
def test_without_controls_journeys_vouch_only_for_the_one_place_with_data(tmp_path, of_db, with_data, read, in_doubt):
    mounts = {"client": ["a:/a", "b:/b"], "db": of_db, "redis": ["cached:/data"]}
    services = {name: {"volumes": volumes} for name, volumes in mounts.items()}
    sandbox = sandbox_with(storage=Storage(Project("shop", tmp_path, normalized({"services": services})), {}, tmp_path))
    places = [("client", path) for path in with_data]
    assert [volumes.is_read(sandbox, LAYOUT, place, places) for place in places] == read
    assert volumes.stores_in_doubt(sandbox, LAYOUT, places) == in_doubt


def test_the_last_byte_of_the_last_file_counts(tmp_path):
    for number in range(300):
        (tmp_path / f"{number}").write_bytes(bytes(200_000 if number == 299 else 1))
    before = digests(str(tmp_path), "", 0.0)
    (tmp_path / "299").write_bytes(bytes(199_999) + b"x")
    assert [path for path, *_ in set(before) - set(digests(str(tmp_path), "", 0.0))] == ["/299"]


MISSING, DIFFERS = ["the restore does not bring back key"], ["the content of key differs after the restore"]


@pytest.mark.parametrize(
    ("versions", "if_unread", "if_read"),
    [
        pytest.param("1211", [], [], id="as before the backup"),
        pytest.param("1222", [], [], id="as after it"),
        pytest.param("1---", [], [], id="removed by the application"),
        pytest.param("11-1", [], [], id="made again at the start"),
        pytest.param("1112", [], [], id="changed at the start"),
        pytest.param("11--", MISSING, MISSING, id="forgotten"),
        pytest.param("12--", MISSING, MISSING, id="forgotten, and alive"),
        pytest.param("12-3", DIFFERS, DIFFERS, id="forgotten, alive, and begun anew"),
        pytest.param("1133", DIFFERS, DIFFERS, id="damaged"),
        pytest.param("1233", DIFFERS, [], id="alive"),
    ],
)
def test_a_file_that_outlasts_the_backup_must_come_back(versions, if_unread, if_read):
    files = volumes.Versions(*({} if one == "-" else {"key": Content(one)} for one in versions))
    assert [list(files.differences(is_read=is_read)) for is_read in (False, True)] == [if_unread, if_read]


def test_a_database_that_a_journey_reads_may_come_back_from_a_dump():
    old = {"app.db": Content("1", is_sqlite=True), "app.db-wal": Content("1")}
    new = {"app.db": Content("2", is_sqlite=True)}
    assert not list(volumes.Versions(old, old, new, new).differences(is_read=True))


@pytest.mark.parametrize(
    ("replaced", "stale"),
    [
        ([], set()),
        (["db"], {("web", "db")}),
        (["db", "web"], {("proxy", "web")}),
        (["web", "db"], {("proxy", "web"), ("web", "db")}),
        (["db", "web", "proxy"], set()),
    ],
)
def test_a_caller_has_old_connections_unless_it_was_replaced_after_what_it_calls(replaced, stale):
    links = [("proxy", "web"), ("web", "db"), ("removed", "db")]
    assert links_with_old_connections(links, replaced, ["proxy", "web", "db"]) == stale


def build(number, layers=("a", "b"), command="serve"):
    config = {"Cmd": [command], "Labels": {"project": f"bs{number}"}, "Image": f"sha256:{number}"}
    return {"Id": f"sha256:{number}", "Created": number, "Config": config, "RootFS": {"Layers": list(layers)}}


def test_two_builds_differ_only_by_their_layers_and_settings():
    others = build(2), build(1, layers=("a", "c")), build(1, command="migrate")
    assert [content_of(other) == content_of(build(1)) for other in others] == [True, False, False]


def blocking_labels(name, results, writes="unknown", layout=LAYOUT):
    checks = [CheckResult(name=f"{name}:{claim}", result=result, why="why") for claim, result in results.items()]
    seen = Observation(rehearsed=checks, journey=CheckResult(name="journey", result=writes, why="why"))
    examination = of_checks(Experiment(name), seen, layout)
    return [finding.id for finding in examination.findings] + [gap.id for gap in examination.gaps if gap.blocks]


@pytest.mark.parametrize(
    ("name", "results", "label"),
    [
        ("upgrade", {"new-release": "failed", "rollback": "unknown"}, "upgrade:new-release"),
        ("upgrade", {"new-release": "unknown", "rollback": "unknown"}, "untested:upgrade:new-release"),
        ("upgrade", {"new-release": "ok", "rollback": "failed"}, "upgrade:rollback"),
        ("upgrade", {"new-release": "ok", "rollback": "ok"}, "untested:upgrade:writes"),
        ("restore", {"backup": "ok", "steps": "failed"}, "restore:steps"),
        ("restore", {"backup": "ok", "steps": "ok", "service": "unknown"}, "untested:restore:service"),
    ],
)
def test_one_cause_has_one_blocking_label(name, results, label):
    assert blocking_labels(name, results) == [label]


def test_a_claim_that_does_not_follow_from_the_failed_one_keeps_its_label():
    labels = blocking_labels("restore", {"disaster": "unknown", "in-time": "failed"})
    assert labels == ["restore:in-time", "untested:restore:disaster", "untested:restore:writes"]


@pytest.mark.parametrize("name", ["restore", "upgrade"])
def test_a_journey_that_takes_no_part_is_a_gap(name):
    creates = "write: {post: /a, text: '{value}'}\nread: {get: '/a/{value}'}\n"
    updates = "write: {put: /b, text: '{value}'}\nread: {get: /b}\nupdates: true\n"
    layout = replace(LAYOUT, traffic=replace(LAYOUT.traffic, journeys={"a.yaml": creates, "b.yaml": updates}))
    assert blocking_labels(name, {}, "ok", layout) == [f"untested:{name}:b.yaml"]


@pytest.mark.parametrize(
    ("were_done", "absent"),
    [(False, "1 write was lost and 2 writes were never finished"), (True, "3 writes were lost")],
)
def test_the_ends_of_a_stages_own_writes_are_not_added_up(were_done, absent):
    writes = [Mock(value=value, terms=Mock(within_s=within_s)) for value, within_s in enumerate([0, 5, 5, 0])]
    words = ends_in_words(writes, dict(enumerate([False, False, False, None])), were_done=were_done)
    assert words == f"{absent}, and 1 write cannot be read"


def test_a_rehearsal_that_could_not_be_played_proves_nothing():
    with pytest.raises(Deviation, match="no steady state"):
        of_checks(Experiment("restore"), Observation(trouble="no steady state"), LAYOUT)
